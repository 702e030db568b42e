//! `kubernetes-vault check`: turns the responses of Kubernetes and Vault into findings.

pub mod findings;
pub mod kubelets;
pub mod label;
pub mod permissions;
pub mod requested_roles;
pub mod unbound_pods;
pub mod vault;
