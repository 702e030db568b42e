//! `deploy/vault/jwks-to-pem.awk`, against keys that openssl generates and prints.

use std::process::{Command, Output};

use anyhow::{Result, ensure};

use crate::helpers::clusters::deploy;

/// `rsa` and `ec CURVE BYTES` print a new key as a JWK, and append it to `expected.pem`.
pub(super) const GENERATE: &str = r#"
    encoded() { base64 -w0 | tr '+/' '-_' | tr -d =; }
    generate() { openssl genpkey "$@" 2> /dev/null | openssl pkey -pubout | tee -a expected.pem |
        openssl pkey -pubin -outform DER > key.der; }
    rsa() {
        generate -algorithm RSA -pkeyopt rsa_keygen_bits:2048
        printf '{"use":"sig","kty":"RSA","alg":"RS256","n":"%s","e":"AQAB"}' "$(tail -c 261 key.der | head -c 256 | encoded)"
    }
    ec() {
        generate -algorithm EC -pkeyopt ec_paramgen_curve:$1
        printf '{"y":"%s","x":"%s","kty":"EC","crv":"%s"}' \
            "$(tail -c $2 key.der | encoded)" "$(tail -c $(($2 * 2)) key.der | head -c $2 | encoded)" $1
    }
"#;

pub(super) fn converted() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let run = |script: &str| -> Result<Output> {
        let mut shell = Command::new("sh");
        shell.args(["-ec", &format!("{GENERATE}{script}")]).env("AWK", deploy().join("vault/jwks-to-pem.awk"));
        Ok(shell.current_dir(directory.path()).output()?)
    };
    run(r#"echo "{\"keys\":[$(rsa),$(ec P-256 32),$(ec P-384 48),$(ec P-521 66)]}" > jwks"#)?;

    let expected = std::fs::read_to_string(directory.path().join("expected.pem"))?;
    ensure!(expected.matches("BEGIN PUBLIC KEY").count() == 4, "openssl has written {expected}");

    for input in ["cat jwks", r"jq . jwks | sed 's/$/\r/'"] {
        let printed = String::from_utf8(run(&format!("{input} | awk -f \"$AWK\""))?.stdout)?;
        ensure!(printed == expected, "{input} gives\n{printed}\ninstead of\n{expected}");
    }

    for (input, cause) in [
        ("true", "not a complete JWKS"),
        (r#"echo '{"keys":[]}'"#, "not a complete JWKS"),
        ("head -c 600 jwks", "not a complete JWKS"),
        ("sed s/P-521/P-192/ jwks", "neither RSA, nor EC"),
        ("sed s/AQAB/A!/ jwks", "no valid \"e\""),
    ] {
        let output = run(&format!("{input} | awk -f \"$AWK\""))?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(!output.status.success() && output.stdout.is_empty() && said.contains(cause), "{input}: {said}");
    }

    Ok(())
}
