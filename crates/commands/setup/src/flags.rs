//! The command line of the set-up.

use api_clients::kubeconfig::KubeconfigFlags;
use clap::{Args, Subcommand, ValueEnum};

use crate::names::{Account, Name, Path, TeamName, split_application};

#[derive(Subcommand, Clone, PartialEq, Eq, Debug)]
pub enum Command {
    /// Set up Vault for a cluster, or adopt an existing installation, and write the file that describes it.
    Init(Box<Init>),
    /// Make the policies, roles, teams and role_ids match the file.
    ///
    /// It deletes nothing, changes no key, and ends no lock-out.
    Apply(Apply),
    /// Give Vault the cluster's new keys, or their URL.
    Trust(Trust),
    /// Stop the access of an application or a service account, and revoke its tokens and leases.
    LockOut(Client),
    /// End a lock-out. The old tokens and the old role_id stay useless.
    LetIn(Client),
    /// Remove an application or a team that the file no longer lists, or the whole installation.
    Remove(Remove),
    /// Print the public keys with which the cluster signs its tokens, for Terraform. It needs no Vault.
    Keys(KubeconfigFlags),
}

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Common {
    /// Make the changes. Without it, the command only prints them.
    #[arg(long)]
    pub(crate) yes: bool,
    /// The output format.
    #[arg(short, long, value_name = "FORMAT", default_value = "text")]
    pub(crate) output: Output,
    #[command(flatten, next_help_heading = "The cluster")]
    pub(crate) kubeconfig: KubeconfigFlags,
}

#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Output {
    Text,
    Json,
}

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub struct Init {
    /// The start of all names in Vault, different for each cluster, such as production.
    pub(crate) name: Name,
    /// The KV store of this cluster's applications. It is created if it is missing.
    #[arg(long, value_name = "MOUNT", value_parser = mount)]
    pub(crate) store: Option<Path>,
    /// The file to write [default: NAME.yaml]. An existing values file keeps its lines.
    #[arg(long)]
    pub(crate) file: Option<String>,
    /// Vault's address for pods, if it differs from VAULT_ADDR.
    #[arg(long, value_name = "URL", value_parser = address)]
    pub(crate) pod_vault_addr: Option<String>,
    /// Put this application into the file. Can be repeated.
    #[arg(long, value_name = "NAMESPACE.NAME", value_parser = application)]
    pub(crate) application: Vec<(Name, Name)>,
    /// Write the values for a trial: one replica, one node, and a Vault that may lack TLS.
    #[arg(long)]
    pub(crate) trial: bool,
    /// Turn the watcher on for these namespaces, or for all with '*'.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = watched)]
    pub(crate) watcher_namespaces: Vec<String>,
    /// Let each pod with the label vault-role read STORE/NAMESPACE/SERVICEACCOUNT and below.
    #[arg(long)]
    pub(crate) service_account_login: bool,
    /// Like --service-account-login, with no controller and no AppRoles.
    #[arg(long)]
    pub(crate) no_controller: bool,
    /// The name of the chart's objects, for a second release in a namespace.
    #[arg(long, value_name = "NAME")]
    pub(crate) service: Option<Name>,
    /// Only print the policy NAME-administrator. That needs no server.
    #[arg(long, requires = "store")]
    pub(crate) print_policy: bool,
    #[command(flatten)]
    pub(crate) keys: Keys,
    #[command(flatten)]
    pub(crate) common: Common,
    #[command(flatten, next_help_heading = "Wishes that are refused unless you state them")]
    pub(crate) wishes: Wishes,
    #[command(flatten, next_help_heading = "Without a JWT mount")]
    pub(crate) own: OwnLogin,
}

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Wishes {
    /// Use the store of another installation, so that namespaces with the same name read the same secrets.
    #[arg(long)]
    pub(crate) share_store: bool,
    /// Add a second installation to this cluster.
    #[arg(long)]
    pub(crate) share_cluster: bool,
    /// Without a JWT mount: use the AppRoles of another cluster.
    #[arg(long, requires = "without_jwt")]
    pub(crate) share_approles: bool,
    /// Move the cluster to this Vault. Each application gets a new role_id.
    #[arg(long = "move", conflicts_with = "rebuilt")]
    pub(crate) is_move: bool,
    /// Adopt an installation whose cluster was built again. The old cluster loses its login.
    #[arg(long)]
    pub(crate) rebuilt: bool,
}

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub(crate) struct OwnLogin {
    /// Give the controller a token in a Secret. NAME must be approle.
    #[arg(long, group = "without_jwt", conflicts_with_all = WITH_JWT)]
    pub(crate) static_token: bool,
    /// With --static-token: also set up a CA at this path.
    #[arg(long, value_name = "MOUNT", requires = "static_token", value_parser = mount)]
    pub(crate) pki_mount: Option<Path>,
    /// Add the roles to a PKI mount of others. The controller can then get certificates for any IP address from that CA.
    #[arg(long, requires = "pki_mount")]
    pub(crate) use_existing_pki: bool,
    /// With --static-token: also set up the sample application.
    #[arg(long, requires = "static_token")]
    pub(crate) sample: bool,
    /// Manage only the applications of your own AppRole mount NAME, and nothing of the controller.
    #[arg(long, group = "without_jwt", conflicts_with_all = WITH_JWT)]
    pub(crate) own_login: bool,
}

const WITH_JWT: [&str; 6] =
    ["service_account_login", "no_controller", "watcher_namespaces", "jwks_url", "copy_keys", "rebuilt"];

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Keys {
    /// Let Vault read the cluster's keys from this URL, for a cluster that rotates them by itself.
    #[arg(long, value_name = "URL", value_parser = jwks_url)]
    pub(crate) jwks_url: Option<String>,
    /// Give Vault a copy of today's keys, also in place of a URL, or if the cluster rotates them by itself.
    #[arg(long, conflicts_with = "jwks_url")]
    pub(crate) copy_keys: bool,
}

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub struct Apply {
    /// The file that `init` has written.
    pub(crate) file: String,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub struct Trust {
    /// The file that `init` has written.
    pub(crate) file: String,
    /// State that the cluster of --context replaces that of the file. The old cluster loses its login.
    #[arg(long, requires = "context")]
    pub(crate) rebuilt: bool,
    /// With --rebuilt: accept a cluster that also has another installation.
    #[arg(long, requires = "rebuilt")]
    pub(crate) share_cluster: bool,
    #[command(flatten)]
    pub(crate) keys: Keys,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub struct Client {
    /// The file that `init` has written.
    pub(crate) file: String,
    /// An application or another AppRole, such as shop.web, or a service account, such as shop/web.
    #[arg(value_parser = client)]
    pub(crate) name: ClientName,
    /// The auth method, if it is not that of the installation.
    #[arg(long, value_name = "PATH", value_parser = mount)]
    pub(crate) mount: Option<Path>,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ClientName {
    /// In lower case, as Vault stores it.
    AppRole(String),
    Account(Name, Account),
}

#[derive(Args, Clone, PartialEq, Eq, Debug)]
pub struct Remove {
    /// The file that `init` has written.
    pub(crate) file: String,
    /// An application, such as shop.web. Or a team, WITH ITS NAMESPACES AND ALL THAT IS IN THEM.
    #[arg(required_unless_present = "all", value_parser = removed)]
    pub(crate) name: Option<Removed>,
    /// Remove the installation, after `helm uninstall`. That revokes all tokens and leases, and destroys the CA.
    #[arg(long, conflicts_with = "name")]
    pub(crate) all: bool,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Removed {
    Application(Name, Name),
    Team(TeamName),
}

impl std::fmt::Display for ClientName {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::AppRole(name) => formatter.write_str(name),
            Self::Account(namespace, account) => write!(formatter, "{namespace}/{account}"),
        }
    }
}

impl Init {
    pub(crate) fn has_jwt_mount(&self) -> bool {
        !self.own.static_token && !self.own.own_login
    }
}

fn mount(text: &str) -> Result<Path, String> {
    text.strip_suffix('/').unwrap_or(text).parse()
}

fn application(text: &str) -> Result<(Name, Name), &'static str> {
    split_application(text).ok_or("it must be NAMESPACE.NAME, and each part has only a to z, 0 to 9 and '-'")
}

fn watched(text: &str) -> Result<String, String> {
    if text == "*" { Ok(text.to_owned()) } else { text.parse::<Name>().map(|name| name.to_string()) }
}

/// It goes into the file, and from there into the controller's configuration, where `$` starts a variable.
pub(crate) fn address(text: &str) -> Result<String, &'static str> {
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://")).unwrap_or_default();
    let is_plain =
        !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._~:/[]-".contains(&byte));

    is_plain
        .then(|| text.trim_end_matches('/').to_owned())
        .ok_or("it must be an https:// or http:// URL without a password")
}

/// Without TLS, an attacker could change the keys, and log in as each pod.
fn jwks_url(text: &str) -> Result<String, &'static str> {
    let port = text.strip_prefix("http://127.0.0.1:").and_then(|rest| rest.split('/').next());
    let is_safe = text.starts_with("https://") || port.is_some_and(|port| port.parse::<u16>().is_ok());

    is_safe.then(|| text.to_owned()).ok_or("it must be an https:// URL: the jwks_uri of the cluster's public issuer")
}

fn client(text: &str) -> Result<ClientName, String> {
    match text.split_once('/') {
        Some((namespace, account)) => Ok(ClientName::Account(namespace.parse()?, account.parse()?)),
        None => Ok(ClientName::AppRole(text.parse::<Path>()?.to_lowercase())),
    }
}

fn removed(text: &str) -> Result<Removed, String> {
    match text.split_once('.') {
        Some((namespace, name)) => Ok(Removed::Application(namespace.parse()?, name.parse()?)),
        None => text.parse().map(Removed::Team),
    }
}
