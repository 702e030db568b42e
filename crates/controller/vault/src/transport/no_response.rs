//! Turns errors of the TLS and HTTP libraries into messages that name the address and say what to do.

use std::io::ErrorKind;

use crypto::request_error::{find, has_kind};
use rustls::Error::{AlertReceived, InvalidCertificate, InvalidMessage};
use rustls::{AlertDescription as Alert, CertificateError as Certificate};
use wire::words;

use domain::problem::Problem;

/// `causes` describes `error`. `issuers` is the expected issuer of Vault's certificate.
pub(crate) fn no_response(address: &str, error: &reqwest::Error, causes: &str, issuers: &str) -> Problem {
    if let Some(problem) = find(error).next().and_then(|error| tls_problem(address, error, causes, issuers)) {
        return problem;
    }

    // A TLS server answers a request in plain text with an alert, which is not HTTP.
    if address.starts_with("http://") && find(error).any(hyper::Error::is_parse) {
        return expects_tls(address);
    }

    let remedy = if error.is_dns() {
        "correct the host in vault.addr, or the DNS configuration"
    } else if has_kind(error, ErrorKind::ConnectionRefused) {
        "check that Vault listens on the host and port in vault.addr"
    } else if error.is_connect() && has_kind(error, ErrorKind::UnexpectedEof) {
        "check whether Vault uses http:// while vault.addr has https://, or a proxy or firewall closes the connection"
    } else {
        "check vault.addr, and that no firewall or NetworkPolicy blocks the connection"
    };
    Problem::new(words::unreachable(address, causes), remedy)
}

fn tls_problem(address: &str, error: &rustls::Error, causes: &str, issuers: &str) -> Option<Problem> {
    let (why, remedy) = match error {
        // The server answered the handshake with text.
        InvalidMessage(_) => {
            let remedy = "write http:// in vault.addr, or enable TLS in Vault";
            return Some(Problem::new(words::speaks_http(address), remedy));
        }
        // A CA with the right name but another key shows as a bad signature.
        InvalidCertificate(Certificate::UnknownIssuer | Certificate::BadSignature) => (
            format!("{causes}: it was not issued by {issuers}"),
            "configure the CA that issued Vault's certificate: a file in vault.tls.caCert, or a PKI mount in \
             vault.tls.vaultCABackends",
        ),
        InvalidCertificate(error) => (causes.to_owned(), certificate_remedy(error)),
        AlertReceived(Alert::CertificateRequired) => (
            format!("{causes}: Vault requires a client certificate"),
            "set vault.tls.clientCert and vault.tls.clientKey",
        ),
        AlertReceived(Alert::UnknownCA | Alert::BadCertificate) => (
            format!("{causes}: Vault does not trust the certificate of the controller"),
            "vault.tls.clientCert must be signed by a CA in tls_client_ca_file of Vault's listener",
        ),
        AlertReceived(Alert::CertificateExpired) => (
            format!("{causes}: Vault rejects the controller's certificate as expired or not yet valid"),
            "renew vault.tls.clientCert, or correct Vault's clock",
        ),
        _ => return None,
    };
    Some(Problem::new(words::unreachable(address, &why), remedy))
}

fn certificate_remedy(error: &Certificate) -> &'static str {
    match error {
        Certificate::NotValidForName | Certificate::NotValidForNameContext { .. } => {
            "if it is the right certificate, set vault.tls.serverName to a name in it"
        }
        Certificate::NotValidYet | Certificate::NotValidYetContext { .. } => {
            "correct this machine's clock, or wait until the certificate is valid"
        }
        Certificate::Expired | Certificate::ExpiredContext { .. } => {
            "renew Vault's certificate, or correct this machine's clock"
        }
        Certificate::InvalidPurpose | Certificate::InvalidPurposeContext { .. } => {
            "give Vault a certificate whose extended key usage includes serverAuth"
        }
        _ => "check the certificate that is served at vault.addr",
    }
}

/// The address begins with `http://`, but the server expects TLS.
pub(crate) fn expects_tls(address: &str) -> Problem {
    Problem::new(words::speaks_https(address), "write https:// in vault.addr")
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;
    use crate::options::Tls;
    use crate::transport::tls::{Trust, client_config};

    /// The text of the error is misleading on purpose: only its type may decide.
    async fn problem(address: &str) -> Problem {
        let tls = client_config(&Trust::Public, &Tls::default()).unwrap();
        let client = reqwest::Client::builder().no_proxy().tls_backend_preconfigured(tls).build().unwrap();
        let error = client.get(address).send().await.unwrap_err();
        no_response(address, &error, "expired dns", "a public CA")
    }

    /// A TLS record with a fatal alert.
    fn alert(description: Alert) -> Vec<u8> {
        vec![21, 3, 3, 0, 2, 2, description.into()]
    }

    #[tokio::test]
    async fn the_type_of_an_error_decides_the_remedy() {
        for (scheme, answer, remedy) in [
            ("https", b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec(), "write http://"),
            ("https", Vec::new(), "closes the connection"),
            ("https", alert(Alert::CertificateRequired), "vault.tls.clientKey"),
            ("https", alert(Alert::UnknownCA), "tls_client_ca_file"),
            ("https", alert(Alert::CertificateExpired), "renew vault.tls.clientCert"),
            ("https", alert(Alert::InternalError), "firewall"),
            ("http", alert(Alert::DecodeError), "write https://"),
        ] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = format!("{scheme}://{}", listener.local_addr().unwrap());

            let serve = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                stream.read_u8().await.unwrap();
                stream.write_all(&answer).await.unwrap();
                stream.shutdown().await.unwrap();
                stream
            };
            let (problem, _open) = tokio::join!(problem(&address), serve);
            assert!(problem.remedy().unwrap().contains(remedy) && problem.cause().contains(&address), "{problem}");
        }

        let closed = TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();

        let problem = problem(&format!("https://{}", closed.local_addr().unwrap())).await;
        assert!(problem.remedy().unwrap().contains("listen"), "{problem}");
    }

    #[test]
    fn certificate_errors_have_their_own_remedies() {
        let problem =
            |error| tls_problem("https://v", &InvalidCertificate(error), "invalid", "the CA \"root\"").unwrap();
        for (error, remedy) in [
            (Certificate::Expired, "renew"),
            (Certificate::NotValidYet, "wait"),
            (Certificate::NotValidForName, "vault.tls.serverName"),
            (Certificate::InvalidPurpose, "serverAuth"),
            (Certificate::UnknownIssuer, "vault.tls.caCert"),
        ] {
            assert!(problem(error).remedy().unwrap().contains(remedy), "{remedy}");
        }

        assert!(problem(Certificate::BadSignature).cause().ends_with("was not issued by the CA \"root\""));
    }
}
