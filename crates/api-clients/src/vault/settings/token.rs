//! Finds the user's token: in a variable, with a token helper, or in the file that a login has written.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use kubeconfig::{has_terminal, program_name};
use serde_json::Value;
use tokio::process::Command;
use zeroize::Zeroizing;

use super::{Settings, read};
use crate::error::Error;
use crate::program;

/// A token helper may ask the user to unlock a keychain.
const HELPER_LIMIT: Duration = Duration::from_secs(60);

pub type Token = Zeroizing<Vec<u8>>;

impl Settings<'_> {
    /// The token is empty if the user has none.
    pub async fn token(&self) -> Result<Token, Error> {
        let token = match (self.get("TOKEN"), self.token_helper()) {
            (Some(token), _) => token.into_bytes().into(),
            (None, Some(helper)) => self.run_helper(&helper).await.map_err(|error| {
                Error::VaultSetting("token_helper", format!("{}: {error}", program_name(&helper)).into())
            })?,
            (None, None) => self.token_of_file()?,
        };
        Ok(token.trim_ascii().to_vec().into())
    }

    /// vault has no such variable.
    fn token_path(&self) -> Option<PathBuf> {
        self.exact("BAO_TOKEN_PATH").filter(|_| self.is_for_bao()).map(PathBuf::from)
    }

    fn token_of_file(&self) -> Result<Token, Error> {
        let file = self.token_path().unwrap_or_else(|| self.home.join(".vault-token"));
        if file.exists() { read("BAO_TOKEN_PATH", &file) } else { Ok(Token::default()) }
    }

    fn token_helper(&self) -> Option<String> {
        if let Some(path) = self.get("CONFIG_PATH") {
            return helper_of_file(Path::new(&path));
        }

        // The helper of vault must not hide a file that the user has named for bao.
        let of_bao = self.home.join(".bao");
        if self.is_for_bao() && (of_bao.is_file() || self.token_path().is_some()) {
            return helper_of_file(&of_bao);
        }
        helper_of_file(&self.home.join(".vault"))
    }

    async fn run_helper(&self, helper: &str) -> io::Result<Token> {
        let mut command = Command::new(helper);
        command.arg("get");
        if !has_terminal() {
            command.stderr(Stdio::null());
        }

        // A helper keeps a token for each server, and may know only one of the two variables.
        if let Some(address) = self.get("ADDR") {
            command.env("VAULT_ADDR", &address).env("BAO_ADDR", &address);
        }

        let (status, token) = program::output(&mut command, HELPER_LIMIT).await?;
        if status.success() { Ok(token) } else { Err(io::Error::other(status.to_string())) }
    }
}

fn helper_of_file(path: &Path) -> Option<String> {
    let file = util::files::read(path).ok()?;
    helper_of(&String::from_utf8_lossy(&file)).filter(|helper| !helper.is_empty())
}

/// The file is JSON or HCL, and this is its only setting.
pub(super) fn helper_of(text: &str) -> Option<String> {
    if let Ok(object) = serde_json::from_str::<Value>(text) {
        return object["token_helper"].as_str().map(str::to_owned);
    }

    let mut rest = text;
    loop {
        rest = rest.trim_start();
        if let Some(setting) = rest.trim_start_matches('"').strip_prefix("token_helper") {
            return setting.split_once('=')?.1.split('"').nth(1).map(str::to_owned);
        }

        (_, rest) = if rest.starts_with("/*") { rest.split_once("*/")? } else { rest.split_once(['\n', '\r'])? };
    }
}
