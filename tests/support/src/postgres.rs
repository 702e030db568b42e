//! A real PostgreSQL server behind Vault's database engine.

use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use testbed::VaultApi;
use testbed::network::BRIDGE_IP;
use tokio::process::Command;

use crate::process::{LIMIT, Process};

pub const ADMIN: &str = "admin";
pub const ADMIN_PASSWORD: &str = "password-of-admin";
/// PostgreSQL refuses to run as root, the testbed's only user. It runs as `nobody` in another user namespace. Its shared
/// memory ends with the IPC namespace, also after SIGKILL.
const AS_NOBODY: [&str; 5] = ["--user", "--map-user=65534", "--map-group=65534", "--ipc", "--"];
/// No files outside of the data directory, and no writes to wait for.
const SETTINGS: [&str; 3] = ["--unix_socket_directories=", "--dynamic_shared_memory_type=mmap", "--fsync=off"];
/// The table `created` also keeps the users that Vault has dropped.
const CREATE_USER: [&str; 2] = [
    r#"CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"#,
    "INSERT INTO created VALUES ('{{name}}')",
];

pub struct Postgres {
    pub programs: PathBuf,
    pub port: u16,
    _server: Process,
    _directory: TempDir,
}

impl Postgres {
    pub async fn start() -> Result<Self> {
        let (programs, directory) = (programs()?, tempfile::tempdir()?);
        let (data, password) = (directory.path().join("data"), directory.path().join("password"));
        fs::write(&password, ADMIN_PASSWORD)?;

        let command = |program: &str| {
            let mut command = Command::new("unshare");
            command.args(AS_NOBODY).arg(programs.join(program)).arg("-D").arg(&data).current_dir(directory.path());
            command
        };
        let mut initdb = command("initdb");
        initdb.args(["--no-sync", "--no-locale", "--auth=scram-sha-256", "-U", ADMIN, "--pwfile"]).arg(&password);
        Process::start(initdb)?.wait().await?.expect(0, &[])?;
        fs::write(data.join("pg_hba.conf"), "host all all all scram-sha-256\n")?;

        let port = crate::ports::unused();
        let mut postgres = command("postgres");
        postgres.args(["-h", &BRIDGE_IP.to_string(), "-p", &port.to_string()]).args(SETTINGS);

        let mut server = Process::start(postgres)?;
        server.wait_for_log("ready to accept connections").await?;

        let postgres = Self { programs, port, _server: server, _directory: directory };
        postgres.query(ADMIN, ADMIN_PASSWORD, "CREATE TABLE created (name text)").await?;
        Ok(postgres)
    }

    /// Mounts the database engine. `MOUNT/creds/app` then creates a user. The TTLs are in seconds.
    pub async fn mount(&self, vault: &VaultApi, mount: &str, ttl: u64, max_ttl: u64) -> Result<()> {
        vault.write(&format!("sys/mounts/{mount}"), &json!({"type": "database"})).await?;
        let url = format!("postgresql://{{{{username}}}}:{{{{password}}}}@{BRIDGE_IP}:{}/postgres", self.port);
        let connection = json!({
            "plugin_name": "postgresql-database-plugin", "allowed_roles": "app",
            "connection_url": url + "?sslmode=disable", "username": ADMIN, "password": ADMIN_PASSWORD,
        });
        vault.write(&format!("{mount}/config/postgres"), &connection).await?;

        let role =
            json!({"db_name": "postgres", "creation_statements": CREATE_USER, "default_ttl": ttl, "max_ttl": max_ttl});
        vault.write(&format!("{mount}/roles/app"), &role).await.map(drop)
    }

    /// Opens a new connection with the credentials in a JSON file. Returns the user that the server sees.
    pub async fn log_in_with(&self, file: &Path) -> Result<String> {
        let credentials: Value = serde_json::from_slice(&fs::read(file).context("cannot read the credentials")?)?;
        let field = |key: &str| credentials[key].as_str().with_context(|| format!("the credentials have no {key}"));
        self.log_in(field("username")?, field("password")?).await
    }

    /// Opens a new connection. Returns the user that the server sees.
    pub async fn log_in(&self, user: &str, password: &str) -> Result<String> {
        self.query(user, password, "SELECT current_user").await?.pop().context("the query has no result")
    }

    /// The users from Vault that exist now.
    pub async fn users(&self) -> Result<Vec<String>> {
        self.query(ADMIN, ADMIN_PASSWORD, "SELECT name FROM created JOIN pg_roles ON name = rolname").await
    }

    /// All users that Vault has ever created.
    pub async fn created_users(&self) -> Result<Vec<String>> {
        self.query(ADMIN, ADMIN_PASSWORD, "SELECT name FROM created").await
    }

    pub async fn query(&self, user: &str, password: &str, query: &str) -> Result<Vec<String>> {
        let mut psql = Command::new(self.programs.join("psql"));
        let server = format!("host={BRIDGE_IP} port={} dbname=postgres sslmode=disable gssencmode=disable", self.port);
        psql.env_clear().env("PGUSER", user).env("PGPASSWORD", password).kill_on_drop(true);
        psql.args(["--no-psqlrc", "--no-password", "--tuples-only", "--no-align", "--command", query, &server]);

        let output = tokio::time::timeout(LIMIT, psql.output()).await.context("psql does not exit")??;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
        Ok(String::from_utf8(output.stdout)?.lines().map(str::to_owned).collect())
    }
}

/// The directory of PostgreSQL's programs: Debian's, or one on `PATH`.
fn programs() -> Result<PathBuf> {
    let debian = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten().map(|one| one.path().join("bin"));
    let path = env::var_os("PATH").unwrap_or_default();
    let found = debian.chain(env::split_paths(&path)).find(|directory| directory.join("initdb").is_file());
    found.context("PostgreSQL is missing: run scripts/prerequisites")
}
