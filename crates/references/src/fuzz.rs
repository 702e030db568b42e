//! Fuzz targets for references, for the texts of objects, and for POD_OBJECTS.

use crate::description::Description;
use crate::text::{Piece, scan};
use crate::{Reference, encode, parse};

#[test]
fn reference() {
    fuzzing::text(&["secret/a%20b/c?version=3&namespace=t/u#k%23", "pki/issue/a?ttl=1h&common_name=*.a#key"], |text| {
        let source = parse(text).ok()?.source;
        assert_eq!(parse(&source.to_string()), Ok(Reference { source: source.clone(), key: None }));

        let url = format!("/v1/{}{}{}", source.namespace(), encode(&source.path), source.query());
        let url: http::Uri = url.parse().unwrap();
        assert!(url.path().split('/').skip(1).all(|segment| !matches!(segment, "" | "." | "..")));
        assert!(!url.path().starts_with("/v1/sys/") && !url.path().starts_with("/v1/auth/"));
        Some(())
    });
}

#[test]
fn text_survives_its_references() {
    let plain = "a: ${vault:kv/a#k encode=json}\r\nb=$ {x} ${vault:a:b}${vault:kv/b#k}\n";
    fuzzing::text(&[plain, "a:%24%7Bvault%3Akv%2Fa%23k%7D@vault%3Akv%2Fb%23k"], |text| {
        let mut joined = String::new();
        for piece in scan(text) {
            match piece {
                Piece::Text(text) => joined += text,
                Piece::Reference { words, line, .. } => {
                    assert!(line <= joined.matches('\n').count() + 1);
                    joined += &format!("${{vault:{words}}}");
                }
                Piece::Invalid { .. } => return None,
            }
        }

        // An escape loses a character, and a whole value its white space.
        let is_whole = text.to_ascii_lowercase().split("vault:").next().is_some_and(|start| !start.ends_with("${"));
        assert!(joined == text || text.contains("$${vault:") || text.contains("vault%3A") || is_whole);
        Some(())
    });
}

#[test]
fn description_stays_in_its_directory() {
    let seed = "fsGroup\nsecret/a required volume v 420 k ./a//b\nconfigmap/b optional volume w 256\ncontainer app\n\
                mount v a\nsecret/a optional envFrom P_\nenv A\nsecret/a required key 0 k";
    fuzzing::text(&[seed], |text| {
        for source in Description::parse(text).ok()?.volume_sources {
            let item = source.item.map(|item| item.path);
            for path in [source.object, source.volume].into_iter().chain(item) {
                assert!(path.split('/').all(|part| !matches!(part, "" | ".") && !part.starts_with("..")));
            }
        }

        Some(())
    });
}
