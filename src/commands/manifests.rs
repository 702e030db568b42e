//! `manifests`: prints the manifests, or the paths of the files that it wrote. `crates/controller/manifests` has the flags and the
//! content.

use manifests::{Error, Flags, Output, generate};

use super::output::CommandOutput;

pub(super) fn run(flags: &Flags) -> Result<CommandOutput, Error> {
    Ok(CommandOutput::ok(match generate(flags)? {
        Output::Text(text) => text,
        Output::Files(paths) => paths.iter().map(|path| format!("{}\n", path.display())).collect(),
    }))
}
