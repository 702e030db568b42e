//! Invalid flags, and files that must not be written.

use super::*;

#[test]
fn invalid_flags_are_rejected_with_a_remedy() {
    use Profile::{ExternalCa, GoVersion, Monitoring, OneNamespace, Production, QuickStart, Replicated, SampleApp};

    let image = |text: &str| Flags { images: vec![text.to_owned()], ..flags(Production) };
    let watch = |profile, text: &str| Flags { watch_namespace: given(text), ..flags(profile) };
    let addr = |profile, text: &str| Flags { vault_addr: given(text), ..flags(profile) };
    let replicas = |profile, count| Flags { replicas: Some(count), ..flags(profile) };
    for (flags, said, remedy) in [
        (Flags::default(), "name the profile to print", "--output-dir"),
        (replicas(Production, 2), "two cannot tolerate the loss of one", "give 1, 3 or 5"),
        (replicas(Production, 0), "no pod would be served", "give 1, 3 or 5"),
        (replicas(Replicated, 7), "at most five vote", "give 1, 3 or 5"),
        (replicas(QuickStart, 3), "--replicas has no effect for quick-start", "replicated, production or external-ca"),
        (watch(OneNamespace, "~^a"), "which one-namespace does not have", "choose quick-start"),
        (watch(OneNamespace, "b"), "that is team-a", "--namespace b alone"),
        (watch(QuickStart, "~("), "--watch-namespace", "RE2"),
        (watch(QuickStart, "a b"), "--watch-namespace", "must be the name of a namespace"),
        (watch(QuickStart, "~^$HOME"), "names a variable", "at the end only"),
        (watch(QuickStart, "~^team$?"), "names a variable", "at the end only"),
        (watch(GoVersion, "a"), "has no effect for reference", "leave it out"),
        (addr(Production, "http://vault:8200"), "verifies Vault by its CA", "https://"),
        (addr(ExternalCa, "http://vault:8200"), "verifies Vault by its CA", "choose replicated"),
        (addr(QuickStart, "vault:8200"), "--vault-addr must be", "such as https://vault.example:8200"),
        (addr(QuickStart, "https://$HOST"), "--vault-addr must be", "such as https://vault.example:8200"),
        (addr(QuickStart, "https://me:secret@vault"), "without a password", "such as https://vault.example:8200"),
        (addr(Monitoring, "https://v"), "has no effect for monitoring", "leave it out"),
        (image("controller"), "give NAME=IMAGE", "controller=registry.example/controller:1.0"),
        (image("nginx=a:1"), "there is no image", "controller, init and sample-app"),
        (image("init=a:1"), "production has no such image", "leave it out"),
        (image("controller=a"), "name a version", "by digest"),
        (image("controller=a:latest"), "name a version", "by digest"),
        (image("controller=a@0123"), "\"sha256:\" and 64", "or a tag"),
        (image("controller=a@sha256:0123"), "\"sha256:\" and 64", "or a tag"),
        (image("controller=a b:1"), "that is not a valid image", "registry.example/controller:1.0"),
        (image("controller=:1"), "that is not a valid image", "registry.example/controller:1.0"),
        (Flags { namespace: given("Vault"), ..flags(Production) }, "not a valid namespace", "a to z"),
        (Flags { secret: given("a..b"), ..flags(Production) }, "not a valid Secret name", "a to z"),
        (Flags { tls_secret: given("t"), ..flags(QuickStart) }, "--tls-secret has no effect", "monitoring"),
        (Flags { prometheus_namespace: given("p"), ..flags(Replicated) }, "has no effect", "production or external-ca"),
        (Flags { pki_mount: given("a/../b"), ..flags(Production) }, "not a valid mount", "team/pki"),
        (Flags { pki_mount: given("$HOME"), ..flags(Production) }, "not a valid mount", "team/pki"),
        (Flags { pki_mount: given("a"), ..flags(ExternalCa) }, "--pki-mount has no effect", "choose production"),
        (Flags { calls: true, ..flags(SampleApp) }, "--calls has no effect", "leave it out"),
        (Flags { token_review: true, ..flags(GoVersion) }, "--token-review has no effect", "leave it out"),
        (Flags { mode: Some(Mode::Token), ..flags(Production) }, "--mode has no effect", "choose sample-app"),
        (Flags { secret: given("s"), ..flags(Monitoring) }, "--secret has no effect for monitoring", "leave it out"),
        (Flags { images: vec!["init=a:1".into(), "init=a:2".into()], ..flags(SampleApp) }, "given twice", "once"),
        (
            Flags { output_dir: Some("x".into()), replicas: Some(3), ..Flags::default() },
            "without a PROFILE",
            "name a PROFILE",
        ),
    ] {
        let error = refused(&flags);
        assert!(error.contains(said) && error.contains(remedy) && !error.contains('\n'), "{flags:?}: {error}");
    }
}

#[test]
fn only_generated_files_are_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    let flags = Flags { output_dir: Some(directory.path().to_owned()), ..Flags::default() };
    let Ok(Output::Files(files)) = generate(&flags) else { panic!("nothing was written") };
    assert_eq!(generate(&flags).unwrap(), Output::Files(files));

    let edited = directory.path().join("quick-start/configmap.yaml");
    let before = std::fs::read_to_string(&edited).unwrap();
    // An edited file is overwritten, unless its first line is gone.
    std::fs::write(&edited, before.clone() + "# mine\n").unwrap();
    generate(&flags).unwrap();
    assert_eq!(std::fs::read_to_string(&edited).unwrap(), before);

    let without_header = before.split_once('\n').unwrap().1;
    std::fs::write(&edited, without_header).unwrap();
    std::fs::remove_file(directory.path().join("base/rbac.yaml")).unwrap();

    let error = refused(&flags);
    assert!(error.contains("quick-start/configmap.yaml") && error.contains("Nothing was written"), "{error}");
    assert_eq!(std::fs::read_to_string(&edited).unwrap(), without_header);
    assert!(!directory.path().join("base/rbac.yaml").exists());
}

#[test]
fn unwritable_directory_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file");
    std::fs::write(&file, "").unwrap();
    let error = generate(&Flags { output_dir: Some(file), ..flags(Profile::QuickStart) }).unwrap_err();
    assert!(!error.is_usage() && error.to_string().contains("/file/"), "{error}");
}

#[test]
fn one_profile_writes_only_itself_and_the_base() {
    let directory = tempfile::tempdir().unwrap();
    let flags = Flags {
        output_dir: Some(directory.path().to_owned()),
        namespace: given("vault"),
        ..flags(Profile::Production)
    };
    let Ok(Output::Files(files)) = generate(&flags) else { panic!("nothing was written") };

    let is_expected =
        |path: &PathBuf| ["base", "production"].iter().any(|name| path.starts_with(directory.path().join(name)));
    assert!(files.iter().all(is_expected), "{files:?}");

    let base = std::fs::read_to_string(directory.path().join("base/rbac.yaml")).unwrap();
    assert!(base.contains("namespace: vault") && !base.contains("namespace: kubernetes-vault"));
}
