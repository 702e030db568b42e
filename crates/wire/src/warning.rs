//! The warnings in the termination message of an init container that has succeeded. The controller makes Events of them.

/// What is wrong at a place in a pod, a Secret or a ConfigMap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Warning {
    /// A value is a ciphertext of the transit engine, and stays text.
    Ciphertext,
    /// In most images, the directory of the secrets hides another mount of a container.
    PathConflict,
    /// The containers have restarted in place without an edit of an object.
    EditNotApplied,
    /// A container may write its own file `token`, so the pod lacks ours.
    NoTokenFile,
    /// A stored certificate has expired.
    CertificateExpired,
}

impl Warning {
    /// All warnings of this version.
    pub const ALL: &[Self] =
        &[Self::Ciphertext, Self::PathConflict, Self::EditNotApplied, Self::NoTokenFile, Self::CertificateExpired];

    /// Part of the protocol: never changes.
    const fn prefix(self) -> &'static str {
        match self {
            Self::Ciphertext => "ciphertext=",
            Self::PathConflict => "path-conflict=",
            Self::EditNotApplied => "edit-not-applied=",
            Self::NoTokenFile => "no-token-file=",
            Self::CertificateExpired => "certificate-expired=",
        }
    }

    /// A line of the message. `place`: the object, the key and the line.
    #[must_use]
    pub fn line(self, place: &str) -> String {
        format!("{}{place}", self.prefix())
    }

    /// The cause and the remedy, for the log and for the Event.
    #[must_use]
    pub fn text(self, place: &str) -> String {
        match self {
            Self::Ciphertext => format!(
                "The value in {place} is a ciphertext of the transit engine, and the application gets it as text. If the \
                 application decrypts it, write vault:: in place of vault:. Otherwise store the value in a KV secret."
            ),
            Self::PathConflict => format!(
                "vault-secrets-path is above another mount of {place}, if /var/run is a link to /run in its image. Such \
                 a container cannot start. Set automountServiceAccountToken: false if that mount is its token, or mount \
                 each file of the volume vault-secrets with subPath."
            ),
            Self::EditNotApplied => format!(
                "The containers have restarted, but an edit of {place} could not be resolved, so they do not have its \
                 values. Fix the cause in the init container's log, and delete the pod."
            ),
            Self::NoTokenFile => format!(
                "The pod does not get the file `token`, because {place} mounts vault-credentials without readOnly, and \
                 may write its own. To get the file, add the annotation pod.boostport.com/vault-credentials: token, or \
                 make each such mount readOnly."
            ),
            Self::CertificateExpired => format!(
                "The certificate in {place} has expired, so a peer that verifies it refuses the connection. Write a \
                 new one to Vault, or let the PKI engine issue it."
            ),
        }
    }

    /// The place of this warning, if the message has it.
    #[must_use]
    pub fn place_in(self, message: &str) -> Option<&str> {
        message.lines().find_map(|line| line.strip_prefix(self.prefix()))
    }
}
