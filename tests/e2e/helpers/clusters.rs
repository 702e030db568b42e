//! The clusters that cases need. The first case that needs one starts it.

use std::sync::Arc;

use anyhow::Result;
use futures::future::LocalBoxFuture;
use support::installation::cluster::{Cluster, Place};
use support::releases;
use testbed::runner::{Access, Case, Pool, Runner};

use crate::kind;

/// On the shared testbed. Cases mostly wait: twice as many as cores. With many more, cases miss their time limits.
const CASES_AT_ONCE: usize = 4;
/// Real containers take CPU time to start.
const CASES_ON_KUBELETS: usize = 2;

pub(crate) type Function = fn(Arc<Cluster>) -> LocalBoxFuture<'static, Result<()>>;
pub(crate) type Named = Case<On, Function>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum On {
    /// Any cluster. These cases run in parallel.
    Any,
    /// A cluster whose nodes can be reached: a testbed or kind. These cases run in parallel.
    Node,
    /// A kind cluster, for what only a real kubelet shows.
    Kind,
    /// A kind cluster of three nodes.
    ThreeNodes,
    /// The same, with the image of the released version on its nodes.
    EarlierImage,
    /// A kind cluster whose pods have an IPv6 address before the IPv4 address.
    DualStack,
    /// A testbed, because the case looks into processes. These cases run in parallel.
    Testbed,
    /// A testbed with OpenBao, which has namespaces: `KV_OPENBAO` is set.
    OpenBao,
    /// A testbed, with the programs of the last release, which `scripts/released` builds.
    Released,
    /// A testbed whose servers the case may stop, with Vault over TLS. No other case uses it meanwhile.
    Breakable,
}

impl On {
    pub(crate) fn runs_at(self, place: Place) -> bool {
        let is_set = |variable| std::env::var_os(variable).is_some_and(|value| !value.is_empty());
        match self {
            Self::Any => true,
            Self::Node => place != Place::Attached,
            Self::Kind => place == Place::Kind,
            Self::ThreeNodes => place == Place::Kind && kind::shape() == "three-nodes",
            Self::EarlierImage => Self::ThreeNodes.runs_at(place) && kind::has_earlier_image(),
            Self::DualStack => place == Place::Kind && kind::shape() == "dual-stack",
            Self::OpenBao => place == Place::Testbed && is_set("KV_OPENBAO"),
            Self::Released => place == Place::Testbed && releases::last().controller().is_some(),
            Self::Testbed | Self::Breakable => place == Place::Testbed,
        }
    }
}

type Clusters = &'static Pool<Arc<Cluster>>;

pub(crate) struct Pools {
    place: Place,
    shared: Clusters,
    breakable: Clusters,
}

impl Pools {
    pub(crate) fn new(place: Place) -> Self {
        let testbed = |cases, tls| Pool::new(1, cases, move || async move { Cluster::start(tls).await.map(Arc::new) });
        let shared = if place == Place::Testbed {
            testbed(CASES_AT_ONCE, false)
        } else {
            Pool::new(1, CASES_ON_KUBELETS, move || async move { Cluster::attach(place).await.map(Arc::new) })
        };
        Self { place, shared, breakable: testbed(1, true) }
    }

    pub(crate) fn add(&self, runner: &mut Runner, name: &str, on: On, case: Function, access: Access) {
        if !on.runs_at(self.place) {
            let needs = match (self.place, on) {
                (Place::Testbed, On::Released) => releases::BUILD_COMMAND.to_owned(),
                (Place::Testbed, On::OpenBao) => "KV_OPENBAO=default".to_owned(),
                (Place::Testbed, _) => "kind: make e2e-kind".to_owned(),
                _ => format!("the cluster On::{on:?}"),
            };
            return runner.add_ignored(name, &needs);
        }

        let pool = if on == On::Breakable { self.breakable } else { self.shared };
        runner.add(name, pool, access, move |cluster| case(cluster.clone()));
    }
}
