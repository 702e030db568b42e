//! The limits on the size of files, just below and just above each. Each test runs in a process with little memory
//! and CPU time, so a file that takes too much of either kills it.

use std::fs;
use std::process::Command;

use domain::binding::Rules;
use domain::ids::RoleName;

use super::*;

/// The chart's 256 MiB, without 48 MiB for the rest of a replica.
const MEMORY_KIB: usize = (256 - 48) * 1024;
/// For a build without optimisation. Work that is quadratic in these files takes many minutes.
const CPU_SECONDS: usize = 60;
const IN_CHILD: &str = "KV_TEST_IS_CAPPED";

/// Runs the current test again in a capped process, and `test` there.
fn capped(test: impl FnOnce()) {
    if std::env::var_os(IN_CHILD).is_some() {
        return test();
    }

    let output = Command::new("sh")
        .args(["-c", &format!("ulimit -d {MEMORY_KIB} && ulimit -t {CPU_SECONDS} && exec \"$0\" --exact \"$1\"")])
        .arg(std::env::current_exe().unwrap())
        .arg(std::thread::current().name().unwrap())
        .env(IN_CHILD, "1")
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success() && printed.contains(" 1 passed"), "{}\n{printed}", output.status);
}

fn load(files: &[impl AsRef<[u8]>]) -> Result<Rules, String> {
    let directory = tempfile::tempdir().unwrap();
    for (index, content) in files.iter().enumerate() {
        fs::write(directory.path().join(format!("{index}.yaml")), content).unwrap();
    }
    BindingFiles { path: directory.path().to_owned(), enforce: true }.load().map_err(|error| error.to_string())
}

#[track_caller]
fn assert_refused(files: &[impl AsRef<[u8]>], expected: &str) {
    let error = load(files).map(drop).unwrap_err();
    assert!(error.contains(expected) && error.len() < 32 * 1024, "{error}");
}

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(",")
}

/// Bindings that share a list of namespaces. The file has 3 nodes, and each binding 8 and its namespaces.
fn sharing(prefix: &str, bindings: usize, namespaces: &str) -> String {
    let binding = |index| {
        let namespaces = if index == 0 { format!("&all [{namespaces}]") } else { "*all".to_owned() };
        format!("{{name: {prefix}{index}, approles: ['r*'], namespaces: {namespaces}}}")
    };
    format!("bindings: [{}]", list(bindings, binding))
}

#[test]
fn bindings_have_a_limit_on_expanded_nodes() {
    capped(|| {
        let shared = sharing("b", 499, &list(992, |index| format!("namespace-{index}")));
        let with_nodes = |nodes: usize| [shared.clone(), sharing("c", 1, &list(nodes - 499_014, |_| "a".into()))];
        // A replica keeps the old bindings while it loads the new ones.
        let _old = load(&with_nodes(500_000)).unwrap();
        assert_refused(&with_nodes(500_001), "1.yaml:1: exceeds the limit of 500000 keys and values");
        assert_refused(&[sharing("b", 2000, &list(800, |index| format!("team-{index}")))], "500000 keys and values");
    });
}

#[test]
fn bindings_have_a_limit_on_expanded_bytes() {
    capped(|| {
        let with_length = |filler: &str, length: usize| [sharing("b", 1000, &filler.repeat(length))];
        load(&with_length("x", 8350)).unwrap();
        assert_refused(&with_length("x", 8370), "exceeds the limit of 8388608 bytes");
        assert_refused(&[sharing("b", 1000, &format!("0.{}", "1".repeat(9000)))], "8388608 bytes");
    });
}

#[test]
fn nesting_has_a_limit() {
    capped(|| {
        let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        let too_deep = "nests lists and mappings more than 32 levels deep";
        for (below, above) in [(nested(32), nested(33)), ("- ".repeat(32), "- ".repeat(33))] {
            assert_refused(&[below], "has no key \"bindings\"");
            assert_refused(&[&above], too_deep);
            assert!(reject(&above).to_string().contains(too_deep));
        }

        for unit in ["[", "{", "[']',", "[ # ]\n", "{a: "] {
            assert_refused(&[format!("a: it's\nb: {}", unit.repeat(1_000_000 / unit.len()))], too_deep);
        }

        assert_refused(&["&a [*a]"], too_deep);
    });
}

#[test]
fn the_parser_gets_a_limited_number_of_nodes() {
    capped(|| {
        // No other text gives the parser more to hold for each separator.
        assert_refused(&["? ".repeat(250_000)], "levels deep");
        assert_refused(&["? ".repeat(250_001)], "has more than 250000 list items, keys and brackets");
        let tags = format!("%TAG !a! {}\n---\n[{}]", "a".repeat(500_000), "!a!b c,".repeat(50_000));
        assert_refused(&[tags], "0.yaml:1: has a %TAG directive");
    });
}

#[test]
fn a_directory_has_a_limit_on_files_and_bindings() {
    capped(|| {
        let mut files: Vec<String> = (0..4096).map(|index| sharing(&format!("b{index}-"), 1, "a")).collect();
        assert_eq!(load(&files).unwrap().count(), 4096);
        files.push("bindings: []".to_owned());
        assert_refused(&files, "more than 4096 files");
        assert_refused(&[sharing("b", 4097, "a")], "more than 4096 bindings");
        assert_refused(&[""; 2000], "has no key");
    });
}

#[test]
fn long_mappings_and_lists_take_linear_time() {
    capped(|| {
        let binding = |more: String| [format!("bindings: [{{name: a, namespaces: [a], {more}}}]")];
        let labels = list(30_000, |index| format!("{{k{index}: v}}"));
        load(&binding(format!("approles: [a], namespaceLabels: {{<<: [{labels}]}}"))).unwrap();

        let roles = list(60_000, |index| if index < 30_000 { "a".into() } else { "b".into() });
        let rules = load(&binding(format!("approles: [{roles}]"))).unwrap();
        for _ in 0..10 {
            assert!(rules.terms("other", "web", &RoleName::parse("b").unwrap(), &[]).is_none());
        }

        assert_refused(&binding(format!("approles: ['{}!']", "a".repeat(100_000))), "no regular expressions");
    });
}

#[test]
fn the_configuration_has_limits() {
    capped(|| {
        // MINIMAL has 15 nodes and 124 bytes.
        let with_nodes = |nodes: usize| format!("{MINIMAL}x: [{}]", list(nodes - 17, |_| "a".into()));
        assert_eq!(warnings(&with_nodes(10_000)).len(), 1);
        assert!(reject(&with_nodes(10_001)).to_string().contains("exceeds the limit of 10000 keys and values"));

        let with_bytes = |bytes: usize| format!("{MINIMAL}x: {}", "x".repeat(bytes - 125));
        assert_eq!(warnings(&with_bytes(128 * 1024)).len(), 1);
        assert!(reject(&with_bytes(128 * 1024 + 1)).to_string().contains("exceeds the limit of 131072 bytes"));

        let unknown: String = (0..1000).map(|index| format!("k{index}:\n")).collect();
        let warnings = warnings(&format!("{MINIMAL}{unknown}"));
        assert_eq!(warnings[50..], ["the file has more of these; only the first 50 are shown"]);
    });
}

#[test]
fn regular_expressions_have_a_limit() {
    capped(|| {
        let parse = |unit: &str, count: usize| WatchNamespace::parse(&format!("~{}", unit.repeat(count)));
        parse("[a-z]", 256).unwrap();
        for (unit, count) in [("[a-z]", 257), (r"\w", 60_000)] {
            assert!(parse(unit, count).unwrap_err().to_string().contains("more than 256 character classes"));
        }
        assert!(parse("(a{999}){999}", 1).unwrap_err().to_string().contains("it compiles to more than"));
    });
}
