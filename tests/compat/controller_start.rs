//! controller-start.txt: valid and invalid arguments and configuration files.

use anyhow::{Result, bail, ensure};
use support::process::Exited;

use crate::helpers::case::Case;
use crate::helpers::controller::{program, run_with_file};
use crate::helpers::vectors::{Section, same_version_line, sections};

/// Exit code for mistakes in arguments and configuration. The Go version exits with 1 or 255.
const USAGE: i32 = 2;
/// Exit code if the API server or Vault cannot be used, as in the Go version.
const UNUSABLE: i32 = 1;

const GOOD: &str = "vault: {addr: 'http://127.0.0.1:8200', token: hvs.CANARY}\n\
                    kubernetes: {watchNamespace: default, serviceNamespace: default, service: kubernetes}\n";

/// A configuration file, the expected exit code, and texts that the message must contain.
type File = (&'static str, i32, &'static [&'static str]);

/// The files of each recorded start. Some have several, because the recorded one did not match its title.
const FILES: &[(&str, &[File])] = &[
    ("bad yaml", &[("vault: {addr: ]", USAGE, &["line 1", "did not find expected node content"])]),
    (
        "contradictory",
        &[(
            "vault:\n  addr: http://127.0.0.1:8200\n  token: hvs.CANARY\n  tls: {vaultCABackends: root-ca, caCert: /etc/hosts}\n\
             kubernetes: {watchNamespace: default, serviceNamespace: default, service: kubernetes}\n\
             prometheus:\n  tls: {vaultCertBackend: a, certFile: /b, vaultCABackends: c, caCert: /d}\n",
            USAGE,
            &[
                "prometheus.tls.vaultCertBackend",
                "prometheus.tls.certFile",
                "vault.tls.vaultCABackends",
                "vault.tls.caCert",
                "prometheus.tls.vaultCABackends",
                "prometheus.tls.caCert",
                "needs a serving certificate",
            ],
        )],
    ),
    (
        "half TLS, token from unset env",
        &[
            // The recorded file, which is not valid YAML.
            (
                "vault: {addr: a, tls: {vaultCABackends: [b, caCert: c}",
                USAGE,
                &["line 1", "did not find expected ',' or ']'"],
            ),
            // The file that the title describes.
            (
                "vault: {addr: 'http://127.0.0.1:8200', token: '$UNSET_TOKEN'}\n\
                 kubernetes: {watchNamespace: default, serviceNamespace: default, service: kubernetes}\n\
                 prometheus: {tls: {vaultCertBackend: pki}}\n",
                USAGE,
                &["vault.token", "prometheus.tls.vaultCertBackend", "prometheus.tls.vaultCertRole"],
            ),
        ],
    ),
    (
        "scraper CA without certificate",
        &[(
            "vault: {addr: 'http://127.0.0.1:8200', token: hvs.CANARY}\n\
             kubernetes: {watchNamespace: default, serviceNamespace: default, service: kubernetes}\n\
             prometheus: {tls: {vaultCABackends: root-ca}}\n",
            USAGE,
            &["prometheus.tls.vaultCABackends", "needs a serving certificate"],
        )],
    ),
    // An invalid regular expression is a mistake in the configuration: exit code 2.
    (
        "bad regexp",
        &[(
            "vault: {addr: 'http://127.0.0.1:8200', token: hvs.CANARY}\n\
             kubernetes: {watchNamespace: '~(', serviceNamespace: default, service: kubernetes}\n",
            USAGE,
            &["kubernetes.watchNamespace"],
        )],
    ),
    ("not in a cluster", &[(GOOD, UNUSABLE, &["not inside a Kubernetes cluster"])]),
];

pub(crate) fn cases() -> Vec<Case> {
    let one = |section: Section| Case::of(section, move |_| check(section));
    sections("controller-start.txt").into_iter().map(one).collect()
}

async fn check(section: Section) -> Result<()> {
    let recorded_success = section.exit_code() == Some(0);
    match section.title {
        "version" => {
            ensure!(recorded_success, "recorded as a failure");
            let ended = run(&["version"]).await?;
            ended.expect(0, &[])?;
            return same_version_line(&ended.out, section);
        }
        "no config in cwd" => run(&[]).await?.expect(USAGE, &["kubernetes-vault.yml"])?,
        "missing file" => {
            for arguments in [["--config=/nope.yml"].as_slice(), &["--config", "/nope.yml"]] {
                run(arguments).await?.expect(USAGE, &["/nope.yml", "No such file or directory"])?;
            }
        }
        // The README of the Go version shows this form, but its binary rejects it. The controller accepts it.
        "single dash -config" => {
            for arguments in [["-config=/nope.yml"].as_slice(), &["-config", "/nope.yml"]] {
                run(arguments).await?.expect(USAGE, &["/nope.yml", "No such file or directory"])?;
            }
        }
        "bad log level" => log_level().await?,
        "empty" => {
            let keys = regex::Regex::new(r"\* (\S+) is required")?;
            let message = section.message().unwrap_or_default();
            let keys: Vec<_> = keys.captures_iter(&message).map(|found| found[1].to_owned()).collect();
            ensure!(keys.len() == 5, "the recorded message has another form: {message}");
            let texts: Vec<_> = keys.iter().map(String::as_str).collect();
            run_with_file("", &[]).await?.expect(USAGE, &texts)?;
        }
        title => {
            let Some((_, files)) = FILES.iter().find(|(known, _)| *known == title) else {
                bail!("no case for this section");
            };
            for (file, code, texts) in *files {
                let ended = run_with_file(file, &[]).await?;
                ended.expect(*code, texts)?;
                ensure!(!ended.printed().contains("CANARY"), "a secret got out:\n{}", ended.printed());
            }
        }
    }

    ensure!(!recorded_success, "recorded as a success");
    Ok(())
}

/// The Go version accepts `debug` and `error`. The controller also accepts `info` and `warn`.
async fn log_level() -> Result<()> {
    run(&["--log-level", "loud"]).await?.expect(USAGE, &["loud", "debug", "error"])?;
    for level in ["debug", "info", "warn", "error"] {
        run(&["--log-level", level, "--config=/nope.yml"]).await?.expect(USAGE, &["/nope.yml"])?;
    }
    Ok(())
}

/// Runs the controller without a configuration file.
async fn run(arguments: &[&str]) -> Result<Exited> {
    let directory = tempfile::tempdir()?;
    program(arguments, &[], directory.path())?.wait().await
}
