//! The files of `keep`: the token that the application reads, and the state for the next start.
//!
//! The state is a file of its own. Without it `keep` knows only the current token.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::schedule::{Record, TokenId};
use crate::clock::{Clocks, FOREVER, Time};
use crate::context::Context;
use crate::exit::ExitError;
use crate::files::directory::read_file;
use crate::files::state_files::TOKEN_STATE;
use crate::files::token_file::{self, TokenFile};
use crate::log;
use crate::vault::Secret;

/// Eight tokens of some hundred bytes, with a wide margin.
const STATE_BYTES_MAX: usize = 64 << 10;

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct State {
    vault_addr: String,
    /// Expiries are in Unix time, because the node may restart.
    tokens: Vec<(Secret, Record)>,
}

pub(crate) struct TokenStore {
    context: Arc<Context>,
    /// From the latest login. It applies to all tokens.
    vault_addr: String,
    secrets: Vec<(TokenId, Secret)>,
    next_id: u32,
}

impl TokenStore {
    /// Returns the tokens of the last start too. Fails if `keep` could not replace the files later.
    pub(crate) fn open(context: Arc<Context>, now: Clocks) -> Result<(Self, Vec<Record>), ExitError> {
        for name in token_file::names(&context.directory, context.config.bare_token).into_iter().chain([TOKEN_STATE]) {
            context.directory.check_replaceable(name)?;
        }

        let path = context.config.credentials_path.join(TOKEN_STATE);
        let state = read_file(&path, STATE_BYTES_MAX).and_then(|content| {
            let is_sane = |(_, record): &(Secret, Record)| record.length <= FOREVER && record.expires <= 2 * FOREVER;
            // The parser's error may quote the content.
            let state = serde_json::from_slice::<State>(&content).ok().filter(|state| state.tokens.iter().all(is_sane));
            state.ok_or_else(|| io::Error::other("`keep` did not write it"))
        });

        let state = state.unwrap_or_else(|e| {
            if e.kind() != io::ErrorKind::NotFound {
                log::error(&format!(
                    "Cannot use {}: {e}. Tokens that were replaced earlier will expire.",
                    path.display()
                ));
            }

            State::default()
        });

        let mut store = Self { context, vault_addr: state.vault_addr, secrets: Vec::new(), next_id: 0 };
        let records = state.tokens.into_iter().map(|(secret, record)| {
            let expires = (record.expires + now.boot).saturating_sub(now.wall);
            // The wall clock may have been set back since.
            Record { id: store.add(secret), expires: expires.min(now.boot + record.length), ..record }
        });
        let records = records.collect();
        Ok((store, records))
    }

    pub(crate) fn vault_addr(&self) -> &str {
        &self.vault_addr
    }

    pub(crate) fn secret(&self, id: TokenId) -> Option<&Secret> {
        self.secrets.iter().find(|(other, _)| *other == id).map(|(_, secret)| secret)
    }

    pub(crate) fn read_file(&self) -> io::Result<TokenFile> {
        token_file::read(&self.context.config.credentials_path)
    }

    /// Which known token is in the file.
    pub(crate) fn id_in_file(&self) -> Option<TokenId> {
        self.id_of(&self.read_file().ok()?.client_token)
    }

    /// Reads the file again, and returns its token if that is new.
    pub(crate) fn new_token(&mut self, now: Time) -> Option<Record> {
        let file = self.read_file().ok()?;
        let (length, expires) = lease_of(&file, now);
        self.vault_addr = file.vault_addr;

        if self.id_of(&file.client_token).is_some() {
            return None;
        }

        Some(Record {
            length,
            expires,
            is_renewable: file.renewable && length != FOREVER,
            is_batch: file.client_token.is_batch_token(),
            is_first: false,
            was_renewed: false,
            uses_left: token_file::read_uses(&self.context.config.credentials_path),
            id: self.add(file.client_token),
        })
    }

    /// Removes the token from the application's files, unless a push has replaced it. Returns whether it did.
    pub(crate) fn remove(&self, id: TokenId) -> Result<bool, ExitError> {
        let is_in_file = self.id_in_file() == Some(id);
        if is_in_file {
            token_file::remove(&self.context.directory, self.context.config.bare_token)?;
        }
        Ok(is_in_file)
    }

    pub(crate) fn save(&mut self, records: &[Record], now: Clocks) -> Result<(), ExitError> {
        self.secrets.retain(|(id, _)| records.iter().any(|record| record.id == *id));
        if records.is_empty() {
            return self.context.directory.remove(TOKEN_STATE);
        }

        let tokens = records.iter().filter_map(|record| {
            let expires = (record.expires + now.wall).saturating_sub(now.boot);
            Some((self.secret(record.id)?.clone(), Record { expires, ..*record }))
        });
        let state = State { vault_addr: self.vault_addr.clone(), tokens: tokens.collect() };
        let content = Zeroizing::new(serde_json::to_vec(&state).expect("strings and numbers can be encoded"));
        self.context.directory.write_private(TOKEN_STATE, &content)
    }

    pub(crate) fn id_of(&self, token: &Secret) -> Option<TokenId> {
        self.secrets.iter().find(|(_, secret)| secret.0 == token.0).map(|(id, _)| *id)
    }

    fn add(&mut self, secret: Secret) -> TokenId {
        let id = TokenId(self.next_id);
        self.next_id += 1;
        self.secrets.push((id, secret));
        id
    }
}

/// The length and the expiry of the login's lease.
pub(crate) fn lease_of(file: &TokenFile, now: Time) -> (Duration, Time) {
    let length = if file.lease_duration == 0 { FOREVER } else { Duration::from_secs(file.lease_duration.into()) };
    (length, (now + length).saturating_sub(file.age))
}
