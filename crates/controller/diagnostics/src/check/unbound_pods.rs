//! The pods that no binding matches, for `check --all-pods`: they would not start again once bindings are enforced.

use std::collections::BTreeMap;

use domain::binding::{Judgement, Rules};
use domain::ids::{PodRef, RoleName};
use domain::pod::{Pod, owner};

use super::findings::{Finding, Group, Level};
use super::requested_roles::named;

/// More findings do not fit on a screen. The JSON output lists all pods.
const MAX_FINDINGS: usize = 50;

/// Annotated pods, compared with the bindings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ComparedPods {
    count: usize,
    unbound: Vec<UnboundPod>,
}

/// A pod that no binding matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnboundPod {
    pub pod: PodRef,
    pub service_account: std::sync::Arc<str>,
    pub role: RoleName,
    /// The service account with its namespace, as in the Event.
    owner: String,
    /// What operators can change.
    remedy: String,
}

impl ComparedPods {
    /// Ignores a pod without a valid AppRole, because no binding can help it.
    pub fn compare(&mut self, pod: &Pod, rules: &Rules) {
        let role = pod.role_request.as_ref().and_then(|request| request.role.as_deref());
        let Some(role) = role.and_then(|role| RoleName::parse(role).ok()) else { return };
        self.count += 1;

        let remedy = match rules.judge(&pod.reference.namespace, &pod.service_account, &role) {
            Judgement::Open | Judgement::Allowed(_) => return,
            Judgement::Denied(None) => "add a binding, or correct the pods".to_owned(),
            Judgement::Denied(Some((binding, field))) => {
                let name = &binding.name;
                let file = &binding.file;
                format!("add a binding, or correct the pods: {name} ({file}) matches except for {}", field.label())
            }
        };

        let reference = pod.reference.clone();
        let service_account = pod.service_account.clone();
        self.unbound.push(UnboundPod { pod: reference, service_account, role, owner: owner(pod), remedy });
    }

    pub fn into_unbound(self) -> Vec<UnboundPod> {
        self.unbound
    }

    /// One finding for the pods of each service account and AppRole.
    pub fn findings(&self) -> Vec<Finding> {
        let text = format!("all annotated pods: {}, without a binding: {}", self.count, self.unbound.len());
        let mut findings = vec![Finding::ok(Group::AppRoles, text)];
        let mut groups: BTreeMap<(&str, &RoleName, &str), Vec<String>> = BTreeMap::new();
        for UnboundPod { pod, role, owner, remedy, .. } in &self.unbound {
            groups.entry((owner, role, remedy)).or_default().push(pod.to_string());
        }

        let left_out = groups.len().saturating_sub(MAX_FINDINGS);
        findings.extend(groups.into_iter().take(MAX_FINDINGS).map(|((owner, role, remedy), pods)| {
            let cause = format!("no binding allows {owner} to have the AppRole {role}: {}", named(&pods));
            Finding::new(Group::AppRoles, Level::Warning, cause).remedy(remedy)
        }));

        if left_out > 0 {
            let cause = format!("{left_out} more service accounts may not have their AppRole");
            let finding = Finding::new(Group::AppRoles, Level::Warning, cause);
            findings.push(finding.remedy("--output json lists all pods without a binding"));
        }

        findings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::binding::{Binding, Bindings, Pattern, RolePattern};
    use domain::pod::{Phase, Target};
    use domain::test_support::mk_pod;

    fn pod(namespace: &str, name: &str, role: Option<&str>) -> Pod {
        let mut pod = mk_pod(namespace, name, name, Target::Missing);
        pod.role_request.as_mut().unwrap().role = role.map(Into::into);
        Pod { service_account: "web".into(), phase: Phase::Running, ..pod }
    }

    fn rules() -> Rules {
        Rules::Tried(Bindings::new(vec![Binding {
            name: "shop".into(),
            file: "teams.yaml".into(),
            roles: vec![RolePattern::parse("shop").unwrap()],
            namespaces: vec![Pattern::new("shop")],
            ..Binding::default()
        }]))
    }

    #[test]
    fn unbound_pods_are_grouped() {
        let mut compared = ComparedPods::default();
        for (namespace, name, role) in [
            ("shop", "allowed", Some("shop")),
            ("billing", "a", Some("shop")),
            ("billing", "b", Some("shop")),
            ("shop", "other", Some("ledger")),
            ("shop", "invalid", Some("../x")),
            ("shop", "none", None),
        ] {
            compared.compare(&pod(namespace, name, role), &rules());
        }

        let shown: Vec<String> = compared
            .findings()
            .into_iter()
            .map(|finding| format!("{} -> {}", finding.cause, finding.remedy.unwrap_or_default()))
            .collect();
        assert_eq!(
            shown,
            [
                "all annotated pods: 4, without a binding: 3 -> ",
                "no binding allows the service account web in the namespace billing to have the AppRole shop: \
                 billing/a, billing/b -> add a binding, or correct the pods: shop (teams.yaml) matches except for the \
                 namespace",
                "no binding allows the service account web in the namespace shop to have the AppRole ledger: shop/other \
                 -> add a binding, or correct the pods",
            ]
        );
        assert_eq!(compared.into_unbound().len(), 3);
    }

    #[test]
    fn without_bindings_no_pod_is_unbound() {
        let mut compared = ComparedPods::default();
        compared.compare(&pod("shop", "web", Some("any")), &Rules::Open);
        assert_eq!(compared.findings(), [Finding::ok(Group::AppRoles, "all annotated pods: 1, without a binding: 0")]);
    }

    #[test]
    fn findings_are_limited_and_pods_are_not() {
        let mut compared = ComparedPods::default();
        for number in 0..MAX_FINDINGS + 7 {
            compared.compare(&pod(&format!("team-{number}"), "web", Some("shop")), &rules());
        }

        let findings = compared.findings();
        assert_eq!(findings.len(), MAX_FINDINGS + 2);
        assert!(findings.last().unwrap().cause.starts_with("7 more service accounts"));
        assert_eq!(compared.into_unbound().len(), MAX_FINDINGS + 7);
    }
}
