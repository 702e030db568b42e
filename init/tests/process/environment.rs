//! Environment variables, and all ways to exit before a push.

use std::process::{Command, Stdio};

use crate::support::harness::{Init, sandboxed_test};

/// Expects this exit code and a single log line with `text`.
async fn fails_with(env: &[(&str, &str)], code: i32, text: &str) {
    let end = Init::start(env).end().await;
    assert_eq!(end.code, Some(code), "{}", end.log);
    assert_eq!(end.log.lines().count(), 1, "{}", end.log);
    assert!(end.log.contains("level=fatal") && end.log.contains(text), "{}", end.log);
    assert!(!end.message.is_empty() && !end.message.starts_with("attempt="), "{}", end.message);
    assert!(end.files().is_empty());
}

sandboxed_test!(version_needs_no_configuration, async {
    let end = Init::start_in(tempfile::tempdir().unwrap(), &[("VAULT_ROLE_ID", "")], &["version"]).end().await;
    assert_eq!((end.code, end.log.as_str()), (Some(0), ""));
    let line = end.out.strip_prefix("Kubernetes-Vault init container ").unwrap();
    assert!(!line.contains("unknown") && line.ends_with('\n'), "{line}");
});

sandboxed_test!(help_needs_no_configuration, async {
    for arguments in [&["--help"][..], &["keep", "-h"]] {
        let end = Init::start_in(tempfile::tempdir().unwrap(), &[("VAULT_ROLE_ID", "")], arguments).end().await;
        assert!(end.code == Some(0) && end.out.contains("Usage:"), "{}", end.log);
    }
});

// As in `kubernetes-vault-init --help | head -1`.
#[test]
fn closed_output_does_not_change_the_exit_code() {
    let empty = tempfile::tempdir().unwrap();

    for command in ["--help", "version", "ready"] {
        let exit_code = |output: Stdio| {
            let mut program = Command::new(env!("CARGO_BIN_EXE_kubernetes-vault-init"));
            program.arg(command).env_clear().env("CREDENTIALS_PATH", empty.path());
            program.stdout(output).status().unwrap().code()
        };

        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        assert_eq!(exit_code(writer.into()), exit_code(Stdio::null()), "{command}");
    }
}

sandboxed_test!(pod_with_the_label_reads_its_own_words, async {
    for (setting, words) in [
        (("SECRET_FILES", "../a=kv/a#k"), "Invalid vault-secret-files, line 1"),
        (("SECRET_ENV", "app/A=kv/a#k encode=typo"), "Invalid reference in the variable app/A (kv/a#k encode=typo)"),
        (
            ("SECRET_REFRESH_INTERVAL", "0s"),
            "Invalid vault-refresh-interval (0s): it must be 1s or more. Correct the pod template.",
        ),
    ] {
        fails_with(&[("SETTINGS_FROM_LABEL", "true"), setting], 2, words).await;
    }
});

sandboxed_test!(missing_role_id_is_named, async {
    fails_with(&[("VAULT_ROLE_ID", "")], 2, "The VAULT_ROLE_ID environment variable must be set.").await;
});

sandboxed_test!(log_level_is_checked_first, async {
    let env = [("VAULT_ROLE_ID", ""), ("LOG_LEVEL", "info")];
    fails_with(&env, 2, r#"Invalid LOG_LEVEL. Valid values are \"debug\" and \"error\"."#).await;
});

sandboxed_test!(invalid_timeout_is_named, async {
    for timeout in ["5", "abc", "5d"] {
        fails_with(&[("TIMEOUT", timeout)], 2, &format!("Invalid timeout ({timeout}): write a duration")).await;
    }
});

sandboxed_test!(token_needs_unwrapping, async {
    let text = "UNWRAP_SECRET cannot be false if RETRIEVE_TOKEN is true";
    fails_with(&[("UNWRAP_SECRET", "False")], 2, text).await;
});

sandboxed_test!(invalid_variables_are_named, async {
    fails_with(&[("VAULT_ADDR", "vault:8200")], 2, "VAULT_ADDR").await;
    fails_with(&[("VAULT_CACERT", "/nonexistent")], 2, "VAULT_CACERT").await;
    let env = [("HTTPS_PROXY", "socks5://u:CANARY@proxy"), ("VAULT_ADDR", "https://vault")];
    fails_with(&env, 2, "HTTPS_PROXY").await;
});

sandboxed_test!(zero_timeout_exits_at_once, async {
    for (timeout, shown) in [("0", "0s"), ("-1s", "-1s")] {
        let end = Init::start(&[("TIMEOUT", timeout)]).end().await;
        assert_eq!(end.code, Some(3));
        let text = format!("because we timed out after {shown} before receiving the secret_id");
        assert!(end.last_line().contains(&text), "{}", end.log);
    }
});

sandboxed_test!(timeout_message_gives_advice, async {
    let env = [("TIMEOUT", "1.1s"), ("LOG_LEVEL", "error"), ("RETRIEVE_TOKEN", "FALSE"), ("UNWRAP_SECRET", "0")];
    let started = std::time::Instant::now();
    // LOG_LEVEL=error silences all other lines.
    fails_with(&env, 3, "timed out after 1.1s").await;
    assert!(started.elapsed() >= std::time::Duration::from_millis(1100));
    let message = std::fs::read_to_string("/dev/termination-log").unwrap();
    assert!(message.starts_with("timeout: "), "{message}");
    for cause in ["running or leading", "watchNamespace", "annotations", "--keep-annotations"] {
        assert!(message.contains(cause), "{cause} is not in: {message}");
    }
});

sandboxed_test!(unknown_arguments_are_ignored, async {
    let end = Init::start_in(tempfile::tempdir().unwrap(), &[("TIMEOUT", "0")], &["serve", "--x"]).end().await;
    assert_eq!(end.code, Some(3));
});

sandboxed_test!(
    /// The Go version waits until its timeout.
    used_port_exits_at_once,
    async {
        for address in ["[::]:50000", "0.0.0.0:50000"] {
            let _taken = std::net::TcpListener::bind(address).unwrap();
            fails_with(&[], 5, "Cannot listen on port 50000").await;
        }
    }
);

sandboxed_test!(unwritable_directory_exits_at_once, async {
    let dir = tempfile::tempdir().unwrap();
    let link = dir.path().join("link");
    std::os::unix::fs::symlink(dir.path(), &link).unwrap();
    for (path, text) in [
        ("/nonexistent", "No such file or directory"),
        ("/proc/self", "CREDENTIALS_PATH (/proc/self)"),
        (link.to_str().unwrap(), "it is a symbolic link"),
        (&format!("{}/", link.display()), "it is a symbolic link"),
    ] {
        fails_with(&[("CREDENTIALS_PATH", path)], 4, text).await;
    }
});

sandboxed_test!(sigterm_exits_at_once, async {
    let init = Init::listening(&[]).await;
    let end = init.stop().await;
    assert_eq!(end.code, Some(143));
    assert!(end.files().is_empty());
});
