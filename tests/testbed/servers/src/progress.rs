//! Runs a command that may take minutes, and prints its progress.

use std::io::{BufRead as _, BufReader, Read};
use std::process::{Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};

const PROGRESS_EVERY: Duration = Duration::from_secs(10);
/// The number of output lines in an error.
const ERROR_LINES: usize = 10;
/// Limits the memory for queued output lines.
const QUEUED_LINES: usize = 1024;

/// Runs the command. `progress` gets the number of lines on stderr so far.
pub(super) fn run(command: &mut Command, what: &str, progress: impl Fn(usize) -> String) -> Result<()> {
    let name = command.get_program().to_string_lossy().into_owned();
    let start = Instant::now();

    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot start {name}"))?;
    let stderr = child.stderr.take().context("the command has no stderr")?;
    let last_lines = read_lines(stderr, |lines| {
        eprintln!("testbed: {what}: {} s, {}", start.elapsed().as_secs(), progress(lines));
    });

    let status = child.wait().with_context(|| format!("cannot wait for {name}"))?;
    if !status.success() {
        let output = if last_lines.is_empty() { status.to_string() } else { last_lines.join("\n") };
        bail!("{name} failed: {output}");
    }

    Ok(())
}

/// Reads all lines, and calls `report` every few seconds. Returns the last lines.
fn read_lines(text: impl Read + Send + 'static, report: impl Fn(usize)) -> Vec<String> {
    let (sender, receiver) = sync_channel(QUEUED_LINES);
    let reader = std::thread::spawn(move || {
        for line in BufReader::new(text).lines().map_while(Result::ok) {
            if sender.send(line).is_err() {
                break;
            }
        }
    });

    let mut lines = 0;
    let mut last_lines = Vec::new();
    let mut next = Instant::now() + PROGRESS_EVERY;
    loop {
        match receiver.recv_timeout(next.saturating_duration_since(Instant::now())) {
            Ok(line) => {
                lines += 1;
                if last_lines.len() == ERROR_LINES {
                    last_lines.remove(0);
                }
                last_lines.push(line);
            }
            Err(RecvTimeoutError::Timeout) => {
                report(lines);
                next += PROGRESS_EVERY;
            }
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }

    let _ = reader.join();
    // curl prints its error once for each try.
    last_lines.dedup();
    last_lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_contains_the_output_of_the_command() {
        let error =
            run(Command::new("sh").args(["-c", "echo no room >&2; echo no room >&2; exit 3"]), "x", |_| String::new());
        assert_eq!(error.unwrap_err().to_string(), "sh failed: no room");
        let error = run(&mut Command::new("no-such-program"), "x", |_| String::new());
        assert_eq!(error.unwrap_err().to_string(), "cannot start no-such-program");
    }
}
