//! The warnings in the termination message of an init container that has succeeded. The controller makes Events of them.
//!
//! The init container refuses what means a wrong value or a leak. A pod lives for months, so its message may have any.

/// What is wrong at a place in a pod, a Secret or a ConfigMap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Warning {
    /// `${vault:PATH}` lacks `#KEY`, and stays text.
    NoKey,
    /// A value has a special character, and its reference in a file has no `encode`.
    NotEncoded,
    /// A value is a ciphertext of the transit engine, and stays text.
    Ciphertext,
    /// In most images, the directory of the secrets hides another mount of a container.
    PathConflict,
    /// The containers have restarted in place without an edit of an object.
    EditNotApplied,
    /// A container may write its own file `token`, so the pod lacks ours.
    NoTokenFile,
    /// A key has the JSON value `null`, and the application gets that word.
    NullValue,
    /// `encode=json` has escaped a character inside the single quotes of YAML, which keep the escape.
    KeptEscape,
    /// A private key and a certificate come from two requests. The place says how their references differ.
    KeyMismatch,
    /// Argo Workflows has copied a step with a reference into a variable, which it writes to the node's disk.
    InArgoTemplate,
    /// A stored certificate has expired.
    CertificateExpired,
    /// A reference inside a text lacks `${...}`, and stays text.
    NoBraces,
    /// A line of `vault-secret-env` seems to contain the next one.
    JoinedLines,
}

impl Warning {
    /// All warnings of this version.
    pub const ALL: &[Self] = &[
        Self::NoKey,
        Self::NotEncoded,
        Self::Ciphertext,
        Self::PathConflict,
        Self::EditNotApplied,
        Self::NoTokenFile,
        Self::NullValue,
        Self::KeptEscape,
        Self::KeyMismatch,
        Self::InArgoTemplate,
        Self::CertificateExpired,
        Self::NoBraces,
        Self::JoinedLines,
    ];

    /// Part of the protocol: never changes.
    const fn prefix(self) -> &'static str {
        match self {
            Self::NoKey => "no-key=",
            Self::NotEncoded => "not-encoded=",
            Self::Ciphertext => "ciphertext=",
            Self::PathConflict => "path-conflict=",
            Self::EditNotApplied => "edit-not-applied=",
            Self::NoTokenFile => "no-token-file=",
            Self::NullValue => "null-value=",
            Self::KeptEscape => "kept-escape=",
            Self::KeyMismatch => "key-mismatch=",
            Self::InArgoTemplate => "in-argo-template=",
            Self::CertificateExpired => "certificate-expired=",
            Self::NoBraces => "no-braces=",
            Self::JoinedLines => "joined-lines=",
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
            Self::NoKey => format!(
                "The reference in {place} has no key, so the application gets it as text. Write ${{vault:PATH#KEY}}, \
                 and restart the pod."
            ),
            Self::NotEncoded => format!(
                "The value in {place} has a character such as #, $ or a space, so the application may read only a part \
                 of it. After the key, add encode=json (also for YAML), shell, mysql, xml, properties, url or none, and \
                 restart the pod."
            ),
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
            Self::NullValue => format!(
                "The value of {place} is null in Vault, so the application gets the text null. Write a value, or remove \
                 the reference. If that text is meant, store it as a string."
            ),
            Self::KeptEscape => format!(
                "The value in {place} has a character that encode=json escapes, and YAML keeps that escape in single \
                 quotes. So the application reads a changed value. Put the reference in double quotes, or choose a value \
                 without quotes, backslashes and line breaks."
            ),
            Self::KeyMismatch => format!(
                "The private key does not fit the certificate, because the references to {place}, and each issues its \
                 own. Make both the same, or use one line with format=tls."
            ),
            Self::InArgoTemplate => format!(
                "A secret is in {place}, which Argo Workflows writes to the node's disk. Add the annotation \
                 pod.boostport.com/vault-literal-env: \"true\", and name the secret in vault-secret-env."
            ),
            Self::CertificateExpired => format!(
                "The certificate in {place} has expired, so a peer that verifies it refuses the connection. Write a \
                 new one to Vault, or let the PKI engine issue it."
            ),
            Self::NoBraces => format!(
                "The reference in {place} is only a part of the value, so the application gets it as text. Write \
                 ${{vault:PATH#KEY}}, without a space after the brace. If that text is meant, add the annotation \
                 pod.boostport.com/vault-unresolved-references: ignore."
            ),
            Self::JoinedLines => format!(
                "The line of vault-secret-env for {place} seems to contain the next line, whose variable is then not \
                 set. In YAML, start the annotation with | in place of >. If the line is right, add the annotation \
                 pod.boostport.com/vault-unresolved-references: ignore."
            ),
        }
    }

    /// The place of this warning, if the message has it.
    #[must_use]
    pub fn place_in(self, message: &str) -> Option<&str> {
        message.lines().find_map(|line| line.strip_prefix(self.prefix()))
    }
}
