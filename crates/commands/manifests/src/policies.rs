//! Which admission policies are installed.

/// The API version of the mutating policy.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ApiVersion {
    #[default]
    V1,
    /// Kubernetes 1.34 and 1.35, with a feature gate.
    V1Beta1,
}

impl ApiVersion {
    pub const ALL: [(&str, Self); 2] = [("v1", Self::V1), ("v1beta1", Self::V1Beta1)];
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Policies {
    None,
    Validating,
    Both(ApiVersion),
}

impl Policies {
    /// The `apiVersion` of the mutating policy, if there is one.
    pub(super) fn api_version(self) -> Option<&'static str> {
        match self {
            Self::Both(ApiVersion::V1) => Some("admissionregistration.k8s.io/v1"),
            Self::Both(ApiVersion::V1Beta1) => Some("admissionregistration.k8s.io/v1beta1"),
            Self::None | Self::Validating => None,
        }
    }
}
