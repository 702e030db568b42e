//! `vault-secret-env`, and references inside the values of variables.

use anyhow::{Result, ensure};
use serde_json::json;

use super::{Release, container, from_file, from_secret, init_variable, names, pod, with_env};

pub(super) async fn replaced(release: &Release<'_>) -> Result<()> {
    let url = json!({"name": "URL", "value": "$(ADDED):$(PASSWORD)"});
    let mut app = container("app", &[]);
    app["env"] = json!([from_secret("PASSWORD", "db"), url, {"name": "PASSWORD", "value": "twice"}]);
    app["envFrom"] = json!([{"secretRef": {"name": "db"}}]);
    let spec = json!({"containers": [app, container("other", &[])], "initContainers": [container("setup", &[])]});
    let lines = "\u{feff}# a comment\r\n\r\n  PASSWORD=\"vault:secret/a#k\" # all\r\napp/ADDED=secret/b#k encode=url\n\
                 other/PASSWORD=secret/c#k";
    let stored = release.accepted(&pod(&[("secret-env", lines), ("containers", "app,other")], spec)).await?;

    let password = from_file("app", "PASSWORD");
    let containers = &stored["spec"]["containers"];
    ensure!(containers[0]["env"] == json!([from_file("app", "ADDED"), password, url, password]), "{stored}");
    ensure!(
        names(&containers[1]["env"]) == ["PASSWORD"] && stored["spec"]["initContainers"][1]["env"].is_null(),
        "{stored}"
    );
    let expected =
        "app/ADDED=secret/b#k encode=url\napp/PASSWORD=secret/a#k\napp/PASSWORD=secret/a#k\nother/PASSWORD=secret/c#k";
    ensure!(init_variable(&stored, "SECRET_ENV")["value"] == expected, "{stored}");
    ensure!(containers[0]["volumeMounts"].is_null(), "the container sees the token: {stored}");
    Ok(())
}

pub(super) async fn inside_values(release: &Release<'_>) -> Result<()> {
    let value = "it's $(USER):${vault:secret/a#k encode=url}\n$${vault:a/b#c}${vault:a/b:c}${vault:secret/b#k}";
    let in_spec = pod(&[], with_env(&[("URL", value), ("USER", "app")]));
    let stored = release.accepted(&in_spec).await?;
    let [first, second] = ["VAULT_REFERENCE_0_3", "VAULT_REFERENCE_0_8"];
    let url = format!("it's $(USER):$({first})\n$${{vault:a/b#c}}${{vault:a/b:c}}$({second})");
    let expected = json!([
        from_file("app", first), from_file("app", second),
        {"name": "URL", "value": url}, {"name": "USER", "value": "app"},
    ]);
    ensure!(stored["spec"]["containers"][0]["env"] == expected, "{stored}");
    let lines = format!("app/{first}=secret/a#k encode=url # in URL\napp/{second}=secret/b#k # in URL");
    ensure!(init_variable(&stored, "SECRET_ENV")["value"] == lines, "{stored}");

    let spec = json!({"containers": [{"name": "app", "image": "a", "env": [from_secret("URL", "db")]}]});
    let stored = release.accepted(&pod(&[("secret-env", "URL=a #${vault:secret/a#k}")], spec)).await?;
    let expected = json!({"name": "URL", "value": "a #$(VAULT_REFERENCE_0_1)"});
    ensure!(stored["spec"]["containers"][0]["env"][1] == expected, "{stored}");

    for text in ["${vault:secret/a:k}", "$${vault:secret/a#k}", "$${vault:", "\"vault:8200\""] {
        let stored = release.accepted(&pod(&[], with_env(&[("A", text)]))).await?;
        ensure!(stored["spec"]["containers"][0]["env"] == json!([{"name": "A", "value": text}]), "{stored}");
        ensure!(init_variable(&stored, "SECRET_ENV").is_null(), "{stored}");
    }
    Ok(())
}

pub(super) async fn doubtful_texts(release: &Release<'_>) -> Result<()> {
    for (text, is_refused) in [
        ("postgres://app:vault:secret/a#k@db", true),
        ("-Xmx1g -Ddb.password=vault:2fa/a#k", true),
        ("${ vault:secret/a#k }", true),
        ("$(vault:secret/a#k)", true),
        ("{vault:secret/a#k}", true),
        ("${vault:secret/a#k}:vault:secret/a#other", true),
        ("a:${vault:secret/a#k} $${vault:secret/a#k}", false),
        ("http://vault:8200/ui/#login", false),
        ("VAULT=vault:8200/ui/#login", false),
        ("image=hashicorp/vault:latest/a#b", false),
    ] {
        let silent = [("literal-env", "true"), ("unresolved-references", "ignore")];
        for options in [&[][..], &silent[..1], &silent[1..]] {
            let stored = release.accepted(&pod(options, with_env(&[("A", text)]))).await?;
            let passed = init_variable(&stored, "POD_TEXT_0")["value"].as_str().unwrap_or_default().replace("$$", "$");

            let is_checked = init_variable(&stored, "UNRESOLVED_REFERENCES").is_null();
            let has_reference = references::text::first_unresolved(&passed).is_some();
            ensure!((is_checked && has_reference) == (is_refused && options.is_empty()), "{text} with {options:?}");
        }
    }

    for (lines, is_refused) in [
        ("A=secret/a#k B=b:${vault:secret/b#k}", true),
        ("A=secret/a#k b=b:${vault:secret/b#k}", true),
        ("A=a:${vault:secret/a#k} app/b=secret/b#k", true),
        ("A=a:${vault:secret/a#k} B=b:${vault:secret/b#k}", true),
        ("A=a:${vault:secret/a#k encode=url}\nB=secret/b#k", false),
        ("A=user=${vault:secret/a#k} password=${vault:secret/b#k} url=http://a/#b", false),
    ] {
        let given = pod(&[("secret-env", lines)], with_env(&[]));
        if is_refused {
            release.refuses(&given, &["seems to contain the next line"]).await?;
        } else {
            release.accepted(&given).await?;
        }

        release.accepted(&pod(&[("secret-env", lines), ("unresolved-references", "ignore")], with_env(&[]))).await?;
    }
    Ok(())
}

pub(super) async fn certificates(release: &Release<'_>) -> Result<()> {
    let reference = "vault:pki/issue/a?common_name=$(POD_NAME).$(POD_NAMESPACE)&ip_sans=$(POD_IP)#certificate";
    let as_file = pod(&[("secret-files", &format!("a={reference}"))], json!({}));
    for given in [as_file, pod(&[], with_env(&[("A", reference)]))] {
        let stored = release.accepted(&given).await?;
        let fields = ["POD_NAME", "POD_NAMESPACE", "POD_IP"]
            .map(|name| init_variable(&stored, name)["valueFrom"]["fieldRef"]["fieldPath"].as_str());
        ensure!(fields == ["metadata.name", "metadata.namespace", "status.podIP"].map(Some), "{stored}");
    }

    Ok(())
}
