//! A response as JSON, which may have a token or a key.

use std::ops::Deref;

use serde_json::Value;
use zeroize::{Zeroize as _, Zeroizing};

use crate::request::Reply;

/// Its strings are zeroed when it is dropped.
#[derive(Default)]
pub struct Document(Value);

pub struct Response {
    pub status: u16,
    /// Null if the body is empty, or not JSON.
    pub body: Document,
}

impl From<Value> for Document {
    fn from(value: Value) -> Self {
        Self(value)
    }
}

impl From<Reply> for Response {
    fn from(reply: Reply) -> Self {
        let body = serde_json::from_slice(&Zeroizing::new(reply.body)).unwrap_or_default();

        Self { status: reply.status.as_u16(), body: Document(body) }
    }
}

impl Deref for Document {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0
    }
}

impl Drop for Document {
    fn drop(&mut self) {
        zero(&mut self.0);
    }
}

fn zero(value: &mut Value) {
    match value {
        Value::String(text) => text.zeroize(),
        Value::Array(items) => items.iter_mut().for_each(zero),
        Value::Object(fields) => fields.values_mut().for_each(zero),
        _ => {}
    }
}

/// The body of a request, which is empty for null.
pub(crate) fn text(body: &Value) -> Zeroizing<String> {
    Zeroizing::new(if body.is_null() { String::new() } else { body.to_string() })
}
