//! The AppRoles that starting pods ask for, for `check`. Lists are cut short, as a cluster may have thousands of pods.

use std::collections::BTreeMap;

use domain::binding::Rules;
use domain::ids::RoleName;
use domain::pod::{Decision, Pod};

use super::findings::{Finding, Group, Level};

const MAX_NAMED: usize = 3;

const MAX_REFUSED: usize = 20;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestedRoles {
    /// The pods that ask for each role.
    pub roles: BTreeMap<RoleName, Vec<String>>,
    /// The same for `check --all-pods`, which includes pods that have started.
    pub running: BTreeMap<RoleName, Vec<String>>,
    /// The pods that cannot be served.
    pub refused: Vec<Finding>,
    /// A binding limits the TTL or the uses of `secret_id`s.
    pub limited: bool,
}

impl RequestedRoles {
    /// Ignores a pod that the bindings refuse: it has a finding of its own.
    pub fn add_running(&mut self, pod: &Pod, rules: &Rules) {
        let role = pod.role_request.as_ref().and_then(|request| RoleName::parse(request.role.as_deref()?).ok());
        if let Some(role) = role.filter(|role| !(rules.is_enforced() && rules.is_denied(pod, role))) {
            self.running.entry(role).or_default().push(pod.reference.to_string());
        }
    }
}

pub fn gather<'a>(pods: impl IntoIterator<Item = &'a Pod>, rules: &Rules) -> RequestedRoles {
    let mut requested_roles = RequestedRoles { limited: rules.limits_secret_ids(), ..RequestedRoles::default() };
    let mut left_out = 0;
    for pod in pods {
        let Some(role_request) = &pod.role_request else { continue };
        if let Decision::Refuse(refusal) = rules.decide(pod) {
            if requested_roles.refused.len() >= MAX_REFUSED {
                left_out += 1;
                continue;
            }

            requested_roles.refused.push(Finding {
                group: Group::AppRoles,
                level: Level::Warning,
                cause: format!("{} gets no token: {refusal}", pod.reference),
                remedy: Some("correct the pod or its template".to_owned()),
            });

            continue;
        }

        if let Some(role) = role_request.role.as_deref().and_then(|role| RoleName::parse(role).ok()) {
            requested_roles.roles.entry(role).or_default().push(pod.reference.to_string());
        }
    }

    if left_out > 0 {
        let text = format!("{left_out} more pods get no token because of their annotations");
        requested_roles.refused.push(Finding::new(Group::AppRoles, Level::Warning, text));
    }

    requested_roles
}

/// The first names of `pods`, and how many more there are.
pub fn named(pods: &[String]) -> String {
    let shown = pods[..pods.len().min(MAX_NAMED)].join(", ");
    match pods.len().saturating_sub(MAX_NAMED) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::pod::ContainerState;
    use domain::test_support::{init, mk_pod};

    fn pod(name: &str, role: Option<&str>) -> Pod {
        let mut pod = mk_pod("team-a", name, name, init(ContainerState::Waiting, None));
        pod.role_request.as_mut().unwrap().role = role.map(Into::into);
        pod
    }

    #[test]
    fn pods_are_grouped_by_role_and_invalid_ones_reported() {
        let mut stranger = pod("stranger", None);
        stranger.role_request = None;

        let pods = [pod("a", Some("web")), pod("b", Some("web")), pod("c", Some("../x")), pod("d", None), stranger];
        let requested_roles = gather(&pods, &Rules::Open);
        assert_eq!(requested_roles.roles.len(), 1);
        assert_eq!(requested_roles.roles[&RoleName::parse("web").unwrap()], ["team-a/a", "team-a/b"]);
        assert_eq!(requested_roles.refused.len(), 2);
        assert!(
            requested_roles.refused[0].cause.contains("team-a/c")
                && requested_roles.refused[1].cause.contains("is missing")
        );
    }

    #[test]
    fn lists_of_pods_are_cut_short() {
        let pods: Vec<Pod> = (0..1_000).map(|n| pod(&format!("p{n}"), Some("a/b"))).collect();
        let requested_roles = gather(&pods, &Rules::Open);
        assert_eq!(requested_roles.refused.len(), MAX_REFUSED + 1);
        assert!(requested_roles.refused.last().unwrap().cause.starts_with("980 more pods"));

        let names: Vec<String> = (0..5).map(|n| format!("p{n}")).collect();
        assert_eq!(named(&names), "p0, p1, p2 and 2 more");
        assert_eq!(named(&names[..1]), "p0");
    }
}
