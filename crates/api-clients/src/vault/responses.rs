//! Reads Vault's responses about a secret. None of them has a value.

use jiff::Timestamp;
use references::summary::Version;
use serde_json::Value;
use verdicts::Content;

const NO_SECRET: &str = "Vault has no such secret or version";

pub(super) fn of_subkeys(response: &Value) -> Content {
    let metadata = &response["data"]["metadata"];
    let Some(version) = version_number(response).and_then(|number| version(number, metadata)) else {
        return absent(response, NO_SECRET);
    };

    match response["data"]["subkeys"].as_object() {
        Some(keys) => Content::Present { version, keys: Some(keys.clone().into()) },
        None => removed(version, metadata),
    }
}

/// A response for subkeys has the number of a deleted version too.
pub(super) fn version_number(subkeys: &Value) -> Option<i64> {
    subkeys["data"]["metadata"]["version"].as_i64()
}

pub(super) fn newest_version(metadata: &Value) -> Option<i64> {
    metadata["data"]["current_version"].as_i64()
}

/// `now_seconds` is on Vault's clock.
pub(super) fn of_metadata(response: &Value, pinned: Option<&str>, now_seconds: i64) -> Content {
    let Some(newest) = newest_version(response) else { return absent(response, NO_SECRET) };

    let number = pinned.and_then(|number| number.parse().ok()).unwrap_or(newest);
    let metadata = &response["data"]["versions"][number.to_string()];
    let Some(version) = version(number, metadata) else { return Content::Gone(NO_SECRET.to_owned()) };

    // With delete_version_after, this time is in the future.
    let is_deleted = time(&metadata["deletion_time"]).is_some_and(|time| time.as_second() <= now_seconds);
    if is_deleted || metadata["destroyed"] == true {
        return removed(version, metadata);
    }

    Content::Present { version, keys: None }
}

pub(super) fn of_static_role(response: &Value) -> Content {
    let role = &response["data"];
    if !role.is_object() {
        return absent(response, "Vault has no such static role");
    }

    match time(&role["last_vault_rotation"]) {
        Some(time) => Content::StaticRole { rotated_micros: time.as_microsecond() },
        // With skip_import_rotation, Vault has not rotated the role yet.
        None => Content::OtherEngine,
    }
}

/// Each refusal of Vault has this list.
pub(super) fn has_errors(body: &[u8]) -> bool {
    serde_json::from_slice::<Value>(body).is_ok_and(|response| response["errors"].is_array())
}

fn time(value: &Value) -> Option<Timestamp> {
    value.as_str()?.parse().ok()
}

fn version(number: i64, metadata: &Value) -> Option<Version> {
    Some(Version { number, created_micros: time(&metadata["created_time"])?.as_microsecond() })
}

fn removed(version: Version, metadata: &Value) -> Content {
    let how = if metadata["destroyed"] == true { "destroyed" } else { "deleted" };

    Content::Gone(format!("version {} is {how}", version.number))
}

/// A proxy may send a 404 too. Only that of a secrets engine has an empty list of errors.
fn absent(response: &Value, detail: &str) -> Content {
    if response["errors"].as_array().is_some_and(Vec::is_empty) {
        Content::Gone(detail.to_owned())
    } else {
        Content::Unavailable("the response does not come from a secrets engine".to_owned())
    }
}
