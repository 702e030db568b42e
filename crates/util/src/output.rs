//! What a command prints, and its exit code. The codes mean the same in each command.

use std::io::{self, Write as _};

use serde::Serialize;

use crate::print::{Paint, View, pretty};

/// The command has looked, and all is right.
pub const EXIT_OK: u8 = 0;

/// The command has found something wrong.
pub const EXIT_FAILURE: u8 = 1;

/// The command line, a file or a setting is invalid, so a retry does not help.
pub const EXIT_USAGE: u8 = 2;

/// The command could not tell, and has found nothing wrong where it could look.
pub const EXIT_UNKNOWN: u8 = 3;

/// The command has printed a plan with changes, and has not made them.
pub const EXIT_WOULD_CHANGE: u8 = 4;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandOutput {
    /// Ends with a newline.
    pub text: String,
    pub code: u8,
}

impl CommandOutput {
    pub fn ok(text: String) -> Self {
        Self { text, code: EXIT_OK }
    }

    /// Has `answer` as JSON, or as `text` writes it.
    pub fn new<T: Serialize>(answer: &T, view: View, text: fn(&T, Paint) -> String, code: u8) -> Self {
        let text = match view {
            View::Json => pretty(answer),
            View::Text(paint) => text(answer, paint),
        };
        Self { text, code }
    }

    /// Returns the exit code.
    pub fn print(&self) -> u8 {
        print(&self.text, self.code)
    }
}

/// Returns `code`, unless a script would get only a part of the text.
pub fn print(text: &str, code: u8) -> u8 {
    let mut stdout = io::stdout().lock();

    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        // A reader such as `head` has all that it wants.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            fail(&format!("cannot write the output: {error}"), EXIT_USAGE)
        }
        _ => code,
    }
}

/// Prints the message to standard error, and returns `code`.
pub fn fail(message: &str, code: u8) -> u8 {
    eprintln!("{message}");
    code
}
