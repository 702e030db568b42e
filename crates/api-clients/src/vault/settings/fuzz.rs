use super::token::helper_of;
use crate::proxy::Proxy;
use crate::user_info::UserInfo;

#[test]
fn token_helper() {
    fuzzing::text(&["/* a */ # b\ntoken_helper = \"/a\"", r#"{"token_helper": "/a"}"#], |text| {
        helper_of(text).map(drop)
    });
}

#[test]
fn proxy_url() {
    fuzzing::text(&["socks5://me:p%40ss@proxy", "me:1@2@[fd00::1]:80"], |text| {
        let mut url = Proxy::parse("HTTPS_PROXY", text).ok()?.url;
        if let Some(user) = UserInfo::take_from(&mut url) {
            assert!(user.basic().is_sensitive());
        }
        assert!(!url.as_str().contains('@'));
        Some(())
    });
}
