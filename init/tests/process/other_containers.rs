//! Another container has a writable mount of the credentials, and puts its own files there.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, chown, symlink};
use std::process::Stdio;

use rustix::fs::{CWD, FileType, Mode, mknodat};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use crate::support::harness::{CASE_TIMEOUT, CLIENT_TOKEN, Init, files_with_token, sandboxed_test};
use crate::support::rig::{DELETED, KV_FILE, OFTEN, RESTART_CONTAINERS, Rig};

const OUR_USER: u32 = 65532;
const OTHER_USER: u32 = 4711;

/// The sandbox has only one user, so this runs outside of it.
#[tokio::test]
async fn keep_starts_beside_the_files_of_another_user() {
    // Our user may be unable to enter the directory of the build.
    let image = tempfile::tempdir().unwrap();
    if chown(image.path(), Some(OUR_USER), None).is_err() {
        return println!("LEFT OUT: two real users, which need root");
    }

    let program = image.path().join("init");
    // If this process wrote the copy, a fork in another thread could keep it open, and Linux would not execute it.
    let copied = Command::new("cp").arg(env!("CARGO_BIN_EXE_kubernetes-vault-init")).arg(&program).status().await;
    assert!(copied.unwrap().success());

    let vault = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    for (foreign, bare, expected) in [
        ("token", "false", "Asking Vault"),
        ("token", "true", "Asking Vault"),
        ("ca.crt", "false", "Asking Vault"),
        ("vault-token", "false", "the same runAsUser"),
    ] {
        let files = files_with_token(CLIENT_TOKEN, &format!("http://{}", vault.local_addr().unwrap()), 3600, true);
        fs::set_permissions(&files, Permissions::from_mode(0o1777)).unwrap();
        fs::write(files.path().join(foreign), "own").unwrap();
        chown(files.path().join("vault-token"), Some(OUR_USER), None).unwrap();
        chown(files.path().join(foreign), Some(OTHER_USER), None).unwrap();

        let mut command = Command::new(&program);
        command.arg("keep").uid(OUR_USER).stderr(Stdio::piped()).kill_on_drop(true);
        command.env_clear().env("CREDENTIALS_PATH", files.path()).envs([("VAULT_ROLE_ID", "a"), ("BARE_TOKEN", bare)]);

        let mut keep = command.spawn().unwrap();
        let mut lines = BufReader::new(keep.stderr.take().unwrap()).lines();
        let mut log = String::new();
        while !log.contains(expected) {
            let line = tokio::time::timeout(CASE_TIMEOUT, lines.next_line()).await.unwrap().unwrap();
            log += &line.unwrap_or_else(|| panic!("{foreign}: {log}"));
        }
    }
}

sandboxed_test!(failure_leaves_a_token_that_is_not_ours, async {
    let rig = Rig::new().await;
    rig.set(DELETED);
    let files = tempfile::tempdir().unwrap();
    fs::write(files.path().join("token"), "own").unwrap();
    let end = rig.pod.run(files, &rig.volumes.variables(&[KV_FILE]), &[]).end().await;
    assert_eq!((end.code, end.files()), (Some(10), vec!["token".to_owned()]));
});

sandboxed_test!(ready_follows_no_link, async {
    let files = files_with_token(CLIENT_TOKEN, "http://127.0.0.1:1", 3600, true);
    fs::rename(files.path().join("vault-token"), files.path().join("other")).unwrap();
    symlink("other", files.path().join("vault-token")).unwrap();
    let end = Init::start_in(files, &[], &["ready"]).end().await;
    assert!(end.code == Some(8) && end.out.contains("it is a symbolic link"), "{}", end.out);
});

sandboxed_test!(keep_waits_for_no_pipe, async {
    let env = [KV_FILE, OFTEN, RESTART_CONTAINERS];
    let rig = Rig::new().await;
    let files = rig.init(tempfile::tempdir().unwrap(), &env).await;
    fs::remove_file(files.path().join(".keep-secrets")).unwrap();
    let of_keep = ["state", "secrets", "known-version", "restart", "last-restart"].map(|name| format!(".keep-{name}"));
    for name in of_keep.iter().map(String::as_str).chain(["ca.crt", ".vault-options", ".token-uses"]) {
        mknodat(CWD, files.path().join(name), FileType::Fifo, Mode::RUSR, 0).unwrap();
    }
    let keep = rig.keep(files, &env);
    rig.vault.wait_until(|| rig.reads("kv/data/a") > 1).await;
    assert!(keep.stop().await.log.contains("it is not a regular file"));
});
