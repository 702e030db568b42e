use super::*;

fn variables<'a>(all: &'a [(&str, &str)]) -> impl Fn(&str) -> Option<String> + 'a {
    |name| all.iter().find(|(other, _)| *other == name).map(|(_, value)| (*value).to_owned())
}

#[tokio::test]
async fn token_belongs_to_the_address() {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join(".vault-token"), "file\r\n").unwrap();

    let configuration = home.path().join("with-helper");
    std::fs::write(&configuration, "# token_helper = \"false\"\ntoken_helper = \"echo\"\n").unwrap();

    let both = [("VAULT_ADDR", "v"), ("VAULT_TOKEN", "vault"), ("BAO_TOKEN", "bao"), ("BAO_ADDR", "b/")];
    for (all, address, token) in [
        (&both[..], "b", "bao"),
        (&both[..3], "v", "vault"),
        (&both[..1], "v", "file"),
        (&[("VAULT_CONFIG_PATH", configuration.to_str().unwrap())], "https://127.0.0.1:8200", "get"),
    ] {
        let settings = Settings { variable: &variables(all), home: home.path().to_owned() };
        assert_eq!(
            (settings.address().as_str(), settings.token().await.unwrap().as_slice()),
            (address, token.as_bytes())
        );
    }
}

#[tokio::test]
async fn token_path_is_only_for_bao() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("token");
    std::fs::write(&file, "bao\n").unwrap();
    std::fs::write(home.path().join(".vault"), "token_helper = \"echo\"").unwrap();

    for (address, token) in [("BAO_ADDR", "bao"), ("VAULT_ADDR", "get")] {
        let all = [(address, "a"), ("BAO_TOKEN_PATH", file.to_str().unwrap())];
        let settings = Settings { variable: &variables(&all), home: home.path().to_owned() };
        assert_eq!(settings.token().await.unwrap().as_slice(), token.as_bytes());
    }
}

#[test]
fn helper_is_found_in_hcl_and_json() {
    for text in [
        r#"{"token_helper": "/a"}"#,
        r#""token_helper"="/a""#,
        "/*\ntoken_helper = \"/old\"\n*/ token_helper = \"/a\" # \"new\"\r\n",
        "# mine\rtoken_helper = \"/a\"",
        "// token_helper = \"/old\"\n\ttoken_helper = \"/a\"",
    ] {
        assert_eq!(token::helper_of(text).as_deref(), Some("/a"), "{text}");
    }
}

#[test]
fn all_proxy_is_only_for_https() {
    let settings = Settings { variable: &variables(&[("all_proxy", "proxy.test")]), home: PathBuf::new() };
    for (address, has_proxy) in [("https://vault.test", true), ("http://vault.test", false), ("https://[::1]", false)] {
        assert_eq!(settings.proxy(&address.parse().unwrap()).unwrap().is_some(), has_proxy, "{address}");
    }
}
