//! The commands that ask the controller in the same container. The client only says how to run them there.

use diagnostics::remedies::kubectl_exec;
use domain::ids::NodeId;
use manifests::one_of;
use util::print::View;

use super::{Output, PodArgument};

#[derive(clap::Subcommand, Clone, PartialEq, Eq, Debug)]
pub enum InPod {
    /// In the controller's pod: show the state of this replica and its Raft group.
    Status {
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// In the controller's pod: explain why a pod waits.
    ///
    /// Exits with 0 if the pod has its token and secrets, or will get them.
    Explain {
        #[command(flatten)]
        pod: PodArgument,
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// In the controller's pod: recover a Raft group that has permanently lost most of its voters.
    ///
    /// Without --yes, this is a dry run. Asks each listed peer first, and refuses if a quorum may still answer. Run it on
    /// one surviving replica.
    Recover {
        /// Recover the Raft group.
        #[arg(long)]
        yes: bool,
        /// The id of a voter that is permanently lost. Can be repeated. Only needed if this command asks for it.
        #[arg(long, value_name = "VOTER", value_parser = voter)]
        lost: Vec<NodeId>,
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// In the controller's pod: print the ConfigMap with the controller's CA certificates.
    ///
    /// Only needed if the controller may not write it.
    Ca,
}

impl InPod {
    pub fn view(&self) -> View {
        match self {
            Self::Status { output } | Self::Explain { output, .. } | Self::Recover { output, .. } => output.view(),
            Self::Ca => Output::Text.view(),
        }
    }

    /// The error for a workstation. `namespace` is that of `--namespace`.
    pub fn not_in_pod(&self, namespace: Option<&str>) -> String {
        let command = match self {
            Self::Status { .. } => kubectl_exec(namespace, "status"),
            Self::Recover { .. } => kubectl_exec(namespace, "recover"),
            Self::Ca => kubectl_exec(namespace, "ca"),
            Self::Explain { pod, .. } => match pod.resolve(namespace) {
                Ok(pod) => kubectl_exec(None, &format!("explain pod {pod}")),
                Err(error) => return error.to_string(),
            },
        };

        format!("this command asks the controller in the same container, so run it in the controller's pod: {command}")
    }
}

/// Parses the id of a voter, as `recover` prints it.
fn voter(text: &str) -> Result<NodeId, &'static str> {
    let id = u64::from_str_radix(text, 16).ok().filter(|_| text.len() == 16);
    id.map(NodeId).ok_or("a voter's id has 16 hexadecimal digits; `recover` prints it")
}
