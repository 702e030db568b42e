//! `version`: the version, commit and date of this build.

use serde::Serialize;

use super::output::CommandOutput;
use util::print::{Paint, View};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Version {
    version: &'static str,
    commit: &'static str,
    build_date: &'static str,
}

pub(super) fn output(view: View) -> CommandOutput {
    let version = Version {
        version: env!("CARGO_PKG_VERSION"),
        commit: option_env!("KUBERNETES_VAULT_COMMIT").unwrap_or("unknown"),
        build_date: option_env!("KUBERNETES_VAULT_BUILD_DATE").unwrap_or("unknown"),
    };
    CommandOutput::new(&version, view, text, true)
}

fn text(Version { version, commit, build_date }: &Version, _: Paint) -> String {
    format!("Kubernetes-Vault controller {version} ({commit}) built on {build_date}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    // For example `Kubernetes-Vault controller dev (739fb5a) built on 2026-11-23`.
    #[test]
    fn output_has_the_form_of_the_go_version() {
        let line = output(View::Text(Paint::PLAIN)).text;
        let rest = line.trim_end().strip_prefix("Kubernetes-Vault controller ").unwrap();
        let (version, rest) = rest.split_once(" (").unwrap();
        let (commit, date) = rest.split_once(") built on ").unwrap();
        assert!([version, commit, date].iter().all(|part| !part.is_empty() && !part.contains(' ')), "{line}");
        let json: serde_json::Value = serde_json::from_str(&output(View::Json).text).unwrap();
        assert_eq!(json, serde_json::json!({"version": version, "commit": commit, "buildDate": date}));
    }
}
