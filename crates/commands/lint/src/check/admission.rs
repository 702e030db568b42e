//! Sends each labelled pod template through the admission policies, and their result to the init container's code.

use std::collections::HashMap;

use super::init_container::{self, Parts};
use crate::error::TEMPLATES_MAX;
use crate::finding::Findings;
use crate::message;
use crate::object::Object;
use crate::pod::Pod;
use crate::policy::{self, Request, Verdict};

pub(super) struct Labelled<'a> {
    pub(super) object: &'a Object<'a>,
    pub(super) pod: Pod<'a>,
    pub(super) parts: Parts,
    pub(super) has_reference: bool,
}

pub(super) fn check(objects: &[Object<'_>], pods: &[Labelled<'_>], findings: &mut Findings) {
    if pods.is_empty() {
        return;
    }

    let accounts = objects.iter().filter(|object| (object.group, object.kind) == ("", "ServiceAccount"));
    let accounts: HashMap<_, _> = accounts.map(|account| ((account.namespace, account.name), account.node)).collect();
    let mut numbers: HashMap<Request, usize> = HashMap::new();
    let mut number_of_pod = Vec::new();
    for (index, Labelled { object, pod, .. }) in pods.iter().enumerate() {
        if let Some(words) = policy::unquoted_option(pod) {
            findings.add(pod.location(object), message::invalid_pod(&words));
        }

        let request = Request::new(object, pod, accounts.get(&(object.namespace, pod.service_account())).copied());
        let count = numbers.len();
        if count == TEMPLATES_MAX && !numbers.contains_key(&request) {
            let has_reference = pods[index..].iter().any(|one| one.has_reference);
            findings.add(pod.location(object), message::too_many_templates(has_reference));
            break;
        }

        number_of_pod.push(*numbers.entry(request).or_insert(count));
    }

    let mut requests: Vec<&Request> = numbers.keys().collect();
    requests.sort_by_cached_key(|request| numbers[request]);

    let verdicts = policy::review(&requests);
    for (Labelled { object, pod, parts, has_reference }, number) in pods.iter().zip(number_of_pod) {
        let message = match &verdicts[number] {
            Ok(Verdict::Admitted { secret_env, path_conflict }) => {
                let files = pod.option("secret-files").unwrap_or_default();
                // The check of an injected pod has done this with its own variables.
                let refusal = pod.init_container.is_none().then(|| init_container::refusal(files, secret_env, parts));

                let Some(message) = refusal.flatten().or(path_conflict.as_deref().map(message::path_conflict)) else {
                    continue;
                };
                message
            }
            Ok(Verdict::Refused(words)) => pod.unless_completed(object, message::refused(words)),
            Ok(Verdict::Invalid(words)) => pod.unless_completed(object, message::invalid_pod(words)),
            Ok(Verdict::RefusedWithToken(words)) => message::refused_with_token(words),
            Err(failure) => message::unchecked_pod(*failure, *has_reference),
        };
        findings.add(pod.location(object), message);
    }
}
