//! All keys of the configuration file, with type, default and meaning. Unknown keys are detected with this list, and
//! docs/configuration.md is generated from it.
//!
//! The modules of the sections read the values; tests check that both agree.

#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// The full name, `vault.addr`.
    pub name: &'static str,
    pub kind: Kind,
    /// The value if the key is not set.
    pub default: Fallback,
    pub example: &'static str,
    /// Markdown, one line.
    pub meaning: &'static str,
    pub change: Change,
    /// Whether the Go version has this key.
    pub in_go_version: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Text,
    /// A list, or one text with commas.
    Texts,
    Path,
    Flag,
    Number,
    /// A Go duration: `300ms`, `1m30s`.
    Duration,
    /// `:PORT`, `IPv4:PORT` or `[IPv6]:PORT`.
    Listen,
    Choice,
}

/// The value if a key is not set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fallback {
    Required,
    Unset,
    Value(&'static str),
    Words(&'static str),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// A restart is necessary.
    Restart,
    /// The path is read at startup; the file is read again when it changes.
    File,
    /// The name is read at startup; the controller fetches what it names from Vault again.
    Renewed,
}

/// In the order of docs/configuration.md.
pub const KEYS: &[Key] = &[
    key("raftDir", Kind::Path, Fallback::Value("/var/lib/kubernetes-vault/"), "/var/lib/kubernetes-vault/")
        .in_go_version(
            "the directory for the ledger of deliveries and the socket of `status`. Each replica needs its own",
        ),
    key("acceptRisks", Kind::Texts, Fallback::Unset, "[any-pod-gets-any-approle]").new_key(
        "keeps [the Go version's behaviour](from-the-go-version.md#check-first): `any-pod-gets-any-approle` or \
         `any-server-gets-the-token`. The environment variable `ACCEPT_RISKS` takes the same, with commas",
    ),
    key("vault.addr", Kind::Text, Fallback::Required, "https://vault.example:8200")
        .in_go_version("Vault's URL. Pods get it exactly as written, so they must be able to reach it"),
    key("vault.token", Kind::Text, ONE_LOGIN, "$VAULT_TOKEN").in_go_version(
        "a renewable, periodic token from a token role. Prefer an environment variable to a value in the file",
    ),
    key("vault.tokenFile", Kind::Path, ONE_LOGIN, "/etc/kubernetes-vault/token")
        .new_key("a file with a token that another program renews")
        .reloaded(),
    key("vault.kubernetesAuth.role", Kind::Text, ONE_LOGIN, "kubernetes-vault")
        .new_key("logs in with the controller's service account, as this role"),
    key("vault.kubernetesAuth.mount", Kind::Text, Fallback::Value("kubernetes"), "clusters/blue")
        .new_key("where Vault's Kubernetes auth is mounted, without `auth/`"),
    key(
        "vault.kubernetesAuth.tokenPath",
        Kind::Path,
        Fallback::Words("`/var/run/secrets/kubernetes.io/serviceaccount/token`"),
        "/var/run/secrets/vault/token",
    )
    .new_key("the service account's token, read at each login. Prefer a projected token with Vault's audience")
    .reloaded(),
    key("vault.skipTokenRoleNameValidation", Kind::Flag, Fallback::Value("false"), "true")
        .in_go_version("accepts a `vault.token` that does not come from a token role"),
    key("vault.namespace", Kind::Text, Fallback::Unset, "team-a")
        .new_key("the Vault namespace of AppRole, of PKI mounts and of the login"),
    key("vault.approleMount", Kind::Text, Fallback::Value("approle"), "team/approle")
        .new_key("where AppRole is mounted, without `auth/`"),
    key("vault.wrappingTTL", Kind::Duration, Fallback::Value("60s"), "2m").in_go_version(
        "how long an init container has to unwrap its `secret_id`. Must not exceed `max_wrapping_ttl` in the \
         controller's policy (5 minutes in `deploy/vault`). A plain number is seconds; Vault gets it as written",
    ),
    key("vault.podMetadata", Kind::Flag, Fallback::Value("false"), "true").new_key(
        "adds the pod's name, UID, node and attempt to the metadata of each `secret_id`, which always has its \
         namespace and service account. Vault's audit log then names the pod, but Vault handles fewer logins per \
         second",
    ),
    key("vault.tls.caCert", Kind::Path, Fallback::Words("the public roots"), "/etc/kubernetes-vault/vault-ca.pem")
        .in_go_version("absolute path of a PEM bundle that verifies Vault; pods get it as `ca.crt`")
        .reloaded(),
    key("vault.tls.vaultCABackends", Kind::Texts, Fallback::Unset, "[root-ca, intermediate-ca]")
        .in_go_version(
            "PKI mounts whose CA certificates verify Vault, read from `<addr>/v1/<mount>/ca/pem`; cannot be combined \
             with `vault.tls.caCert`",
        )
        .renewed(),
    key(
        "vault.tls.caFingerprint",
        Kind::Texts,
        Fallback::Unset,
        "A1:B2:C3:D4:E5:F6:07:18:29:3A:4B:5C:6D:7E:8F:90:A1:B2:C3:D4:E5:F6:07:18:29:3A:4B:5C:6D:7E:8F:90",
    )
    .new_key(
        "SHA-256 fingerprints of the certificates that may be read from `vault.tls.vaultCABackends`, which needs them",
    ),
    key("vault.tls.required", Kind::Flag, Fallback::Value("false"), "true")
        .new_key("refuses a `vault.addr` that starts with `http://`, over which secrets are sent unencrypted"),
    key("vault.tls.serverName", Kind::Text, Fallback::Words("the host of `vault.addr`"), "vault.internal").new_key(
        "the name that Vault's certificate must have. Init containers get it from the controller; configure it in \
             applications that call Vault",
    ),
    key("vault.tls.clientCert", Kind::Path, Fallback::Unset, "/etc/kubernetes-vault/client.crt")
        .new_key("the controller's client certificate for Vault, PEM; needs `vault.tls.clientKey`")
        .reloaded(),
    key("vault.tls.clientKey", Kind::Path, Fallback::Unset, "/etc/kubernetes-vault/client.key")
        .new_key("its private key, PEM, unencrypted")
        .reloaded(),
    key("kubernetes.watchNamespace", Kind::Text, Fallback::Required, "shop").in_go_version(
        "a namespace, or `~` and a regular expression that may match anywhere in the name, as in `\"~^team-\"`. That needs \
         `bindings.path`. Letter case does not matter",
    ),
    key("kubernetes.serviceNamespace", Kind::Text, Fallback::Required, "kubernetes-vault")
        .in_go_version("the namespace of the controller's service"),
    key("kubernetes.service", Kind::Text, Fallback::Required, "kubernetes-vault")
        .in_go_version("the name of the controller's headless service"),
    key("kubernetes.caConfigMapLabels", Kind::Texts, Fallback::Unset, "[example.com/team=platform]").new_key(
        "additional labels, each as `key=value`, for the CA ConfigMap that the controller writes to the namespaces of \
         pods",
    ),
    key("kubernetes.ignoreMissingLabel", Kind::Flag, Fallback::Value("false"), "true")
        .new_key("writes no Event for an unlabelled pod with a `vault:` reference in a variable"),
    key(
        "bindings.path",
        Kind::Path,
        Fallback::Words("required for a pattern of namespaces"),
        "/etc/kubernetes-vault/bindings",
    )
    .new_key("a file, or a directory with `*.yaml` files, that says which pods may have which AppRoles")
    .reloaded(),
    key("bindings.enforce", Kind::Flag, Fallback::Words("`true`"), "false")
        .new_key("`false` only reports the pods that no binding matches, and serves them"),
    key("calls.address", Kind::Listen, Fallback::Words("pods cannot call"), ":45680")
        .new_key("where pods call for another `secret_id`; the port is always 45680"),
    key("restarts.enabled", Kind::Flag, Fallback::Value("false"), "true").new_key(
        "restarts the workloads of pods with outdated secrets. It needs `calls.address`, and the permissions and the \
         policy of the chart",
    ),
    key("restarts.inFlight", Kind::Number, Fallback::Words("no limit"), "5").new_key("rollouts at the same time: 1 to 100"),
    key("restarts.interval", Kind::Duration, Fallback::Words("five quick restarts, then one a minute"), "10m")
        .new_key("the least time between two restarts of one workload: 1s to 24h"),
    key("restarts.rollouts", Kind::Flag, Fallback::Value("false"), "true").new_key("also restarts Argo Rollouts"),
    key("prometheus.address", Kind::Listen, Fallback::Words("`:80`, or `:443` with a certificate"), ":9090")
        .new_key("where `/metrics` is served"),
    key("prometheus.tls.certFile", Kind::Path, Fallback::Unset, "/etc/kubernetes-vault/metrics.crt")
        .in_go_version("the certificate of `/metrics` and its chain, PEM; needs `prometheus.tls.certKey`")
        .reloaded(),
    key("prometheus.tls.certKey", Kind::Path, Fallback::Unset, "/etc/kubernetes-vault/metrics.key")
        .in_go_version("its private key, PEM, unencrypted")
        .reloaded(),
    key("prometheus.tls.caCert", Kind::Path, Fallback::Unset, "/etc/kubernetes-vault/scrapers.pem")
        .in_go_version(
            "the CAs of scrapers, PEM: a scraper without a certificate from one of them is refused. Needs a serving \
             certificate",
        )
        .reloaded(),
    key("prometheus.tls.vaultCertBackend", Kind::Text, Fallback::Unset, "pki")
        .in_go_version(
            "the PKI mount that issues the certificate of `/metrics`, instead of files; needs \
             `prometheus.tls.vaultCertRole`. Renewed at half of its lifetime",
        )
        .renewed(),
    key("prometheus.tls.vaultCertRole", Kind::Text, Fallback::Unset, "metrics").in_go_version(
        "the role of that mount; it must allow the name of the service, and the pod's host name and IP \
                        address",
    ),
    key("prometheus.tls.vaultCABackends", Kind::Texts, Fallback::Unset, "[root-ca]")
        .in_go_version("PKI mounts whose CAs sign scrapers' certificates, instead of `prometheus.tls.caCert`")
        .renewed(),
    key("health.address", Kind::Listen, Fallback::Value(":8080"), ":8081")
        .new_key("where `/livez`, `/readyz` and `/startupz` are served, over plain HTTP"),
    key("log.level", Kind::Choice, Fallback::Value("debug"), "info")
        .new_key("`debug`, `info`, `warn` or `error`; the flag `--log-level` overrides it"),
    key("log.format", Kind::Choice, Fallback::Value("text"), "json")
        .new_key("`text` or `json`; the flag `--log-format` overrides it"),
    key("limits.inFlight", Kind::Number, Fallback::Value("2048"), "500").new_key(
        "the maximum number of concurrent deliveries, from the ledger's entry to the init container's response: 1 to 10000",
    ),
    key("limits.vaultRequestsPerSecond", Kind::Number, Fallback::Value("1000"), "200")
        .new_key("the maximum `secret_id` requests to Vault per second, for all pods together: 0.01 to 1000000"),
    key("limits.perRolePerSecond", Kind::Number, Fallback::Value("500"), "50").new_key("the same for each AppRole"),
    key("limits.perNamespacePerSecond", Kind::Number, Fallback::Value("500"), "50")
        .new_key("the same for each namespace of pods"),
    key("limits.crashLoopMax", Kind::Duration, Fallback::Value("1m"), "10s").new_key(
        "the maximum backoff for a pod whose init container fails repeatedly: 1s to 4m. Keep it shorter than the \
         `TIMEOUT` of init containers: otherwise they give up before their turn",
    ),
    key("raft.secrets", Kind::Texts, Fallback::Words("derived from `vault.token`"), "[$RAFT_SECRET]").new_key(
        "the secret with which replicas authenticate each other: one secret of at least 32 random bytes (`openssl rand \
         -hex 32`), or two during a rotation",
    ),
    key("raft.clusterName", Kind::Text, Fallback::Unset, "blue")
        .new_key("distinguishes Raft groups that have the same secret, namespace and service"),
    key("raft.tls.certFile", Kind::Path, Fallback::Unset, "/etc/kubernetes-vault/peer.crt")
        .new_key(
            "this replica's certificate for connections between replicas, PEM, instead of `raft.secrets`; set all \
             three files together",
        )
        .reloaded(),
    key("raft.tls.certKey", Kind::Path, Fallback::Unset, "/etc/kubernetes-vault/peer.key")
        .new_key("its private key, PEM, unencrypted")
        .reloaded(),
    key("raft.tls.caCert", Kind::Path, Fallback::Unset, "/etc/kubernetes-vault/peers-ca.pem")
        .new_key("the CA that signs the replicas' certificates, PEM. It must sign those names only for replicas")
        .reloaded(),
    key("raft.tls.vaultCertBackend", Kind::Text, Fallback::Unset, "pki-peers")
        .new_key(
            "the PKI mount that issues this replica's certificate for connections between replicas, instead of files; \
             needs `raft.tls.vaultCertRole`. Kept in `raftDir`, so that a sealed Vault does not separate replicas",
        )
        .renewed(),
    key("raft.tls.vaultCertRole", Kind::Text, Fallback::Unset, "peer")
        .new_key("the role of that mount, for replicas only; it must allow their URI SAN"),
    key("raft.tls.vaultCABackends", Kind::Texts, Fallback::Words("the issuing mount"), "[pki-peers, pki-old]")
        .new_key("PKI mounts whose CAs sign replicas' certificates")
        .renewed(),
    key("raft.peers", Kind::Texts, Fallback::Words("read from the service"), "[kv-0, kv-1, kv-2]")
        .new_key("the addresses of all replicas, this one included, for runs without Kubernetes"),
    key("raft.heartbeat", Kind::Duration, Fallback::Value("60ms"), "100ms")
        .new_key("how often the leader sends a heartbeat. More than two heartbeats must fit into `raft.electionMin`"),
    key("raft.electionMin", Kind::Duration, Fallback::Value("150ms"), "250ms").new_key(
        "the minimum election timeout: the time without a heartbeat after which a replica starts an election; \
                  less than `raft.electionMax`",
    ),
    key("raft.electionMax", Kind::Duration, Fallback::Value("300ms"), "500ms")
        .new_key("the maximum election timeout. The leader stops delivering if no majority has answered for this long"),
    key("raft.deadServerGrace", Kind::Duration, Fallback::Value("10m"), "30m").new_key(
        "how long a replica that stopped without leaving the Raft group stays a voter, unless another one takes \
                  over its vote",
    ),
    key("raft.leaveOnTerminate", Kind::Choice, Fallback::Value("auto"), "always").new_key(
        "whether a replica that is stopped leaves the Raft group: `auto` (if its storage is ephemeral), `always` or \
         `never`",
    ),
];

const ONE_LOGIN: Fallback = Fallback::Words("one login method is required");

const fn key(name: &'static str, kind: Kind, default: Fallback, example: &'static str) -> Key {
    Key { name, kind, default, example, meaning: "", change: Change::Restart, in_go_version: false }
}

impl Key {
    const fn in_go_version(self, meaning: &'static str) -> Self {
        Self { meaning, in_go_version: true, ..self }
    }

    const fn new_key(self, meaning: &'static str) -> Self {
        Self { meaning, in_go_version: false, ..self }
    }

    const fn reloaded(self) -> Self {
        Self { change: Change::File, ..self }
    }

    const fn renewed(self) -> Self {
        Self { change: Change::Renewed, ..self }
    }
}
