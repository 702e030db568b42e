//! The profiles of `kubernetes-vault manifests`: installations, monitoring and a sample application.

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Profile {
    /// One replica, for a trial.
    QuickStart,
    /// Three replicas, which authenticate each other with a key derived from their shared token.
    Replicated,
    /// Three replicas, TLS everywhere, certificates from Vault's PKI, and the settings for a shared cluster.
    Production,
    /// Like production, with certificates from another CA, as files.
    ExternalCa,
    /// One replica that serves its own namespace and has no permissions elsewhere.
    OneNamespace,
    /// The quick start of the Go version, with today's API versions.
    GoVersion,
    Monitoring,
    SampleApp,
}

impl Profile {
    pub const ALL: [(&str, Self); 8] = [
        ("quick-start", Self::QuickStart),
        ("replicated", Self::Replicated),
        ("production", Self::Production),
        ("external-ca", Self::ExternalCa),
        ("one-namespace", Self::OneNamespace),
        ("reference", Self::GoVersion),
        ("monitoring", Self::Monitoring),
        ("sample-app", Self::SampleApp),
    ];

    pub fn name(self) -> &'static str {
        name_of(self, &Self::ALL)
    }

    pub(super) fn has_one_replica(self) -> bool {
        matches!(self, Self::QuickStart | Self::OneNamespace)
    }

    pub(super) fn has_tls(self) -> bool {
        matches!(self, Self::Production | Self::ExternalCa)
    }

    pub(super) fn has_controller(self) -> bool {
        !matches!(self, Self::Monitoring | Self::SampleApp)
    }

    /// Whether it uses the base that most installations share. The Go version's quick start has its own objects.
    pub(super) fn has_base(self) -> bool {
        self.has_controller() && self != Self::GoVersion
    }
}

/// What the init container writes for the sample application.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Mode {
    #[default]
    Token,
    /// A `secret_id`: the application logs in.
    SecretId,
    /// A wrapping token: the application unwraps it, and logs in.
    WrappedSecretId,
}

impl Mode {
    pub const ALL: [(&str, Self); 3] =
        [("token", Self::Token), ("secret-id", Self::SecretId), ("wrapped-secret-id", Self::WrappedSecretId)];

    pub(super) fn name(self) -> &'static str {
        name_of(self, &Self::ALL)
    }
}

pub(super) fn name_of<T: Copy + PartialEq>(value: T, all: &[(&'static str, T)]) -> &'static str {
    all.iter().find(|(_, known)| *known == value).map_or("", |(name, _)| *name)
}
