//! `lint` on generated releases: one manifest, few workloads with references and many, and each limit.

use std::fs;
use std::io::{self, Read as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use support::programs;

use crate::helpers::controller::peak_kib;
use crate::helpers::report::{Report, Target, quantile};

const SMALL_BYTES: usize = 5 << 20;
const WORKLOADS: usize = 50;
const RUNS: usize = 5;
const FIX: [&str; 3] = ["lint", "--fix", "--approle=shop.app"];

/// Each copy gets a number in place of `NUMBER`, and needs the label and two annotations.
const APPLICATION: &str = "\
---
apiVersion: v1
kind: Secret
metadata:
  name: app-NUMBER
stringData:
  PASSWORD: vault:secret/shop/app-NUMBER#password
  config.yaml: |
    database:
      url: postgres://app:${vault:secret/shop/app-NUMBER#password encode=url}@db/shop
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-NUMBER
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: app-NUMBER
  template:
    metadata:
      labels:
        app.kubernetes.io/name: app-NUMBER
    spec:
      containers:
        - name: app
          image: registry.example/shop/app:1.0.0
          envFrom:
            - secretRef:
                name: app-NUMBER
          volumeMounts:
            - name: config
              mountPath: /etc/app
      volumes:
        - name: config
          secret:
            secretName: app-NUMBER
";

pub(crate) fn measure(report: &mut Report) -> Result<()> {
    let (small_ms, small_mib) = measure_release(SMALL_BYTES, WORKLOADS)?;
    let (large_ms, _) = measure_release(10 * SMALL_BYTES, 10 * WORKLOADS)?;
    report.row("lint_5_mib_ms", small_ms, "ms", Target::AtMost(700.0), "");
    report.row("lint_5_mib_peak_mib", small_mib, "MiB", Target::AtMost(51.0), "");
    report.row("lint_50_to_5_ratio", large_ms / small_ms, "", Target::AtMost(12.0), "");

    let one = release(APPLICATION.len(), 1)?;
    let fix = |path: &Path| seconds(Command::new(programs::client()?).args(FIX).arg(path), 0);
    let mut times = (0..4 * RUNS).map(|_| fix(one.path())).collect::<Result<Vec<_>>>()?;
    report.row("lint_one_manifest_ms", quantile(&mut times, 0.5)? * 1_000.0, "ms", Target::AtMost(30.0), "");

    for (name, input, code) in past_limits() {
        let file = tempfile::NamedTempFile::new()?;
        fs::write(&file, input)?;

        let seconds = seconds(Command::new(programs::client()?).args(FIX).arg(file.path()), code)?;
        report.row(&format!("lint_refusal_{name}_s"), seconds, "s", Target::AtMost(2.0), "");
    }
    Ok(())
}

/// Each input is just past one limit, and has its exit code.
fn past_limits() -> [(&'static str, String, i32); 5] {
    let keys = String::from_iter((0..5_000).map(|key| format!("  K{key}: vault:secret/a#k\n")));
    let pod = "---\nkind: Pod\nspec: {containers: [{envFrom: [{secretRef: {name: a}}]}]}\n";
    let hashes = String::from_iter((0..501).map(|key| format!("  K{key}: $2a$10${}\n", ".".repeat(53))));
    let templates = (0..501).map(|number| APPLICATION.replace("NUMBER", &number.to_string()));

    [
        ("bytes", "#".repeat((64 << 20) + 1), 2),
        ("values", format!("kind: Event\na: [{}]\n", "1,".repeat(8_000_000)), 2),
        ("pairs", format!("kind: Secret\nmetadata: {{name: a}}\nstringData:\n{keys}{}", pod.repeat(1_001)), 2),
        ("hashes", format!("kind: ConfigMap\ndata:\n  a: vault:secret/a#k\n{hashes}"), 2),
        ("templates", templates.collect(), 3),
    ]
}

/// Returns the time from the start of the command to its exit with this code.
pub(crate) fn seconds(command: &mut Command, code: i32) -> Result<f64> {
    let started = Instant::now();
    let output = command.output()?;
    let seconds = started.elapsed().as_secs_f64();

    let printed = String::from_utf8_lossy(if output.stderr.is_empty() { &output.stdout } else { &output.stderr });
    ensure!(output.status.code() == Some(code), "{command:?}: {}: {printed:.2000}", output.status);
    Ok(seconds)
}

fn release(bytes: usize, with_references: usize) -> Result<tempfile::NamedTempFile> {
    let plain = APPLICATION.replace("vault:", "plain:");
    let copy = |number| {
        let application = if number < with_references { APPLICATION } else { &plain };
        application.replace("NUMBER", &format!("{number:06}"))
    };

    let release: String = (0..bytes / APPLICATION.len()).map(copy).collect();
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, release)?;
    Ok(file)
}

/// Returns the median time in milliseconds, and the highest peak memory in MiB.
fn measure_release(bytes: usize, with_references: usize) -> Result<(f64, f64)> {
    let file = release(bytes, with_references)?;
    let (mut times, mut peak) = (Vec::new(), 0.0_f64);
    for _ in 0..RUNS {
        let started = Instant::now();
        peak = peak.max(fix(file.path())?);
        times.push(started.elapsed().as_secs_f64() * 1_000.0);
    }

    Ok((quantile(&mut times, 0.5)?, peak))
}

/// Returns the peak memory in MiB.
fn fix(release: &Path) -> Result<f64> {
    let mut command = Command::new(programs::client()?);
    command.args(FIX).arg(release).stdout(Stdio::piped()).stderr(Stdio::null());

    let mut child = command.spawn()?;
    let mut output = child.stdout.take().context("no output")?;
    // It writes only after all its work, and then waits for the pipe.
    output.read_exact(&mut [0]).context("lint has refused the release")?;

    let peak = peak_kib(child.id())? / 1_024.0;
    io::copy(&mut output, &mut io::sink())?;
    ensure!(child.wait()?.success(), "lint has failed");
    Ok(peak)
}
