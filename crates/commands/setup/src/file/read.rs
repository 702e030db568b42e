//! Reads the file as people save it, and checks what its types cannot.

use std::collections::BTreeMap;
use std::str::FromStr;

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use serde_saphyr::UserMessageFormatter;

use super::{File, Installation, Login, PRODUCT, STATIC_MOUNT, or_empty};
use crate::failure::{Failure, Result};

/// Values that may lack a part of `installation`, or all of it.
#[derive(Clone, Default)]
pub(crate) struct Draft {
    pub(crate) text: String,
    pub(crate) installation: Installation,
    pub(crate) values: Value,
}

#[derive(Default, Deserialize)]
struct Top {
    #[serde(default, deserialize_with = "or_empty")]
    installation: Installation,
}

#[derive(Deserialize)]
struct TopWithTeams {
    #[serde(rename = "installation")]
    _installation: Teams,
}

#[derive(Deserialize)]
struct Teams {
    #[serde(rename = "teams")]
    _teams: BTreeMap<String, IgnoredAny>,
}

impl Draft {
    pub(crate) fn read(path: &str) -> Result<Self> {
        let bytes = util::files::read(path.as_ref());
        let bytes = bytes.map_err(|error| Failure::invalid(format!("cannot read {path}: {error}.")))?;

        Self::parse(&bytes).map_err(|why| Failure::invalid(format!("{path}: {why}.")))
    }

    pub(crate) fn parse(bytes: &[u8]) -> std::result::Result<Self, String> {
        let text = encoding_rs::UTF_8.decode(bytes).0.into_owned();
        if text.contains('\0') {
            return Err("it has a zero byte, as in UTF-16 without a byte order mark. Save it as UTF-8".to_owned());
        }

        // Only this pass sees a repeated key outside of `installation`, of which Helm would drop the first.
        let values: Value = parse(&text)?;
        if !values.is_object() && !values.is_null() {
            return Err("it has no keys. Name the file that `init` has written".to_owned());
        }

        let installation = parse::<Option<Top>>(&text)?.unwrap_or_default().installation;
        if !installation.teams.is_empty() {
            check_team_names(&text)?;
        }
        Ok(Self { text, installation, values })
    }

    pub(crate) fn finish(self, path: &str) -> Result<File> {
        self.check(path).map_err(|why| Failure::invalid(format!("{path}: {why}.")))
    }

    fn check(self, path: &str) -> std::result::Result<File, String> {
        let Self { installation, values, .. } = self;
        let Installation { name, id, namespace, store, .. } = &installation;
        for (key, value) in [("id", id.as_str()), ("name", name), ("namespace", namespace), ("store", store)] {
            if value.is_empty() {
                return Err(format!("installation.{key} is missing. `kubernetes-vault init` writes it"));
            }
        }

        let starts = [
            "sys/policies/acl/",
            "sys/mounts/",
            "sys/auth/",
            "auth/",
            "secrets/",
            "namespaces/",
            "clusterrolebindings/",
        ];
        let is_object = |path: &&String| path.contains("/roles/") || starts.iter().any(|start| path.starts_with(start));
        if let Some(path) = installation.unmanaged.iter().find(|path| !is_object(path)) {
            return Err(format!(
                "installation.unmanaged has {path:?}, which is no path such as sys/policies/acl/NAME or auth/MOUNT/role/NAME"
            ));
        }

        let file = File {
            path: path.to_owned(),
            service: setting(&values, "fullnameOverride")?.map_or_else(|| PRODUCT.parse(), Ok)?,
            account: match setting(&values, "serviceAccount.name")? {
                Some(account) => account,
                None => setting(&values, "fullnameOverride")?.map_or_else(|| PRODUCT.parse(), Ok)?,
            },
            role_id_config_map: setting(&values, "injection.roleIdConfigMap")?
                .map_or_else(|| "kubernetes-vault-role-ids".parse(), Ok)?,
            stated_pki: setting(&values, "vault.pkiMount")?,
            installation,
            values,
        };
        check_logins(&file).map(|()| file)
    }
}

impl File {
    pub(crate) fn read(path: &str) -> Result<Self> {
        Draft::read(path)?.finish(path)
    }
}

/// An error quotes no line, because the user may have named a file with secrets.
fn parse<T: DeserializeOwned>(text: &str) -> std::result::Result<T, String> {
    let options = serde_saphyr::options! { with_snippet: false, leading_zero_numbers_as_strings: true };

    let hint = if text.contains('\u{a0}') { ". The file has a no-break space: type an ordinary one" } else { "" };

    serde_saphyr::from_str_with_options(text, options)
        .map_err(|error| error.render_with_formatter(&UserMessageFormatter) + hint)
}

/// The chart reads these keys too, and Helm takes `no` for `false`, and `010` for `8`.
fn check_team_names(text: &str) -> std::result::Result<(), String> {
    let options = serde_saphyr::options! { with_snippet: false, no_schema: true };

    serde_saphyr::from_str_with_options::<TopWithTeams>(text, options)
        .map(drop)
        .map_err(|error| error.render_with_formatter(&UserMessageFormatter) + ". Helm would read another name")
}

fn setting<T: FromStr<Err = String>>(values: &Value, key: &str) -> std::result::Result<Option<T>, String> {
    let text = match key.split('.').fold(values, |value, part| &value[part]) {
        Value::Null => return Ok(None),
        Value::String(text) if text.is_empty() => return Ok(None),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };

    text.parse().map(Some).map_err(|why| format!("{key}: {why}"))
}

fn check_logins(file: &File) -> std::result::Result<(), String> {
    let installation = &file.installation;
    let has_login = |login| installation.teams.values().any(|team| team.login == login);

    let why = if installation.static_token && (file.has_jwt_mount() || file.name() != STATIC_MOUNT) {
        "installation.staticToken needs the name approle, and installation.cluster, which `init --static-token` writes"
    } else if !file.has_jwt_mount() && (installation.service_account_login || !installation.teams.is_empty()) {
        "installation.serviceAccountLogin and installation.teams need the installation's JWT mount, and this one has none"
    } else if !file.has_approle_mount() && (!installation.applications.is_empty() || has_login(Login::Approle)) {
        "installation.applications and teams with the login approle need the controller. Delete controller.enabled"
    } else if has_login(Login::ServiceAccount) && !installation.service_account_login {
        "a team with the login service-account needs installation.serviceAccountLogin: true"
    } else if installation.teams.contains_key(&*installation.namespace) {
        "a team cannot have the controller's namespace, whose editors can log in as each application"
    } else {
        return Ok(());
    };
    Err(why.to_owned())
}
