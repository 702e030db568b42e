//! Reads one source, with one try.

use hyper::Method;
use references::{Source, encode};
use tokio::time::Instant;
use wire::gojson::{self, Value};
use zeroize::Zeroizing;

use super::error::ReadError;
use super::lifetime::Lifetime;
use super::mounts::Mounts;
use super::request::{AnswerTime, SecretRequest};
use super::values::Values;
use crate::vault::{Vault, VaultError};
use crate::{clock, log};

pub(crate) async fn read(
    vault: &mut Vault,
    token: &str,
    source: &Source,
    mounts: &Mounts,
    deadline: Instant,
) -> Result<(Values, Lifetime), ReadError> {
    let mount = mounts.find(vault, token, source, deadline).await?;
    let request = SecretRequest::new(source, &mount).map_err(|why| ReadError::new(source, &why.to_string()))?;
    let path = format!("{}{}", source.namespace(), encode(&request.path));
    let answer = if request.issues {
        let fields: Vec<_> = source.parameters.iter().map(|(name, value)| (&**name, Value::String(value))).collect();
        vault.read(Method::POST, &path, gojson::object(&fields), token, deadline).await
    } else {
        vault.read(Method::GET, &(path + &source.query()), Zeroizing::default(), token, deadline).await
    };

    match answer {
        Ok(body) => {
            let time = AnswerTime { now: vault.time.unwrap_or_else(clock::now), age: vault.age };
            let answer = request.interpret(&body, time).map_err(|why| ReadError::of_answer(source, &mount, &why))?;
            for warning in &answer.warnings {
                log::warning(&format!("Vault warns about {source}: {warning}"));
            }

            let serial = answer.values.keys.get("serial_number").filter(|_| request.issues);
            let status_path =
                serial.map(|serial| format!("{}{}cert/{}", source.namespace(), encode(&mount.path), encode(&serial)));
            Ok((
                Values { mount: mount.accessor, status_path, read_seconds: vault.asked_seconds, ..answer.values },
                answer.lifetime,
            ))
        }
        Err(failed) => {
            let is_refused = matches!(failed.error, VaultError::Refused { .. } | VaultError::NotFromVault { .. });
            if is_refused || failed.error.contains(&[wire::words::KV_UPGRADE]) {
                mounts.forget(&mount).await;
            }
            Err(ReadError::of_secret(source, &request, failed))
        }
    }
}
