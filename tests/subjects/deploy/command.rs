//! The command `manifests` with wrong arguments.

use anyhow::{Result, ensure};

use crate::helpers::clusters::{printed, run};

testbed::cases! {
    NoServer: contradicting_flags_exit_2_with_one_line = contradictions,
    NoServer: files_of_others_are_not_overwritten = not_ours,
}

fn contradictions() -> Result<()> {
    for (arguments, remedy) in [
        (&["production", "--replicas=2"][..], "give 1, 3 or 5"),
        (&["one-namespace", "--watch-namespace=~^a"], "choose quick-start"),
        (&["production", "--image=controller=a@0123"], "64 hexadecimal digits"),
        (&["production", "--namespace=Vault"], "a to z"),
        (&["production", "--vault-addr=http://vault:8200"], "give an https:// address"),
        (&[], "--output-dir"),
    ] {
        let output = run(arguments)?;
        let error = String::from_utf8(output.stderr)?;
        ensure!(output.status.code() == Some(2), "{arguments:?}: {}", output.status);
        ensure!(
            output.stdout.is_empty() && error.lines().count() == 1 && error.contains(remedy),
            "{arguments:?}: {error}"
        );
    }

    Ok(())
}

fn not_ours() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let foreign = directory.path().join("base");
    std::fs::create_dir(&foreign)?;
    std::fs::write(foreign.join("service.yaml"), "foreign")?;

    let path = directory.path().display().to_string();
    let output = run(&["quick-start", "--output-dir", &path])?;
    let error = String::from_utf8(output.stderr)?;
    ensure!(output.status.code() == Some(2) && error.contains("base/service.yaml exists, and"), "{error}");
    ensure!(std::fs::read_to_string(foreign.join("service.yaml"))? == "foreign");
    ensure!(!directory.path().join("quick-start").exists(), "something was written");

    std::fs::remove_file(foreign.join("service.yaml"))?;
    let text = printed(&["quick-start", "--output-dir", &path])?;
    ensure!(text.lines().all(|line| std::path::Path::new(line).is_file()), "{text}");
    Ok(())
}
