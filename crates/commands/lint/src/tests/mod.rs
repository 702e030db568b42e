//! Small manifests in the shapes of public charts, through the command's flags.

mod all_keys;
mod expiry;
mod findings;
mod fix;
mod input;
mod limits;
mod no_effect;
mod output;
mod policies;
mod readers;
mod unchecked;
mod values;
mod vault_policy;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Parser;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::command::output;
use crate::flags::Flags;
use crate::output::Output;

const REFERENCE: &str = "vault:secret/a#k";
const NONE: [&str; 0] = [];
const LABEL: &str = "pod.boostport.com/vault-approle";

#[derive(Parser)]
struct Cli {
    #[command(flatten)]
    flags: Flags,
}

fn run(arguments: &[&str], input: impl AsRef<[u8]>) -> Output {
    let cli = Cli::parse_from([&["lint"], arguments].concat());
    output(&cli.flags, None, Some(input.as_ref()))
}

fn file(content: impl AsRef<[u8]>) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, content).unwrap();
    file
}

fn stream(objects: &[Value]) -> String {
    objects.iter().map(|object| format!("---\n{}", serde_yaml::to_string(object).unwrap())).collect()
}

pub(crate) fn documents(text: &str) -> Vec<Value> {
    let all = serde_yaml::Deserializer::from_str(text).map(|document| Value::deserialize(document).unwrap());
    all.filter(|document| !document.is_null()).collect()
}

/// The code of each finding. No output may have the word CANARY, which stands for a password.
fn codes_with(arguments: &[&str], input: &str) -> Vec<String> {
    let output = run(&[&["-o", "json"], arguments].concat(), input);
    assert!(!output.out.contains("CANARY"), "{}", *output.out);
    let report: Value = serde_json::from_str(&output.out).unwrap();
    let code = if report["errors"] != 0 { 1 } else { 3 * u8::from(report["unchecked"] != 0) };
    assert_eq!(output.code, code, "{report}");
    report["findings"].as_array().unwrap().iter().map(|one| one["code"].as_str().unwrap().to_owned()).collect()
}

pub(crate) fn codes(objects: &[Value]) -> Vec<String> {
    codes_with(&[], &stream(objects))
}

/// The output of `--fix`, which a second run must not change.
fn fixed_text(input: &str) -> String {
    let fix = |input: &str| {
        let output = run(&["--fix", "--approle=shop.web", "--no-values"], input);
        assert_eq!(output.code, 0, "{}\n{input}", output.err);
        output.out.to_string()
    };
    let once = fix(input);
    assert_eq!(fix(&once), once);
    once
}

/// The pod template of the last object, a Deployment, after `--fix`.
fn fixed(objects: &[Value]) -> Value {
    documents(&fixed_text(&stream(objects))).pop().unwrap()["spec"]["template"].take()
}

fn option<'a>(template: &'a Value, name: &str) -> &'a Value {
    &template["metadata"]["annotations"][format!("pod.boostport.com/vault-{name}")]
}

pub(crate) fn secret(name: &str, values: &[(&str, &str)]) -> Value {
    let data: Value = values.iter().map(|(key, value)| (*key, STANDARD.encode(value))).collect();
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": data})
}

fn config_map(name: &str, text: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"file": text}})
}

/// `container` gets the name `app`.
fn deployment(mut container: Value, volumes: &Value) -> Value {
    container["name"] = json!("app");
    let template =
        json!({"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [container], "volumes": volumes}});
    let spec = json!({"selector": {"matchLabels": {"app": "web"}}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec})
}

fn with_variable(value: &str) -> Value {
    deployment(json!({"env": [{"name": "A", "value": value}]}), &json!([]))
}

/// It reads the key `password`.
fn with_key_of(secret: &str) -> Value {
    let variable = json!({"name": "A", "valueFrom": {"secretKeyRef": {"name": secret, "key": "password"}}});
    deployment(json!({"env": [variable]}), &json!([]))
}

fn with_env_from(secret: &str) -> Value {
    deployment(json!({"envFrom": [{"secretRef": {"name": secret}}]}), &json!([]))
}

/// `volume` gets the name `v`.
fn with_volume(mut volume: Value) -> Value {
    volume["name"] = json!("v");
    deployment(json!({"volumeMounts": [{"name": "v", "mountPath": "/v"}]}), &json!([volume]))
}

fn annotated(mut workload: Value, options: &[(&str, &str)]) -> Value {
    for (name, value) in options {
        workload["spec"]["template"]["metadata"]["annotations"][format!("pod.boostport.com/vault-{name}")] =
            json!(value);
    }
    workload
}

fn labelled(mut workload: Value, options: &[(&str, &str)]) -> Value {
    workload["spec"]["template"]["metadata"]["labels"][LABEL] = json!("own");
    annotated(workload, options)
}

fn ignored(mut object: Value) -> Value {
    object["metadata"]["annotations"]["pod.boostport.com/vault-unresolved-references"] = json!("ignore");
    object
}
