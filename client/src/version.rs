//! `version`: the version, commit and date of this build.

use serde::Serialize;

use util::output::{CommandOutput, EXIT_OK};
use util::print::{Paint, View};

/// Commit and date are empty unless the build has set them. Images omit them, so that they are reproducible.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Version {
    /// `client` or `controller`.
    program: &'static str,
    version: &'static str,
    commit: &'static str,
    build_date: &'static str,
}

pub fn output(program: &'static str, view: View) -> CommandOutput {
    let version = Version {
        program,
        version: env!("CARGO_PKG_VERSION"),
        commit: option_env!("KUBERNETES_VAULT_COMMIT").unwrap_or_default(),
        build_date: option_env!("KUBERNETES_VAULT_BUILD_DATE").unwrap_or_default(),
    };
    CommandOutput::new(&version, view, text, EXIT_OK)
}

fn text(Version { program, version, commit, build_date }: &Version, _: Paint) -> String {
    let mut line = format!("Kubernetes-Vault {program} {version}");
    if !commit.is_empty() {
        line += &format!(" ({commit})");
    }
    if !build_date.is_empty() {
        line += &format!(" built on {build_date}");
    }

    line + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_has_only_what_the_build_has_set() {
        let line = |commit, build_date| {
            text(&Version { program: "controller", version: "1.2.3", commit, build_date }, Paint::PLAIN)
        };
        assert_eq!(line("", ""), "Kubernetes-Vault controller 1.2.3\n");
        assert_eq!(line("739fb5a", ""), "Kubernetes-Vault controller 1.2.3 (739fb5a)\n");
        // The form of the Go version.
        assert_eq!(line("739fb5a", "2026-11-23"), "Kubernetes-Vault controller 1.2.3 (739fb5a) built on 2026-11-23\n");
    }

    #[test]
    fn json_keeps_its_fields() {
        let json: serde_json::Value = serde_json::from_str(&output("client", View::Json).text).unwrap();
        assert_eq!(json["version"], env!("CARGO_PKG_VERSION"));
        for field in ["commit", "buildDate"] {
            assert!(json[field].as_str().is_some_and(|value| value != "unknown"), "{json}");
        }
    }
}
