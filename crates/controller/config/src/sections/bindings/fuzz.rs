//! The fuzz target for a file with bindings.

use super::*;

const SEEDS: [&str; 2] = [
    "bindings:\n  - {name: teams, approles: ['{namespace}.*'], namespaces: ['team-*']}\n",
    "bindings:\n- name: billing # é\n  approles: &all [billing]\n  namespaces: *all\n  namespaceLabels: {tenant: a}\n  \
     serviceAccounts: [web]\n  authenticated: true\n  \
     secretID: {ttl: 5m, numUses: 1, cidrs: [pod], tokenCIDRs: [10.0.0.0/8]}\n",
];

/// Errors stay within their limits, and UTF-16 gives as many bindings and the same warnings.
#[test]
fn bindings() {
    let files = BindingFiles { path: "bindings".into(), enforce: true };
    let parse = |file: Vec<u8>| {
        let contents = BindingContents(vec![("a.yaml".to_owned(), file.into())]);
        files.parse(&contents, &WrappingTtl::default()).map(|(rules, warnings)| (rules.count(), warnings))
    };

    fuzzing::bytes(&SEEDS, |file| {
        let within_limits = |BindingsError(problems): &BindingsError| {
            assert!((1..=MAX_PROBLEMS).contains(&problems.len()));
            assert!(problems.iter().all(|problem| problem.len() < 2 * MAX_MESSAGE_BYTES));
        };

        let parsed = parse(file.to_vec()).inspect_err(within_limits).ok()?;
        let with_mark = format!("\u{feff}{}", *text::decode(file));
        let utf16 = with_mark.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(parse(utf16), Ok(parsed));
        Some(())
    });
}
