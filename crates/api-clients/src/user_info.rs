//! Takes the name and the password out of a URL, so that the URL is safe to print.

use http::HeaderValue;
use percent_encoding::percent_decode_str;
use url::Url;
use zeroize::Zeroizing;

pub(crate) struct UserInfo {
    pub(crate) name: Zeroizing<String>,
    pub(crate) password: Zeroizing<String>,
}

impl UserInfo {
    pub(crate) fn take_from(url: &mut Url) -> Option<Self> {
        if url.username().is_empty() && url.password().is_none() {
            return None;
        }

        let user = Self { name: decode(url.username()), password: decode(url.password().unwrap_or_default()) };
        url.set_password(None).and_then(|()| url.set_username("")).expect("a URL with a user has a host");
        Some(user)
    }

    /// Returns the value of a header for basic authentication.
    pub(crate) fn basic(&self) -> HeaderValue {
        let pair = Zeroizing::new([self.name.as_str(), &self.password].join(":"));
        let encoded = Zeroizing::new(wire::base64_encode(pair.as_bytes()));
        let text = Zeroizing::new(["Basic ", &encoded].concat());

        let mut value = HeaderValue::from_str(&text).expect("base64 is valid in a header");
        value.set_sensitive(true);
        value
    }
}

fn decode(text: &str) -> Zeroizing<String> {
    percent_decode_str(text).decode_utf8_lossy().into_owned().into()
}
