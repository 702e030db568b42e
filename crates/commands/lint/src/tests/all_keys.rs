//! `env-from --filename`.

use references::all_keys::AllKeys;

use super::*;
use crate::with_all_keys;

const MANIFEST: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  template:
    metadata:
      # The login.
      labels: {pod.boostport.com/vault-approle: shop.web}
    spec:
      containers:
        - name: app
          env: [{name: PORT, value: '80'}]
";

/// Returns the new text and the report. The keys `2FA` and `BINARY` are left out with `--except`.
fn updated(text: &str, keys: &[&str]) -> Result<(String, String), String> {
    let except = Vec::from_iter(keys.iter().filter(|key| ["2FA", "BINARY"].contains(key)).map(|key| (*key).to_owned()));
    let wanted = AllKeys::new(references::parse("secret/web").unwrap().source, &except);
    let keys = Vec::from_iter(keys.iter().map(|key| (*key).to_owned()));
    let updated = with_all_keys(file(text).path(), &wanted, &keys).map_err(|error| error.to_string())?;

    Ok((updated.text.map_or_else(|| text.to_owned(), |new| new.to_string()), updated.report))
}

fn lines(text: &str) -> Value {
    option(&documents(text.trim_start_matches('\u{feff}'))[0]["spec"]["template"], "secret-env").clone()
}

#[test]
fn each_key_costs_one_line() {
    let (first, _) = updated(MANIFEST, &["A", "B"]).unwrap();
    let (second, report) = updated(&first, &["A", "B", "C"]).unwrap();

    assert_eq!(lines(&second), "A=secret/web#A\nB=secret/web#B\nC=secret/web#C\n");
    assert_eq!((second.lines().count(), report.as_str()), (first.lines().count() + 1, "Deployment web: added C\n"));
    assert!(MANIFEST.lines().all(|line| second.contains(line)), "{second}");
    assert_eq!(updated(&second, &["C", "B", "A"]).unwrap().0, second);
}

#[test]
fn only_the_line_of_a_deleted_key_goes() {
    let own = "      annotations:\n        pod.boostport.com/vault-secret-env: |\n          # Ours.\n          \
               RENAMED=secret/web#A\n          B=secret/web#B\n          C=secret/web#C optional\n          D=secret/other#B\n";
    let (text, report) = updated(&MANIFEST.replace("      # The login.\n", own), &["A"]).unwrap();

    assert_eq!(lines(&text), "# Ours.\nRENAMED=secret/web#A\nC=secret/web#C optional\nD=secret/other#B\n");
    assert_eq!(report, "Deployment web: removed B\n");
}

fn with_line(line: &str) -> String {
    let annotation = format!("      annotations: {{pod.boostport.com/vault-secret-env: '{line}'}}\n");

    MANIFEST.replace("      # The login.\n", &annotation) + "      initContainers: [{name: migrate, env: []}]\n"
}

#[test]
fn line_of_a_key_that_is_left_out_stays() {
    let (text, _) = updated(&with_line("TWO_FA=secret/web#2FA"), &["2FA", "A"]).unwrap();

    assert_eq!(lines(&text), "TWO_FA=secret/web#2FA\nA=secret/web#A\n");
}

#[test]
fn except_removes_the_line_that_the_command_wrote() {
    let (text, report) = updated(&with_line("BINARY=secret/web#BINARY"), &["A", "BINARY"]).unwrap();

    assert_eq!(lines(&text), "A=secret/web#A\n");
    assert_eq!(report, "Deployment web: added A; removed BINARY\n");
}

#[test]
fn line_that_the_template_still_uses_is_not_removed() {
    for user in ["args: ['--password=$(OLD)']", "env: [{name: OLD, value: changeme}]"] {
        let error = updated(&with_line("OLD=secret/web#OLD").replace("env: []", user), &["NEW"]).unwrap_err();

        assert!(error.contains(r#"would lose the variables ["OLD"]"#), "{error}");
    }
}

#[test]
fn key_of_one_container_is_added_for_the_others() {
    let (text, _) = updated(&with_line("migrate/B=secret/web#B"), &["A", "B"]).unwrap();
    assert_eq!(lines(&text), "migrate/B=secret/web#B\nA=secret/web#A\nB=secret/web#B\n");

    let in_env = with_line("").replace("env: []", "env: [{name: B, value: 'vault:secret/web#B'}]");
    assert_eq!(lines(&updated(&in_env, &["B"]).unwrap().0), "B=secret/web#B\n");
}

#[test]
fn new_key_follows_the_container_of_all_others() {
    let (first, _) = updated(&with_line(""), &["A"]).unwrap();
    let (second, _) = updated(&first.replace("A=secret", "app/A=secret"), &["A", "B"]).unwrap();

    assert_eq!(lines(&second), "app/A=secret/web#A\napp/B=secret/web#B\n");
}

#[test]
fn limit_counts_each_container() {
    let keys = Vec::from_iter((0..129).map(|number| format!("KEY_{number}")));
    let error = updated(&with_line(""), &Vec::from_iter(keys.iter().map(String::as_str))).unwrap_err();

    assert!(error.contains("258 references"), "{error}");
}

#[test]
fn file_from_windows_keeps_its_form() {
    let (text, _) = updated(&format!("\u{feff}{}", MANIFEST.replace('\n', "\r\n")), &["A", "B"]).unwrap();

    assert_eq!(lines(&text), "A=secret/web#A\nB=secret/web#B\n");
    assert!(text.starts_with('\u{feff}') && !text.replace("\r\n", "").contains('\n'), "{text:?}");
}

#[test]
fn error_names_each_key_or_the_cause() {
    for (text, keys, words) in [
        (MANIFEST.to_owned(), &["A", "a b", "c=d"][..], r#""a b", "c=d""#),
        (MANIFEST.to_owned(), &["A", "PORT"], r#"another way: ["PORT"]"#),
        (MANIFEST.to_owned(), &[], "no key for a variable"),
        (MANIFEST.replace(LABEL, "app"), &["A"], "no pod template with our label"),
        ([MANIFEST, &MANIFEST.replace("name: web", "name: other")].join("---\n"), &["A"], "several pod templates"),
        (MANIFEST.replace("{name: web}", "{name: {{ .Release.Name }}"), &["A"], "template of Helm"),
    ] {
        let error = updated(&text, keys).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}
