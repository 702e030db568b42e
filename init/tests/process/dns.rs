//! Name resolution: the init container finds Vault with unreliable name servers, and keeps its time limits.

use std::time::{Duration, Instant};

use tokio::net::TcpListener;

use crate::support::fake_dns::Reply::{Addresses, Denied, Failed, Silent, Slow, Truncated};
use crate::support::fake_dns::{A, AAAA, FakeDns, Reply};
use crate::support::fake_vault::FakeVault;
use crate::support::harness::{CLIENT_TOKEN, Init, files_with_token, post, push_body, sandboxed_test};
use crate::support::identity::{Ca, variable, volume};

const FIRST: &str = "127.0.0.53";
const SECOND: &str = "127.0.0.54";
const VAULT: &[&str] = &["127.0.0.1"];
const CLUSTER: &str = "default.svc.cluster.local svc.cluster.local cluster.local";

/// Enough for a slow machine, and much less than the 150 s of a blocked lookup.
const PROMPTLY: Duration = Duration::from_secs(5);

/// A later option overrides an earlier one.
fn resolv_conf(servers: &[&str], search: &str, options: &str) {
    let servers: String = servers.iter().map(|server| format!("nameserver {server}\n")).collect();
    let text = format!("{servers}search {search}\noptions ndots:5 timeout:1 attempts:1 {options}\n");
    std::fs::write("/etc/resolv.conf", text).unwrap();
}

/// The only name server.
async fn name_server(search: &str, options: &str, script: fn(&str, u8) -> Reply) -> FakeDns {
    resolv_conf(&[FIRST], search, options);
    FakeDns::start(FIRST, script).await
}

/// Makes each lookup block for longer than a test may run.
async fn silent_name_server() -> FakeDns {
    name_server(".", "timeout:30 attempts:5", |_, _| Silent).await
}

fn only_vault(name: &str, _: u8) -> Reply {
    if name == "vault" { Addresses(VAULT) } else { Denied }
}

async fn assert_finds(host: &str) {
    let vault = FakeVault::good().await;
    let init = Init::listening(&[]).await;
    let reply = post(push_body(&format!("http://{host}:{}", vault.port), "")).await;
    assert_eq!(reply.status, 200, "{host}: {reply:?}");
    assert_eq!(init.end().await.code, Some(0));
}

/// Starts `keep` with a token of the Vault at `host`.
fn keep(host: &str, env: &[(&str, &str)]) -> Init {
    let files = files_with_token(CLIENT_TOKEN, &format!("http://{host}:8200"), 3600, true);
    Init::start_in(files, env, &["keep"])
}

/// Uses `keep`, which logs its first error at once. A push would retry for 10 s.
async fn assert_fails(host: &str, cause: &str, remedy: &str) {
    let mut keep = keep(host, &[("REVOKE_TOKEN", "false")]);
    let line = keep.wait_for_log("Cannot renew").await;
    assert!(line.contains(cause) && line.contains(remedy), "{line}");
    keep.stop().await;
}

sandboxed_test!(search_passes_empty_and_failing_domains, async {
    let dns = name_server("missing empty broken good", "", |name, _| match name {
        "vault.empty" => Addresses(&[]),
        "vault.broken" => Failed,
        "vault.good" => Addresses(VAULT),
        _ => Denied,
    })
    .await;
    assert_finds("vault").await;
    assert_eq!(dns.take_names(), ["vault.missing", "vault.empty", "vault.broken", "vault.good"]);
});

sandboxed_test!(ndots_sets_the_search_order, async {
    let dns =
        name_server("a.b c", "ndots:2", |name, _| if name.ends_with(".c") { Addresses(VAULT) } else { Denied }).await;
    for (host, names) in [
        ("vault.x", &["vault.x.a.b", "vault.x.c"][..]),
        ("vault.x.y", &["vault.x.y", "vault.x.y.a.b", "vault.x.y.c"]),
        ("vault.c.", &["vault.c"]),
    ] {
        assert_finds(host).await;
        assert_eq!(dns.take_names(), names);
    }
});

sandboxed_test!(long_search_line_is_used_to_its_end, async {
    let search: String = (1..=32).map(|n| format!("department-{n}.corp.test ")).collect();
    name_server(&search, "", |name, _| if name == "vault.department-32.corp.test" { Addresses(VAULT) } else { Denied })
        .await;
    assert_finds("vault").await;
});

sandboxed_test!(silent_search_domain_is_passed, async {
    name_server(&format!("{CLUSTER} corp.test"), "", |name, _| match name {
        "vault.example.test.corp.test" => Silent,
        "vault.example.test" => Addresses(VAULT),
        _ => Denied,
    })
    .await;
    assert_finds("vault.example.test").await;
});

sandboxed_test!(search_follows_a_silent_absolute_name, async {
    name_server(CLUSTER, "ndots:2", |name, _| match name {
        "vault.vault.svc" => Silent,
        "vault.vault.svc.cluster.local" => Addresses(VAULT),
        _ => Denied,
    })
    .await;
    assert_finds("vault.vault.svc").await;
});

sandboxed_test!(slow_answer_is_awaited, async {
    name_server(CLUSTER, "ndots:1 timeout:5", |_, _| Slow(Duration::from_millis(2500), VAULT)).await;
    assert_finds("slow.example.test").await;
});

sandboxed_test!(ipv6_errors_do_not_hide_an_ipv4_address, async {
    name_server(".", "", |name, kind| match (name, kind) {
        (_, A) => Addresses(VAULT),
        ("denied", AAAA) => Denied,
        _ => Failed,
    })
    .await;
    assert_finds("denied").await;
    assert_finds("failed").await;
});

sandboxed_test!(ipv4_is_tried_first, async {
    // glibc puts ::1 first. The error names the address that was tried last.
    name_server(".", "", |_, _| Addresses(&["::1", "127.0.0.1"])).await;
    assert_fails("vault", "cannot connect to [::1]:8200", "NetworkPolicy").await;
});

sandboxed_test!(long_answer_comes_over_tcp, async {
    let dns = name_server(".", "", |_, _| Truncated(VAULT)).await;
    assert_finds("vault").await;
    assert!(!dns.take_queries()[0].tcp);
    resolv_conf(&[FIRST], ".", "use-vc");
    assert_finds("vault").await;
    assert!(dns.take_queries().iter().all(|query| query.tcp));
});

sandboxed_test!(next_server_is_asked_after_silence, async {
    resolv_conf(&[FIRST, SECOND], ".", "");
    FakeDns::start(SECOND, only_vault).await;
    // At first the port is closed.
    assert_finds("vault").await;
    FakeDns::start(FIRST, |_, _| Silent).await;
    assert_finds("vault").await;
});

sandboxed_test!(next_server_is_asked_after_a_failure, async {
    resolv_conf(&[FIRST, SECOND], ".", "");
    FakeDns::start(FIRST, |name, _| if name == "denied" { Denied } else { Failed }).await;
    let second = FakeDns::start(SECOND, only_vault).await;
    assert_finds("vault").await;
    assert_fails("denied", "cannot resolve denied: no such name", "vault.addr").await;
    assert_eq!(second.take_names(), ["vault"], "a denial is final");
});

sandboxed_test!(errors_name_cause_and_remedy, async {
    resolv_conf(&[FIRST, SECOND], ".", "");
    FakeDns::start(FIRST, |name, _| if name == "empty" { Addresses(&[]) } else { Failed }).await;
    assert_fails("empty", "the name has no address", "vault.addr").await;
    let cause = format!("no answer, or a server failure, from name servers {FIRST}, {SECOND}");
    assert_fails("broken", &cause, "port 53").await;
});

sandboxed_test!(call_errors_name_cause_and_remedy, async {
    name_server(".", "", |_, _| Failed).await;
    let volume = volume(&Ca::new());
    let mut init = Init::start(&[variable(&volume), ("CALL_AFTER", "1ms")]);
    let line = init.wait_for_log("Cannot call the controller at kv.system.svc").await;
    assert!(line.contains(&format!("from name server {FIRST}")) && line.contains("port 53"), "{line}");
    init.stop().await;
});

sandboxed_test!(hosts_file_comes_before_dns, async {
    let dns = name_server(".", "", |_, _| Denied).await;
    std::fs::write("/etc/hosts", "bad vault\n127.0.0.1\tVault.example vault # other\n").unwrap();
    assert_finds("vault").await;
    assert_finds("vault.EXAMPLE").await;
    assert!(dns.take_queries().is_empty());
    assert_fails("other", "no such name", "vault.addr").await;
});

sandboxed_test!(ipv4_notations_need_no_name_server, async {
    let dns = name_server(".", "", |_, _| Denied).await;
    for host in ["127.0.0.1", "127.1", "0x7f.0.0.1", "0177.0.0.1", "2130706433"] {
        assert_finds(host).await;
    }
    assert!(dns.take_queries().is_empty());
});

sandboxed_test!(blocked_lookup_keeps_the_limit_of_a_push, async {
    let dns = silent_name_server().await;
    let init = Init::listening(&[]).await;
    let started = Instant::now();
    let reply = post(push_body("http://vault:8200", "")).await;
    let cause = format!("cannot resolve vault: no answer in time from name server {FIRST}");
    assert!(reply.status == 503 && reply.body.contains(&cause), "{reply:?}");
    assert!(wire::answer::parse_remedy(&reply.body).unwrap().contains("port 53"), "{reply:?}");
    assert!(started.elapsed() < wire::limits::LOOKUP_MAX + PROMPTLY, "{:?}", started.elapsed());
    let vault = FakeVault::good().await;
    assert_eq!(post(push_body(&vault.address(), "")).await.status, 200);
    let end = init.end().await;
    assert!(end.code == Some(0) && end.log.contains("trying again"), "{}", end.log);
    assert_eq!(dns.take_names(), ["vault"], "all tries share one lookup");
});

sandboxed_test!(blocked_lookup_delays_no_timeout_or_sigterm, async {
    let dns = silent_name_server().await;
    let volume = volume(&Ca::new());
    // Its own port is taken, so it calls the controller at once.
    let _taken = TcpListener::bind("0.0.0.0:50000").await.unwrap();
    for (timeout, code) in [("1s", 3), ("1h", 143)] {
        let init = Init::start(&[variable(&volume), ("CALL_AFTER", "1h"), ("TIMEOUT", timeout)]);
        dns.wait_for_query().await;
        let started = Instant::now();
        let end = if code == 143 { init.stop().await } else { init.end().await };
        assert!(end.code == Some(code) && started.elapsed() < PROMPTLY, "{:?} {}", started.elapsed(), end.log);
        dns.take_queries();
    }
});

sandboxed_test!(blocked_lookup_does_not_delay_the_exit_of_keep, async {
    let dns = silent_name_server().await;
    let keep = keep("vault", &[]);
    dns.wait_for_query().await;
    let started = Instant::now();
    let end = keep.stop().await;
    assert!(end.code == Some(0) && started.elapsed() < PROMPTLY, "{:?} {}", started.elapsed(), end.log);
    assert!(end.last_line().contains("Cannot revoke") && end.last_line().contains("cannot resolve"), "{}", end.log);
});
