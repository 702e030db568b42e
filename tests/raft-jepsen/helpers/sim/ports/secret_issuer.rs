//! The port to the simulated Vault.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use delivery::ports::*;
use domain::ids::RoleName;
use domain::ledger::Accessors;
use domain::problem::Problem;
use domain::vault_error::VaultError;
use secrecy::{ExposeSecret, SecretString};
use tokio::time::timeout;

use super::{Port, REQUEST};
use crate::helpers::history::EventKind;
use crate::helpers::sim::environment::{Endpoint, Shared};
use crate::helpers::sim::nemesis::Point;
use crate::helpers::sim::vault::{self, RevokeMode, TTL_SECONDS, Token};

#[async_trait]
impl SecretIssuer for Port {
    async fn usable(&self) {}

    fn login_problem(&self) -> Problem {
        Problem::default()
    }

    async fn probe(&self) -> Result<(), Problem> {
        if self.controller.env.lock().vault.sealed { Err("Vault is sealed".into()) } else { Ok(()) }
    }

    async fn wrap(&self, request: &SecretIdRequest) -> Result<WrappedSecretId, VaultError> {
        let (n, attempt, role) = (self.controller.n, request.attempt.clone(), request.role.clone());
        self.controller.env.lock().record(EventKind::SecretIdWanted {
            n,
            attempt: attempt.clone(),
            role,
            pod: request.pod.uid.clone(),
        });
        self.controller.point(Point::Wrap, true).await;

        let asked = {
            let mut env = self.controller.env.lock();
            env.record(EventKind::VaultAsked { n: self.controller.n, by: self.by, attempt: attempt.clone() });

            env.call(self.controller.endpoint(), Endpoint::Vault, move |env, answer| {
                let takes = env.vault.takes();
                if env.vault.sealed {
                    env.cover("Vault sealed");
                    return answer.send(env, takes, Err(VaultError::Sealed));
                }

                let now = env.now;
                let number = env.vault.make(attempt.clone(), now);
                env.record(EventKind::VaultIssued { attempt: attempt.clone(), accessor: vault::accessor(number) });

                if env.vault.loses_this_answer() {
                    env.cover("answer lost after creation");
                    env.record(EventKind::VaultAnswerLost { attempt });
                    return answer.lose(env);
                }

                answer.send(env, takes, Ok(number));
            })
        };

        let number = match timeout(REQUEST, asked).await {
            Ok(Ok(answered)) => answered,
            Ok(Err(_)) => Err(VaultError::Unreachable("the connection broke".into())),
            Err(_) => Err(VaultError::TimedOut("vault".to_owned())),
        }?;
        self.controller.env.lock().vault.receive(number);
        self.controller.point(Point::Wrap, false).await;

        Ok(WrappedSecretId {
            token: SecretString::from(format!("token-{number}")),
            creation_time: jiff::Timestamp::UNIX_EPOCH,
            ttl_seconds: TTL_SECONDS,
            index: None,
            accessors: Accessors {
                wrapping: format!("wrapping-{number}").into(),
                secret_id: Some(vault::accessor(number).into()),
            },
        })
    }

    async fn revoke(&self, _role: &RoleName, accessors: &Accessors, token: Option<SecretString>) -> Revocation {
        let _open = OpenRevocation::begin(&self.controller.env);
        let name = accessors.secret_id.as_deref().unwrap_or_default().to_owned();
        let number = vault::number_in(&name);
        let mut how = Revocation::LeftToExpire;
        for _ in 0..3 {
            let Some(number) = number else { break };
            match self.destroy(number).await {
                Some(RevokeMode::Works) => how = Revocation::Destroyed,
                Some(RevokeMode::Forbidden) => {}
                Some(RevokeMode::Broken) | None => {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            }

            break;
        }

        let held = token.and_then(|token| vault::number_in(token.expose_secret()));
        if let (Revocation::LeftToExpire, Some(number)) = (how, held) {
            let mut env = self.controller.env.lock();
            let now = env.now;
            if !env.vault.sealed && env.vault.unwrap(number, now) == Token::Good {
                how = Revocation::Unwrapped;
            }
        }

        let done = how != Revocation::LeftToExpire;
        self.controller.env.lock().record(EventKind::Revoke { n: self.controller.n, accessor: name, done });
        how
    }

    fn address(&self) -> Arc<VaultAddress> {
        Arc::new(VaultAddress {
            address: "http://vault:8200".into(),
            ca_bundle: None,
            namespace: None,
            server_name: None,
            key_exchange: None,
        })
    }
}

/// Counts while it exists: a lost request is only retried after its time limit.
struct OpenRevocation(Shared);

impl OpenRevocation {
    fn begin(env: &Shared) -> Self {
        env.lock().open_revocations += 1;
        Self(env.clone())
    }
}

impl Drop for OpenRevocation {
    fn drop(&mut self) {
        self.0.lock().open_revocations -= 1;
    }
}

impl Port {
    async fn destroy(&self, number: usize) -> Option<RevokeMode> {
        let asked = self.controller.env.lock().call(self.controller.endpoint(), Endpoint::Vault, move |env, answer| {
            let how = if env.vault.sealed { RevokeMode::Broken } else { env.vault.revoke_mode };
            match how {
                RevokeMode::Works => env.vault.destroy(number),
                RevokeMode::Forbidden => env.cover("destroy 403"),
                RevokeMode::Broken => env.cover("destroy 500"),
            }

            let takes = env.vault.takes();
            answer.send(env, takes, how);
        });
        timeout(REQUEST, asked).await.ok()?.ok()
    }
}
