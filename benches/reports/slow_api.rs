//! 600 real sidecars report within 10 s, while each round trip to the API server takes a second.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::fake_pods::{self, FakePod, simulated_ip};
use tokio::time::{Instant, sleep_until};
use wire::proof::{CALL_PATH, CALL_PORT, PROTOCOL};

use super::keep::{self, RealPod, SECRET};
use super::restart::ADDRESSES;
use super::sidecars::{connector, request};
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::report::{Report, Target};
use crate::helpers::rig::Rig;

const SIDECARS: u16 = 600;
const ROUND_TRIP: Duration = Duration::from_secs(1);
/// Each sidecar notices the change within this time.
const REFRESH_INTERVAL: &str = "10s";
const WINDOW: Duration = Duration::from_secs(45);
const CALLS: u16 = 9;

pub(crate) async fn measure(rig: &Rig, report: &mut Report) -> Result<()> {
    report.say("reports and calls with a slow API server");
    let vault = rig.bed.vault()?;
    let account_token = keep::set_up_vault(rig).await?;
    vault.write_secret(SECRET, &json!({"a": "old"})).await?;

    let annotations = [("vault-on-change", "restart"), ("vault-login-container", "init")];
    let mut pods = Vec::from_iter((0..SIDECARS).map(|n| FakePod::plain(keep::SECTION, &format!("slow-{n}"))));
    for pod in &mut pods {
        pod.annotations.extend(annotations.map(|(key, value)| (format!("pod.boostport.com/{key}"), value.to_owned())));
    }

    let sidecars = fake_pods::for_all(&pods, async |n, pod| {
        fake_pods::create_pending(&rig.client, pod).await?;

        let ip = simulated_ip(ADDRESSES + CALLS + u16::try_from(n)?);
        RealPod::start(rig, &account_token, REFRESH_INTERVAL, pod, ip).await?.start_sidecar()
    });
    let _sidecars = sidecars.await?;
    let callers = super::running_pods(rig, CALLS).await?;

    let sections = vec![("calls", json!({"address": format!(":{CALL_PORT}")}))];
    let settings = Settings { sections, api_round_trip: Some(ROUND_TRIP), ..Settings::default() };
    let mut controller = Controller::start_with(rig, "bench-slow-api".to_owned(), "~.*", settings).await?;
    controller.wait_until_ready().await?;

    vault.write_secret(SECRET, &json!({"a": "new"})).await?;
    let start = Instant::now();
    let count_reports = async {
        sleep_until(start + WINDOW).await;
        controller.metric("kubernetesvault_reporting_pods", "outdated").await
    };
    let (longest_call, accepted) = tokio::try_join!(longest_call(&callers, start), count_reports)?;

    report.row("slow_api_call_max_s", longest_call.as_secs_f64(), "s", Target::AtMost(5.0), "-");
    report.row("slow_api_reports", accepted, "", Target::AtLeast(250.0), "-");

    let refused = controller.metric("kubernetesvault_reports_total", "refused").await?;
    report.note(format!("slow API server: {refused} reports were refused"));
    controller.stop().await
}

/// The calls are spread over the window. One without an answer is repeated after a second, as a pod would do.
async fn longest_call(callers: &[(IpAddr, String)], start: Instant) -> Result<Duration> {
    let connector = connector()?;
    let head = format!("POST {CALL_PATH} HTTP/1.1\r\nconnection: upgrade\r\nupgrade: {PROTOCOL}\r\n");
    let mut longest = Duration::ZERO;

    for (number, (ip, token)) in (0..).zip(callers) {
        sleep_until(start + WINDOW * number / u32::from(CALLS)).await;

        let first_try = Instant::now();
        while !request(&connector, *ip, token, &head).await.is_ok_and(|answer| answer.starts_with("HTTP/1.1 101")) {
            ensure!(first_try.elapsed() < WINDOW, "a call is not admitted");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        longest = longest.max(first_try.elapsed());
    }

    Ok(longest)
}
