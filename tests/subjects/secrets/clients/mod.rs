//! How the commands find the cluster and Vault. A row of a table is a script that changes a user's working settings.

mod changes;
mod home;
mod markers;
mod proxy;
mod settings;

testbed::cases! {
    #[slow] ApiServer: client_settings_work_as_in_kubectl_and_vault = settings::compare,
    #[slow] ApiServer: client_settings_follow_the_terminal_and_the_pod = changes::followed,
    #[gate] ApiServer: client_settings_show_no_credential = markers::search,
}
