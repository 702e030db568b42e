//! The examples and exit codes in the help of each command.

macro_rules! with_exit_codes {
    ($text:literal) => {
        concat!(
            $text,
            "

VAULT_ADDR, VAULT_TOKEN and the kubeconfig give only the connections.

Exit codes:
  0  all is as the file says, or the changes are made
  1  the command has refused, or a part is left to do
  2  the command line, the file or a setting is invalid
  3  the command could not tell
  4  something would change, and --yes is missing"
        )
    };
}

pub const INIT: &str = with_exit_codes!(
    "\
--context is required, because nothing can prove a new cluster.

Example:
  kubernetes-vault init production --context prod --store secret --yes"
);

pub const APPLY: &str = with_exit_codes!(
    "\
Examples:
  kubernetes-vault apply production.yaml
  kubernetes-vault apply production.yaml -n shop --yes"
);

pub const TRUST: &str = with_exit_codes!(
    "\
Examples:
  kubernetes-vault trust production.yaml --yes
  kubernetes-vault trust staging.yaml --rebuilt --context new --yes"
);

pub const LOCK_OUT: &str = with_exit_codes!(
    "\
It needs no cluster, apart from a service account of Kubernetes auth.

Examples:
  kubernetes-vault lock-out production.yaml shop.web --yes
  kubernetes-vault lock-out production.yaml shop/web --yes"
);

pub const LET_IN: &str = with_exit_codes!(
    "\
Example:
  kubernetes-vault let-in production.yaml shop.web --yes"
);

pub const REMOVE: &str = with_exit_codes!(
    "\
The secrets stay.

Examples:
  kubernetes-vault remove production.yaml shop.web --yes
  kubernetes-vault remove staging.yaml --all --yes"
);

pub const KEYS: &str = "\
Example:
  kubernetes-vault keys --context prod > cluster-keys.pem

Exit codes:
  0  the keys were printed
  2  the command line or the kubeconfig is invalid
  3  the cluster does not show its keys";
