//! Reads one source, with one try.

use hyper::Method;
use references::encode;
use references::mount::Engine;
use tokio::time::Instant;
use wire::gojson::{self, Value};
use zeroize::Zeroizing;

use super::error::{ReadError, not_found};
use super::lifetime::Lifetime;
use super::mounts::Mounts;
use super::request::{AnswerTime, SecretRequest};
use super::values::Values;
use crate::net::budget::{Budget, Reservation};
use crate::secrets::plan::Plan;
use crate::vault::{Vault, VaultError};
use crate::{clock, log};

/// The caller keeps the reservation for as long as the values. A failed try keeps nothing of the budget.
pub(crate) async fn read(
    vault: &mut Vault,
    token: &str,
    plan: &Plan,
    index: usize,
    mounts: &Mounts,
    budget: &Budget,
    deadline: Instant,
) -> Result<(Values, Lifetime, Reservation), ReadError> {
    let source = &plan.sources[index];
    let mount = mounts.find(vault, token, source, deadline).await?;
    let request = SecretRequest::new(source, &mount).map_err(|why| ReadError::new(source, &why.to_string()))?;
    let path = format!("{}{}", source.namespace(), encode(&request.path));

    vault.reserve_from(budget);
    let answer = if request.issues {
        let fields: Vec<_> = source.parameters.iter().map(|(name, value)| (&**name, Value::String(value))).collect();
        vault.read(Method::POST, &path, gojson::object(&fields), token, deadline).await
    } else {
        vault.read(Method::GET, &(path + &source.query()), Zeroizing::default(), token, deadline).await
    };
    let reservation = vault.take_reservation();

    let is_kv = matches!(mount.engine, Engine::Kv1 | Engine::Kv2);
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
            let values = Values {
                has_lease: matches!(answer.lifetime, Lifetime::Lease { .. }),
                proves_token: (is_kv || answer.values.counts_down) && vault.age.is_zero(),
                mount: mount.accessor,
                status_path,
                read_seconds: vault.asked_seconds,
                ..answer.values
            };
            Ok((values, answer.lifetime, reservation))
        }
        Err(_) if reservation.is_refused => Err(ReadError::over_budget(source)),
        Err(failed) => {
            let is_refused = matches!(failed.error, VaultError::Refused { .. } | VaultError::NotFromVault { .. });
            if is_refused || failed.error.contains(&[wire::words::KV_UPGRADE]) {
                mounts.forget(&mount).await;
            }

            let is_absent = is_kv && failed.not_found.as_ref().is_some_and(|body| not_found(body, &request).is_some());
            if is_absent && plan.is_optional(index) {
                let values = Values { mount: mount.accessor, read_seconds: vault.asked_seconds, ..Values::absent() };
                return Ok((values, Lifetime::Static, reservation));
            }

            Err(ReadError::of_secret(source, &request, failed))
        }
    }
}
