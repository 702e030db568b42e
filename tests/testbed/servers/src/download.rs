//! Downloads release archives with curl, which uses the user's proxy and certificates.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};

use super::progress;

/// The time limit for a connection, short so that the next source is tried soon without a network.
const CONNECT_SECONDS: &str = "10";
/// Aborts a download that is slower than 10 KiB/s for 20 s.
const STALLED: [&str; 4] = ["--speed-limit", "10240", "--speed-time", "20"];
/// Retries after a 429 or a 5xx, which release servers send now and then. A connection that has timed out is past this
/// limit, so it is not tried again.
const RETRIES: [&str; 4] = ["--retry", "2", "--retry-max-time", "8"];

/// Downloads an archive to `work`, verifies its checksum, and extracts the programs to `output`.
pub(super) fn fetch(
    url: &str,
    checksum: &str,
    programs: impl Iterator<Item = &'static str>,
    work: &Path,
    output: &Path,
) -> Result<()> {
    let archive = work.join("archive");
    let mut curl = Command::new("curl");
    curl.args(["--fail", "--silent", "--show-error", "--location", "--connect-timeout", CONNECT_SECONDS])
        .args(STALLED)
        .args(RETRIES)
        .arg("--output")
        .arg(&archive)
        .arg(url);

    progress::run(&mut curl, &format!("downloading {url}"), |_| {
        format!("{} MiB", fs::metadata(&archive).map_or(0, |file| file.len() >> 20))
    })
    .with_context(|| format!("cannot download {url}"))?;

    verify(&archive, checksum).with_context(|| format!("{url} is not the expected release"))?;
    unpack(&archive, url, &programs.collect::<Vec<_>>(), output).with_context(|| format!("cannot unpack {url}"))
}

fn verify(archive: &Path, checksum: &str) -> Result<()> {
    let (algorithm, expected) = checksum.split_once(':').context("a checksum names its algorithm")?;
    let output = Command::new(format!("{algorithm}sum")).arg(archive).output().context("cannot start its program")?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let found = printed.split_whitespace().next().unwrap_or_default().trim_start_matches('\\');
    ensure!(found == expected, "its {algorithm} checksum is {found}, not {expected}");
    Ok(())
}

fn unpack(archive: &Path, url: &str, programs: &[&str], output: &Path) -> Result<()> {
    let mut command = if url.ends_with(".zip") {
        let mut unzip = Command::new("unzip");
        unzip.args(["-q", "-j"]).arg(archive).args(programs).arg("-d").arg(output);
        unzip
    } else {
        let mut tar = Command::new("tar");
        // Removes the archive's directories, whose names contain the version.
        tar.args(["--extract", "--gzip", "--no-anchored", "--transform=s,.*/,,", "--file"])
            .arg(archive)
            .arg("--directory")
            .arg(output)
            .args(programs);

        tar
    };

    let done = command.output().with_context(|| format!("cannot start {}", command.get_program().to_string_lossy()))?;
    // Both report programs that the archive lacks, but the caller checks for the required ones.
    if fs::read_dir(output)?.next().is_none() {
        bail!("{}", String::from_utf8_lossy(&done.stderr).trim());
    }

    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use super::*;

    /// Answers with each of the `failures`, and then with this body and Content-Length. Returns the URL.
    fn serve(failures: &'static [u16], body: Vec<u8>, announced: usize) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/release.tar.gz", listener.local_addr().unwrap());

        let answer = move |status: u16, length: usize, body: &[u8]| {
            let (mut stream, _) = listener.accept().unwrap();
            let request = BufReader::new(&stream).lines().map_while(Result::ok);
            request.take_while(|line| !line.is_empty()).for_each(drop);
            write!(stream, "HTTP/1.1 {status} -\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n").unwrap();
            stream.write_all(body).unwrap();
        };

        std::thread::spawn(move || {
            failures.iter().for_each(|status| answer(*status, 0, b""));
            answer(200, announced, &body);
        });

        url
    }

    /// A release archive and its checksum.
    fn release(directory: &Path) -> (Vec<u8>, String) {
        fs::create_dir_all(directory.join("etcd-v1/docs")).unwrap();
        fs::write(directory.join("etcd-v1/etcd"), "the program").unwrap();
        fs::write(directory.join("etcd-v1/docs/etcd.md"), "not the program").unwrap();

        let archive = directory.join("release.tar.gz");
        let tar = Command::new("tar").arg("-czf").arg(&archive).arg("-C").arg(directory).arg("etcd-v1").status();
        assert!(tar.unwrap().success());

        let sum = Command::new("sha256sum").arg(&archive).output().unwrap();
        let sum = String::from_utf8(sum.stdout).unwrap();
        (fs::read(&archive).unwrap(), format!("sha256:{}", sum.split(' ').next().unwrap()))
    }

    fn fetch_to(directory: &Path, url: &str, checksum: &str) -> Result<Vec<String>> {
        let output = directory.join("output");
        fs::create_dir(&output).unwrap();
        fetch(url, checksum, ["etcd", "etcdctl"].into_iter(), directory, &output)?;
        Ok(fs::read_dir(output).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect())
    }

    #[test]
    fn only_the_programs_are_unpacked() {
        let directory = tempfile::tempdir().unwrap();
        let (body, checksum) = release(directory.path());
        let length = body.len();
        let url = serve(&[], body, length);
        assert_eq!(fetch_to(directory.path(), &url, &checksum).unwrap(), ["etcd"]);
    }

    #[test]
    fn gateway_timeout_is_retried() {
        let directory = tempfile::tempdir().unwrap();
        let (body, checksum) = release(directory.path());
        let length = body.len();
        let url = serve(&[504], body, length);
        assert_eq!(fetch_to(directory.path(), &url, &checksum).unwrap(), ["etcd"]);
    }

    #[test]
    fn wrong_checksum_is_rejected() {
        let directory = tempfile::tempdir().unwrap();
        let (mut body, checksum) = release(directory.path());
        body.push(0);

        let length = body.len();
        let url = serve(&[], body, length);
        let error = format!("{:#}", fetch_to(directory.path(), &url, &checksum).unwrap_err());
        assert!(error.contains("is not the expected release: its sha256 checksum is "), "{error}");
    }

    #[test]
    fn incomplete_download_is_rejected() {
        let directory = tempfile::tempdir().unwrap();
        let (body, checksum) = release(directory.path());
        let length = body.len();
        let url = serve(&[], body[..length / 2].to_vec(), length);
        let error = format!("{:#}", fetch_to(directory.path(), &url, &checksum).unwrap_err());
        assert!(error.starts_with("cannot download http://127.0.0.1:") && error.contains("curl failed"), "{error}");
    }
}
