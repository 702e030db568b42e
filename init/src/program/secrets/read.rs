//! Reads one source, with one try.

use hyper::Method;
use tokio::time::Instant;
use wire::gojson::{self, Value};
use zeroize::Zeroizing;

use super::lifetime::Lifetime;
use super::mounts::Mounts;
use super::read_error::ReadError;
use super::reference::{Source, encode};
use super::request::SecretRequest;
use super::values::Values;
use crate::clock;
use crate::vault::{Vault, VaultError};

pub(crate) async fn read(
    vault: &mut Vault,
    token: &str,
    source: &Source,
    mounts: &Mounts,
    deadline: Instant,
) -> Result<(Values, Lifetime), ReadError> {
    let mount = mounts.find(vault, token, source, deadline).await?;
    let request = SecretRequest::new(source, &mount).map_err(|why| ReadError::new(source, why))?;
    let path = format!("{}{}", source.namespace(), encode(&request.path));
    let answer = if request.issues {
        let fields: Vec<_> = source.parameters.iter().map(|(name, value)| (&**name, Value::String(value))).collect();
        vault.read(Method::POST, &path, gojson::object(&fields), token, deadline).await
    } else {
        vault.read(Method::GET, &(path + &source.query()), Zeroizing::default(), token, deadline).await
    };
    match answer {
        Ok(body) => request
            .interpret(&body, vault.time.unwrap_or_else(clock::now))
            .ok_or_else(|| ReadError::new(source, "the answer contains no secret. Check the path with `vault read`")),
        Err(failed) => {
            if matches!(failed.error, VaultError::Refused { .. } | VaultError::Permanent(_)) {
                mounts.forget(&mount).await;
            }
            Err(ReadError::of_secret(source, &request, failed))
        }
    }
}
