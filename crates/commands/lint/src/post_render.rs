//! `post-render`: `lint --fix` for Helm, which discards the standard error of a post-renderer.

use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::process::parent_id;

use clap::Parser;
use util::output::{EXIT_OK, EXIT_USAGE, print};
use zeroize::Zeroizing;

use crate::command::output;
use crate::flags::Flags;
use crate::output::Output;

pub const POST_RENDER_HELP: &str = "\
Helm runs this for --post-renderer kubernetes-vault: see docs/helm-charts.md.
It needs --values for each file that Helm gets, or --no-values.

Example:
  kubernetes-vault post-render --approle=shop.blog --values=blog.yaml

Exit codes:
  0  the manifests were printed
  Each other code is that of lint";

/// In a file, Helm goes on writing at its own position. Its error needs this much room before our text.
const HELM_ERROR_BYTES: usize = 300;

/// We parse the options here, so that Helm shows their errors too.
#[derive(Parser)]
#[command(name = "kubernetes-vault lint", args_override_self = true)]
#[command(about = "The options of the post-renderer", long_about = None)]
struct Arguments {
    #[arg(short, long)]
    namespace: Option<String>,
    #[command(flatten)]
    flags: Flags,
}

/// Returns the exit code. `namespace` is that of an option before all `arguments`.
pub fn post_render(arguments: &[OsString], namespace: Option<&str>) -> u8 {
    let start = ["kubernetes-vault lint", "--fix"].map(OsString::from);
    let Output { mut out, err, code } = match Arguments::try_parse_from(start.iter().chain(arguments)) {
        Ok(parsed) => {
            let flags = Flags { is_post_renderer: true, ..parsed.flags };
            output(&flags, parsed.namespace.as_deref().or(namespace), Some(io::stdin().lock()))
        }
        Err(error) => Output { out: Zeroizing::default(), err: error.to_string(), code: EXIT_USAGE },
    };

    // Helm refuses empty output.
    if code == EXIT_OK && out.trim().is_empty() {
        out = "# The chart has no manifests.\n".to_owned().into();
    }

    if !err.is_empty() && write_to_helms_error(&err).is_err() {
        if code != EXIT_OK {
            // Helm reads the output only after exit code 0.
            return print(&refusal(&err), EXIT_OK);
        }
        let _ =
            File::options().write(true).open("/dev/tty").and_then(|mut terminal| terminal.write_all(err.as_bytes()));
    }

    print(&out, code)
}

/// This works on Linux, unless Helm's standard error is a socket.
fn write_to_helms_error(text: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().append(true).open(format!("/proc/{}/fd/2", parent_id()))?;

    if file.metadata()?.is_file() {
        writeln!(file, "{:HELM_ERROR_BYTES$}", "")?;
    }
    file.write_all(text.as_bytes())
}

/// Helm refuses a document that is a string, and quotes it in its error.
fn refusal(findings: &str) -> String {
    let lines = std::iter::once("kubernetes-vault lint has refused this release:").chain(findings.lines());

    lines.fold("--- |\n".to_owned(), |text, line| text + "  " + line + "\n")
}
