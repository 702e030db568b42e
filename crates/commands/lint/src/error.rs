//! Why the input cannot be checked. No message contains a value.

use std::time::Duration;

/// Ten times the largest release that we know: kube-prometheus-stack with its CRDs has 5 MiB.
pub(crate) const INPUT_BYTES_MAX: usize = 64 << 20;

/// Keys, values, lists and mappings, of about 100 bytes each. Real manifests have one for every 20 bytes or more.
pub(crate) const NODES_MAX: usize = 8_000_000;

/// The schemas in CRDs reach 40 levels. The limit also protects the stack.
pub(crate) const DEPTH_MAX: usize = 128;

/// Pairs of a container and a key that it may read. Each costs about a microsecond.
pub(crate) const USES_MAX: usize = 5_000_000;

/// Each row of `--references` needs about 3 KiB while it is printed as JSON.
pub(crate) const ROWS_MAX: usize = 100_000;

/// Comparisons of a reference with a bcrypt hash of the usual cost 10, which take 60 ms each.
pub(crate) const BCRYPT_CHECKS_MAX: u64 = 500;

/// The admission policies take a few milliseconds for each different template. Large charts have about 50.
pub(crate) const TEMPLATES_MAX: usize = 500;

/// All pods share this time for the admission policies. Only many huge pods need it.
pub(crate) const TIME_MAX: Duration = Duration::from_secs(60);

/// Why a pod has no verdict of the admission policies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Evaluator,
    TooLarge,
    OutOfTime,
}

impl Failure {
    pub(crate) fn evaluator<E>(_: E) -> Self {
        Self::Evaluator
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum InputError {
    #[error("{file}, line {line}: {problem}")]
    At { file: String, line: usize, problem: Problem },
    #[error("cannot read {file}: {cause}")]
    Read { file: String, cause: std::io::Error },
    #[error("{0} is not UTF-8 text: save it as UTF-8")]
    NotText(String),
    #[error("there is no input: name a file, or pipe the output of `helm template` into this command")]
    NoInput,
    #[error(
        "the input has no objects, so there is nothing to patch: check whether the command that writes it has failed"
    )]
    NothingToPatch,
    #[error("the workloads have more than {ROWS_MAX} references: list one namespace at a time")]
    TooManyRows,
    #[error("the input has more than {} MiB: check one release at a time", INPUT_BYTES_MAX >> 20)]
    TooLarge,
    #[error(
        "the first containers read {0} keys of Secrets and ConfigMaps, and the limit is {USES_MAX}: check one release at a time"
    )]
    TooManyUses(usize),
    #[error(
        "the bcrypt hashes in {0} and earlier objects need more than {BCRYPT_CHECKS_MAX} comparisons with references: \
         check one release at a time, or give that object the annotation \
         pod.boostport.com/vault-unresolved-references: ignore"
    )]
    TooManyHashes(String),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Problem {
    /// The parser's messages are fixed phrases.
    #[error("this is not valid YAML or JSON: {0}")]
    Syntax(String),
    #[error("lists and mappings are nested more than {DEPTH_MAX} levels deep: remove the extra levels")]
    Depth,
    #[error(
        "the input has more than {NODES_MAX} keys and values, or more than {} MiB in them, where each alias counts as \
         what it repeats: check one release at a time",
        INPUT_BYTES_MAX >> 20
    )]
    Size,
    #[error("a key is a list or a mapping: if this is a template, render it first")]
    Key,
    #[error("an alias is inside its own anchor: remove it")]
    Alias,
    #[error("this is not a Kubernetes object, because it has no `kind`: give a chart's values with --values")]
    NoObject,
}
