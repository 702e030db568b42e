//! The text of the admission policies for the label, from the files of the chart.
//!
//! A mutating policy is [`MUTATING_START`], one login, and [`MUTATING_END`].

pub const MUTATING_START: &str = include_str!("../../../charts/kubernetes-vault/injection/mutating.yaml");

pub const APPROLE_LOGIN: &str = include_str!("../../../charts/kubernetes-vault/injection/mutating/0-login.yaml");

pub const ROLE_LOGIN: &str = include_str!("../../../charts/kubernetes-vault/policies/service-account-login.yaml");

/// The match conditions of the policies with [`ROLE_LOGIN`].
pub const ROLE_MATCH: &str = include_str!("../../../charts/kubernetes-vault/policies/service-account-match.yaml");

pub const MUTATING_END: &str = concat!(
    include_str!("../../../charts/kubernetes-vault/injection/mutating/1-environment.yaml"),
    include_str!("../../../charts/kubernetes-vault/injection/mutating/2-objects.yaml"),
    include_str!("../../../charts/kubernetes-vault/injection/mutating/3-additions.yaml"),
    include_str!("../../../charts/kubernetes-vault/injection/mutating/4-errors.yaml"),
);

pub const VALIDATING: &str = include_str!("../../../charts/kubernetes-vault/injection/validating.yaml");

pub const WORKLOADS: &str = include_str!("../../../charts/kubernetes-vault/injection/workloads.yaml");

pub const HELM_OBJECTS: &str = include_str!("../../../charts/kubernetes-vault/injection/helm-objects.yaml");
