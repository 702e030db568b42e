//! Runs a program that prints a credential: a login plugin, or a token helper.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::process::Command;
use zeroize::Zeroizing;

/// A token, or a chain of certificates with its key, takes a few kilobytes.
const OUTPUT_BYTES_MAX: usize = 1 << 20;

pub(crate) async fn output(command: &mut Command, limit: Duration) -> io::Result<(ExitStatus, Zeroizing<Vec<u8>>)> {
    let mut child = command.stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let pipe = child.stdout.take().expect("the output is piped");

    let finish = async {
        // A buffer that grows would leave copies that are not zeroed.
        let mut output = Zeroizing::new(Vec::with_capacity(OUTPUT_BYTES_MAX + 1));
        pipe.take(OUTPUT_BYTES_MAX as u64 + 1).read_to_end(&mut output).await?;
        if output.len() > OUTPUT_BYTES_MAX {
            return Err(io::Error::other(format!("it prints more than {OUTPUT_BYTES_MAX} bytes")));
        }
        Ok((child.wait().await?, output))
    };
    tokio::time::timeout(limit, finish).await?
}
