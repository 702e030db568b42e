//! The commands and the Terraform modules that set up Vault.

mod adoption;
mod applications;
mod chart;
pub(crate) mod gitops;
mod helpers;
mod interruptions;
mod keys;
mod lock_out;
mod objects;
mod proxy;
mod recording;
mod static_token;
mod teams;
pub(crate) mod terraform;
mod tokens;
mod vanishing;
mod wrong_shell;

testbed::cases! {
    #[slow] ApiServer: setup_does_what_its_file_says_or_nothing = wrong_shell::each_command,
    #[slow] ApiServer: setup_gives_no_cluster_the_installation_of_another = wrong_shell::first_runs,
    #[slow] ApiServer: setup_finishes_each_interrupted_run = interruptions::are_finished,
    #[slow] ApiServer: setup_goes_on_if_an_object_vanishes = vanishing::stops_no_other_work,
    #[gate] ApiServer: setup_gives_an_application_only_its_paths = applications::get_their_paths,
    #[slow] ApiServer: setup_leaves_what_others_own = applications::leave_what_others_own,
    #[gate] ApiServer: setup_locks_out_and_revives_no_token = lock_out::revives_no_token,
    #[slow] ApiServer: setup_locks_out_each_kind_of_login = lock_out::each_login,
    #[slow] ApiServer: setup_gives_a_team_nothing_of_others = teams::get_nothing_of_others,
    #[slow] ApiServer: setup_follows_the_keys_of_its_cluster = keys::are_followed,
    #[slow] ApiServer: setup_works_with_narrow_and_wide_tokens = tokens::narrow_and_wide,
    #[slow] OpenBao: setup_works_in_a_namespace_of_openbao = tokens::in_a_namespace,
    #[slow] ApiServer: setup_with_a_static_token_keeps_what_exists = static_token::keeps_what_exists,
    #[slow] ApiServer: setup_adopts_the_recorded_installation = adoption::recorded,
    #[slow] ApiServer: setup_adopts_an_installation_that_was_edited = adoption::keeps_what_was_edited,
    #[slow] ApiServer: setup_file_of_another_cluster_fails_in_the_chart = chart::refuses_another_file,
    NoServer: setup_file_gives_the_chart_its_logins_and_bindings = chart::derives,
}
