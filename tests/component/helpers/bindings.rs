//! Files with bindings, for a controller.

use anyhow::Result;
use tempfile::TempDir;

use crate::helpers::controller::Settings;

/// A directory with one file of bindings.
pub(crate) struct Files(pub(crate) TempDir);

impl Files {
    pub(crate) fn new(bindings: &[(&str, &str)]) -> Result<Self> {
        let files = Self::with("")?;
        files.write(bindings)?;
        Ok(files)
    }

    /// With these items of the list.
    pub(crate) fn with(items: &str) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        std::fs::write(directory.path().join("teams.yaml"), format!("bindings:\n{items}"))?;
        Ok(Self(directory))
    }

    /// Replaces all bindings. Each allows an AppRole to a namespace.
    pub(crate) fn write(&self, bindings: &[(&str, &str)]) -> Result<()> {
        let line = |(number, (role, namespace)): (usize, &(&str, &str))| {
            format!("  - {{name: binding-{number}, approles: ['{role}'], namespaces: ['{namespace}']}}\n")
        };
        let text: String = bindings.iter().enumerate().map(line).collect();
        Ok(std::fs::write(self.0.path().join("teams.yaml"), format!("bindings:\n{text}"))?)
    }

    /// The section of the configuration.
    pub(crate) fn section(&self, enforce: bool) -> String {
        format!("bindings: {{path: {}, enforce: {enforce}}}\n", self.0.path().display())
    }

    pub(crate) fn settings(&self) -> Settings {
        Settings { sections: self.section(true), ..Settings::default() }
    }
}
