//! The pod of `explain`, in the forms that kubectl accepts, or as `NAMESPACE/NAME`.

use domain::pod_name::{InvalidPodName, PodName};

const KINDS: [&str; 3] = ["pod", "pods", "po"];

#[derive(clap::Args, Clone, PartialEq, Eq, Debug)]
pub struct PodArgument {
    /// `pod`, or `pod/NAME`.
    kind: String,
    /// The pod. Its namespace can also be given with --namespace.
    #[arg(value_name = "[NAMESPACE/]NAME")]
    name: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PodArgumentError {
    #[error("specify one pod: explain pod NAMESPACE/NAME, or explain pod NAME -n NAMESPACE")]
    Usage,
    #[error("NAMESPACE/NAME and --namespace name different namespaces")]
    TwoNamespaces,
    #[error(transparent)]
    Name(#[from] InvalidPodName),
}

impl PodArgument {
    /// There is no default namespace: in the controller's pod, kubectl's context is unknown.
    pub fn resolve(&self, namespace: Option<&str>) -> Result<PodName, PodArgumentError> {
        let (kind, name) = match (self.kind.split_once('/'), &self.name) {
            (Some(both), None) => both,
            (None, Some(name)) => (self.kind.as_str(), name.as_str()),
            _ => return Err(PodArgumentError::Usage),
        };
        if !KINDS.iter().any(|known| known.eq_ignore_ascii_case(kind)) {
            return Err(PodArgumentError::Usage);
        }

        match (name.split_once('/'), namespace) {
            (None, None) => Err(PodArgumentError::Usage),
            (None, Some(namespace)) => Ok(format!("{namespace}/{name}").parse()?),
            (Some((own, _)), Some(namespace)) if own != namespace => Err(PodArgumentError::TwoNamespaces),
            (Some(_), _) => Ok(name.parse()?),
        }
    }
}
