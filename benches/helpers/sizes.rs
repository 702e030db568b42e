//! The amounts of a run, and which sections it has.

use std::time::Duration;

use anyhow::{Result, bail};

pub(crate) struct Sizes {
    pub(crate) deliveries: u16,
    pub(crate) burst: u16,
    pub(crate) running: u32,
    pub(crate) pending: u16,
    /// That one secret restarts.
    pub(crate) workloads: u16,
    pub(crate) init_starts: u16,
    /// Fail-overs of each kind.
    pub(crate) fail_overs: u16,
    /// How long the idle controller is observed at least.
    pub(crate) idle: Duration,
    /// Also a million deliveries through the ledger, which takes some minutes.
    pub(crate) million: bool,
    pub(crate) only: Option<Section>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Section {
    Burst,
    /// With one replica and with three. It has no option.
    Deliveries,
    Label,
    LastRelease,
    Lease,
    Ledger,
    Life,
    Lint,
    Verdicts,
    Logins,
    Memory,
    Operators,
    Replicas,
    Reports,
    Restarts,
    Secrets,
    Setup,
    SlowApi,
    Trust,
    VaultNodes,
    Watcher,
}

const TEN_MINUTES: Duration = Duration::from_secs(600);

impl Sizes {
    pub(crate) fn from_arguments() -> Result<Self> {
        let mut sizes = Self {
            deliveries: 200,
            burst: 2_000,
            running: 20_000,
            pending: 5_000,
            workloads: 500,
            init_starts: 30,
            fail_overs: 20,
            idle: Duration::from_secs(120),
            only: None,
            million: false,
        };

        for argument in std::env::args().skip(1) {
            match argument.as_str() {
                // Cargo passes this to every benchmark.
                "--bench" => {}
                "--full" => {
                    sizes.idle = TEN_MINUTES;
                    sizes.million = true;
                }
                "--ledger" => sizes.only = Some(Section::Ledger),
                "--million" => sizes.million = true,
                "--burst" => sizes.only = Some(Section::Burst),
                "--replicas" => sizes.only = Some(Section::Replicas),
                "--life" => sizes.only = Some(Section::Life),
                "--lint" => sizes.only = Some(Section::Lint),
                "--verdicts" => sizes.only = Some(Section::Verdicts),
                "--memory" => sizes.only = Some(Section::Memory),
                "--operators" => sizes.only = Some(Section::Operators),
                "--trust" => sizes.only = Some(Section::Trust),
                "--lease" => sizes.only = Some(Section::Lease),
                "--secrets" => sizes.only = Some(Section::Secrets),
                "--label" => sizes.only = Some(Section::Label),
                "--logins" => sizes.only = Some(Section::Logins),
                "--reports" => sizes.only = Some(Section::Reports),
                "--restarts" => sizes.only = Some(Section::Restarts),
                "--last-release" => sizes.only = Some(Section::LastRelease),
                "--setup" => sizes.only = Some(Section::Setup),
                "--slow-api" => sizes.only = Some(Section::SlowApi),
                "--vault-nodes" => sizes.only = Some(Section::VaultNodes),
                "--watcher" => sizes.only = Some(Section::Watcher),
                "--small" => {
                    sizes.deliveries /= 10;
                    sizes.burst /= 10;
                    sizes.running /= 10;
                    sizes.pending /= 10;
                    sizes.workloads /= 10;
                    sizes.init_starts /= 3;
                    sizes.fail_overs /= 4;
                    sizes.idle = Duration::from_secs(10);
                }
                other => bail!(
                    "unknown argument {other}; known are --full, --small, --burst, --ledger, --million, --replicas, \
                     --lease, --life, --memory, --trust, --secrets, --label, --lint, --logins, --reports, --slow-api, \
                     --restarts, --last-release, --vault-nodes, --verdicts, --watcher and --operators"
                ),
            }
        }

        Ok(sizes)
    }
}
