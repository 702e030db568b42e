//! `lint --fix` on generated releases with few workloads that have references, and with many.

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
    report.row("lint_5_mib_ms", small_ms, "ms", Target::AtMost(2_000.0), "");
    report.row("lint_5_mib_peak_mib", small_mib, "MiB", Target::AtMost(200.0), "");
    report.row("lint_50_to_5_ratio", large_ms / small_ms, "", Target::AtMost(12.0), "");

    // These 7,000 workloads are more than the policies get. The release must still pass.
    fix(release(SMALL_BYTES, usize::MAX)?.path()).map(drop)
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
    let mut command = Command::new(programs::controller()?);
    command.args(["lint", "--fix", "--approle=shop.app"]).arg(release).stdout(Stdio::piped()).stderr(Stdio::null());

    let mut child = command.spawn()?;
    let mut output = child.stdout.take().context("no output")?;
    // It writes only after all its work, and then waits for the pipe.
    output.read_exact(&mut [0]).context("lint has refused the release")?;

    let peak = peak_kib(child.id())? / 1_024.0;
    io::copy(&mut output, &mut io::sink())?;
    ensure!(child.wait()?.success(), "lint has failed");
    Ok(peak)
}
