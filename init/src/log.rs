//! Logs to standard error in the format of logrus: `time="..." level=debug msg="..."`.
//!
//! Messages must not contain tokens, secret_ids or request bodies. All other text from outside is escaped and
//! truncated here.

use std::fmt::Write as _;
use std::io::Write as _;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use jiff::Timestamp;

use crate::clock;

/// Messages may contain text that other pods sent.
const MESSAGE_CHARS_MAX: usize = 1500;

/// The most lines from [`debug_limited`] within [`LIMITED_WINDOW_SECS`].
const LIMITED_LINES_MAX: u32 = 20;
const LIMITED_WINDOW_SECS: i64 = 10;

static DEBUG: AtomicBool = AtomicBool::new(true);

static LINES_SINCE_SUMMARY: AtomicU32 = AtomicU32::new(0);

/// The start of the window, and the number of lines in it.
static LIMITED: Mutex<(i64, u32)> = Mutex::new((0, 0));

pub(crate) fn set_debug(on: bool) {
    DEBUG.store(on, Ordering::Relaxed);
}

pub(crate) fn debug(message: &str) {
    if DEBUG.load(Ordering::Relaxed) {
        write("debug", message);
    }
}

/// Something has worked, but perhaps not as the operator expects.
pub(crate) fn warning(message: &str) {
    write("warning", message);
}

/// An error that an operator has to look at; the process continues.
pub(crate) fn error(message: &str) {
    write("error", message);
}

/// The last line before the process exits with an error.
pub(crate) fn fatal(message: &str) {
    write("fatal", message);
}

/// Prints the result of a command to standard output. Unlike `println!`, it does not panic if the reader has exited.
pub(crate) fn print(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}

/// A debug line that any client on the pod network can cause. The number of such lines is limited.
pub(crate) fn debug_limited(message: &str) {
    let now = clock::now().as_second();
    let lines = {
        let mut window = LIMITED.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if now - window.0 >= LIMITED_WINDOW_SECS {
            *window = (now, 0);
        }
        window.1 = window.1.saturating_add(1);
        window.1
    };

    match lines {
        ..=LIMITED_LINES_MAX => debug(message),
        n if n == LIMITED_LINES_MAX + 1 => {
            debug("Too many refused connections and requests; not logging more for now.");
        }
        _ => {}
    }
}

/// The command `secrets` needs this line at any LOG_LEVEL. It is the only one on standard output.
pub(crate) fn summary(line: &str) {
    LINES_SINCE_SUMMARY.store(0, Ordering::Relaxed);
    let _ = std::io::stdout().write_all(format!("{line}\n").as_bytes());
}

pub(crate) fn lines_since_summary() -> u32 {
    LINES_SINCE_SUMMARY.load(Ordering::Relaxed)
}

fn write(level: &str, message: &str) {
    LINES_SINCE_SUMMARY.fetch_add(1, Ordering::Relaxed);
    let line = line(clock::now(), level, message);
    // A closed standard error must not stop the process.
    let _ = std::io::stderr().write_all(line.as_bytes());
}

fn line(now: Timestamp, level: &str, message: &str) -> String {
    let seconds = Timestamp::from_second(now.as_second()).unwrap_or(now);
    let mut line = format!("time=\"{seconds}\" level={level} msg=\"");
    for (count, c) in message.chars().enumerate() {
        if count == MESSAGE_CHARS_MAX {
            line.push_str("...");
            break;
        }

        match c {
            '"' | '\\' => line.extend(['\\', c]),
            '\n' => line.push_str("\\n"),
            ' '..='~' => line.push(c),
            // Other characters could forge log lines or hide text in a terminal. Writing to a String cannot fail.
            _ => _ = write!(line, "\\u{{{:x}}}", u32::from(c)),
        }
    }

    line.push_str("\"\n");
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_line_is_one_line_of_printable_ascii() {
        let now = "2026-11-23T13:54:15.123Z".parse().unwrap();
        assert_eq!(
            line(now, "fatal", "a \"b\" \\ \n\r\u{1b}[2J\u{202e}é"),
            "time=\"2026-11-23T13:54:15Z\" level=fatal msg=\"a \\\"b\\\" \\\\ \\n\\u{d}\\u{1b}[2J\\u{202e}\\u{e9}\"\n"
        );
        assert!(line(now, "debug", &"x".repeat(1 << 20)).len() < 2000);
    }
}
