//! Which objects each case has.

use super::case::Case;
use super::document::Document;
use super::settings::Settings;
use super::{access, availability, bindings, configuration, controller, go_version, monitoring, network, sample};

/// All objects of a case, in the order in which they can be applied.
pub(super) fn all(settings: &Settings) -> Vec<Document> {
    let mut documents = own(settings);
    if settings.case.has_base() {
        // After the namespace, if there is one.
        let at = usize::from(documents.first().is_some_and(|first| first.value["kind"] == "Namespace"));
        documents.splice(at..at, base(&settings.namespace));
    }
    if settings.case == Case::Monitoring {
        documents =
            vec![monitoring::service_monitor(settings), monitoring::rules(settings), monitoring::dashboard(settings)];
    }
    documents
}

/// The objects that most cases share.
pub(super) fn base(namespace: &str) -> Vec<Document> {
    let mut documents = Vec::from(access::base(namespace));
    documents.push(network::service(namespace));
    documents
}

/// The objects of this case only.
pub(super) fn own(settings: &Settings) -> Vec<Document> {
    match settings.case {
        Case::GoVersion => return go_version::documents(settings),
        Case::SampleApp => return sample::documents(settings),
        // Kustomize generates one of its objects from a file.
        Case::Monitoring => return Vec::new(),
        _ => {}
    }
    let mut documents = Vec::from_iter(availability::namespace(settings));
    documents.extend(access::pods(settings));
    if settings.token_review {
        documents.extend(access::token_review(settings));
    }
    documents.push(configuration::config_map(settings));
    documents.extend(bindings::config_map(settings));
    if settings.case.is_secured() {
        documents.extend([availability::priority_class(), network::policy(settings)]);
    }
    if !settings.case.has_one_replica() {
        documents.push(availability::disruption_budget(settings));
    }
    documents.push(controller::workload(settings));
    documents
}
