//! Sends each labelled pod template through the admission policies.

use std::collections::HashMap;

use crate::error::TEMPLATES_MAX;
use crate::finding::Findings;
use crate::message;
use crate::object::Object;
use crate::pod::Pod;
use crate::policy::{self, Request, Verdict};

pub(super) fn check(objects: &[Object<'_>], pods: &[(&Object<'_>, Pod<'_>)], findings: &mut Findings) {
    if pods.is_empty() {
        return;
    }

    let accounts = objects.iter().filter(|object| (object.group, object.kind) == ("", "ServiceAccount"));
    let accounts: HashMap<_, _> = accounts.map(|account| ((account.namespace, account.name), account.node)).collect();
    let mut numbers: HashMap<Request, usize> = HashMap::new();
    let mut number_of_pod = Vec::new();
    for (object, pod) in pods {
        if let Some(words) = policy::unquoted_option(pod) {
            findings.add(pod.location(object), message::invalid_pod(&words));
        }

        let request = Request::new(object, pod, accounts.get(&(object.namespace, pod.service_account())).copied());
        let count = numbers.len();
        if count == TEMPLATES_MAX && !numbers.contains_key(&request) {
            findings.add(pod.location(object), message::too_many_templates());
            break;
        }

        number_of_pod.push(*numbers.entry(request).or_insert(count));
    }

    let mut requests: Vec<&Request> = numbers.keys().collect();
    requests.sort_by_cached_key(|request| numbers[request]);

    let verdicts = policy::review(&requests);
    for ((object, pod), number) in pods.iter().zip(number_of_pod) {
        let message = match &verdicts[number] {
            Ok(Verdict::Admitted) => continue,
            Ok(Verdict::PathConflict(container)) => message::path_conflict(container),
            Ok(Verdict::Refused(words)) => pod.unless_completed(object, message::refused(words)),
            Ok(Verdict::Invalid(words)) => pod.unless_completed(object, message::invalid_pod(words)),
            Ok(Verdict::RefusedWithToken(words)) => message::refused_with_token(words),
            Err(failure) => message::unchecked_pod(*failure),
        };
        findings.add(pod.location(object), message);
    }
}
