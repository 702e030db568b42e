use super::*;

/// A reference is shown as `<LINE:WORDS>`, and an error as `<LINE!ERROR>`.
fn shown(text: &str) -> String {
    let show = |piece: &Piece<'_>| match piece {
        Piece::Text(text) => (*text).to_owned(),
        Piece::Reference { line, words, .. } => format!("<{line}:{words}>"),
        Piece::Invalid { line, error } => format!("<{line}!{error:?}>"),
    };
    scan(text).iter().map(show).collect()
}

#[test]
fn whole_value_is_found_as_people_save_it() {
    for text in [
        "vault:kv/a#k",
        "vault:kv/a#k\n",
        "\u{feff}vault:kv/a#k\r\n",
        " \tvault:kv/a#k ",
        "\"vault:kv/a#k\"\n",
        "' vault:kv/a#k '",
        "Vault:kv/a#k",
    ] {
        assert_eq!(shown(text), "<1:kv/a#k>", "{text:?}");
    }
}

#[test]
fn malformed_whole_value_counts_as_a_reference() {
    for words in ["kv/a", "kv#k", "kv/a #k", " kv/a#k", "/kv/a#"] {
        assert_eq!(shown(&format!("vault:{words}")), format!("<1:{words}>"));
    }
}

#[test]
fn other_text_is_one_unchanged_piece() {
    for text in [
        "",
        "vault:8200/v1",
        "vault://host/path",
        "vault: http://vault:8200/ui#secrets",
        "vault:\n  addr: http://a/b # comment\n",
        "vault::version: 1",
        "image: hashicorp/vault:a/b#c",
        "a: ${vault:path/a:key} $${vault:path:key} ${vault:a/${env}:key} ${other:a/b#c} $$",
        "a\n  # such as vault:secret/a#k\n",
    ] {
        assert!(matches!(scan(text)[..], [Piece::Text(same)] if same == text), "{text:?}: {}", shown(text));
    }
}

#[test]
fn references_in_a_text_leave_all_other_bytes() {
    let text = "\u{feff}a=${vault:kv/a#k}${vault:kv/b#k encode=url}\r\n\r\n$(B) é ${vault:kv/c#k\n  encode=json}";
    assert_eq!(shown(text), "\u{feff}a=<1:kv/a#k><1:kv/b#k encode=url>\r\n\r\n$(B) é <3:kv/c#k\n  encode=json>");
}

#[test]
fn escapes_give_the_text_of_a_reference() {
    for (text, expected) in [
        ("vault::kv/a#k\n", "vault:kv/a#k\n"),
        ("vault:::kv/a#k", "vault::kv/a#k"),
        ("vault::login", "vault:login"),
        ("a $${vault:kv/a#k} b", "a ${vault:kv/a#k} b"),
        ("$$${vault:kv/a#k}", "$<1:kv/a#k>"),
        ("$$$${vault:kv/a#k}", "$${vault:kv/a#k}"),
        ("$${vault: is open", "${vault: is open"),
    ] {
        assert_eq!(shown(text), expected);
    }
}

#[test]
fn error_has_its_line() {
    for (text, expected) in [
        ("a\nb=${vault:kv/a#k", "<2!Unclosed>"),
        ("${vault:kv/a#k ${vault:kv/b#k}", "<1!Unclosed>"),
        ("server {\n  a ${vault:kv/a#k;\n}", "<2!Unclosed>"),
        ("${vault:kv/${STAGE}/a#k}", "<1!Nested>"),
        ("a\r\nb\r\npassword: vault:kv/a#k\r\n", "<3!WithoutBraces>"),
        ("postgres://app:vault:kv/a#k@db", "<1!WithoutBraces>"),
        ("vault:kv/a#k\nvault:kv/b#k", "<1!WithoutBraces>"),
        ("a ${ vault:kv/a#k }", "<1!WithoutBraces>"),
        ("a ${>>vault:pki/issue/a#k}", "<1!WithoutBraces>"),
        (">>vault:pki/issue/a#k", "<1!BankVaultsWrite>"),
        ("vault:login", "<1!BankVaultsLogin>"),
    ] {
        assert!(shown(text).contains(expected), "{text:?}: {}", shown(text));
    }
}

#[test]
fn joined_references_need_braces() {
    assert_eq!(shown("vault:kv/a#k,vault:kv/b#k"), "<1!WithoutBraces>");
}

#[test]
fn url_encoded_reference_is_found() {
    for (text, expected) in [
        ("a\nr://:%24%7Bvault%3Akv%2Fa%23k%7D@b", "a\nr://:<2:kv/a#k encode=url>@b"),
        ("r://:vault%3Akv%2Fa%3Fversion%3D2%23k@b", "r://:<1:kv/a?version=2#k encode=url>@b"),
        ("%24%7Bvault%3Akv%2Fa%23k+encode%3Djson%7D", "<1:kv/a#k encode=url>"),
        ("r://a:$%7Bvault%3Akv%2Fa%3Fversion=2%23k+encode=json%7D@b", "r://a:<1:kv/a?version=2#k encode=url>@b"),
        (
            "r://a:vault%3Akv%2Fa%3Fversion=2%23k+decode=base64@b",
            "r://a:<1:kv/a?version=2#k decode=base64 encode=url>@b",
        ),
        ("?a=vault%3Akv%2Fa%23k&b=c@d", "?a=<1:kv/a#k encode=url>&b=c@d"),
        ("$$%7Bvault%3Akv%2Fa%23k%7D", "$$%7Bvault%3Akv%2Fa%23k%7D"),
        ("a%3Avault%3Akv%2Fa%23k%40b", "a%3A<1!WithoutBraces>"),
    ] {
        assert_eq!(shown(text), expected);
    }

    for text in ["%24%24%7Bvault%3Akv%2Fa%23k%7D", "vault%3A%3Akv%2Fa%23k", "%2F%2Fvault%3A8200%2Fui%23a", "vault%3Aa"]
    {
        assert_eq!(shown(text), text);
    }
}

#[test]
fn path_without_a_key_is_found() {
    assert_eq!(line_without_key("${vault:kv/a#k}\n${vault:kv/a/password encode=json}"), Some(2));
    for text in ["${vault:kv/a:k}", "$${vault:kv/a}", "${vault:-/a/b}", "${vault:a}/b}", "${vault:a/${env}:k}"] {
        assert_eq!(line_without_key(text), None, "{text}");
    }
}

#[test]
fn unquoted_yaml_value_is_recognised() {
    let is_value = |text: &str| {
        let text = text.replace('R', "${vault:kv/a#k}");
        scan(&text).iter().any(|piece| matches!(piece, Piece::Reference { position: Position::UnquotedYamlValue, .. }))
    };
    assert!(["a: R", "a:  R \r\nb", "- R # c", "\"a\": R,\n"].into_iter().all(is_value));
    assert!(!["a: \"R\"", "a: \"b: R\"", "a: bR", "a: R@b", "a: R#b", "a:R", "a = R"].into_iter().any(is_value));
}
