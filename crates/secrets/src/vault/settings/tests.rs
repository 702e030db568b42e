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
