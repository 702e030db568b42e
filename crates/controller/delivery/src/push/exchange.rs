//! The requests on a connection to a pod: its proof, and one push. Answers are read within limits.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::buf::Chain;
use futures::future::{BoxFuture, Fuse, FutureExt};
use http::response::Parts;
use http::{HeaderMap, Request, header, request};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Buf, Bytes};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::rt::{Read, Write};
use parking_lot::Mutex;
use secrecy::ExposeSecret;
use tokio::time::timeout;
use wire::answer::{TokenFault, parse_remedy};
use wire::limits;
use wire::proof::{PROOF_PATH, TOKEN_BYTES_MAX};
use zeroize::Zeroizing;

use crate::ports::{PodConnection, PushRequest, VaultAddress};
use domain::delivery::Answer;
use domain::ids::AttemptId;
use domain::problem::Problem;
use domain::proof::Proof;
use util::causes::with_causes;

/// Vault's own messages have up to 300 characters.
const TEXT_CHARS: usize = 400;

/// Vault's CA bundle, encoded once. It may have almost 1 MiB, and thousands of pushes share it.
#[derive(Default)]
pub(super) struct CaBundle(Mutex<Option<(Arc<VaultAddress>, Bytes)>>);

impl CaBundle {
    pub(super) fn encoded(&self, vault: &Arc<VaultAddress>) -> Bytes {
        let mut last = self.0.lock();
        if let Some((known, cas)) = &*last
            && Arc::ptr_eq(known, vault)
        {
            return cas.clone();
        }

        let cas = Bytes::from_owner(wire::encode_cas(vault.ca_bundle.as_deref().map(str::as_bytes)));
        *last = Some((Arc::clone(vault), cas.clone()));
        cas
    }
}

/// The head of a push, the CA bundle, and the rest.
type Body = Full<Chain<Chain<Bytes, Bytes>, Bytes>>;

pub(super) struct TlsPodConnection {
    peer: SocketAddr,
    sender: SendRequest<Body>,
    /// Moves the bytes. It is polled only during a request, so dropping it closes the connection at once.
    driver: Fuse<BoxFuture<'static, hyper::Result<()>>>,
    pub(super) proof: Proof,
    limit: Duration,
    bundle: Arc<CaBundle>,
}

impl TlsPodConnection {
    /// Sends nothing yet.
    pub(super) async fn new(
        peer: SocketAddr,
        stream: impl Read + Write + Send + Unpin + 'static,
        limit: Duration,
        bundle: Arc<CaBundle>,
    ) -> hyper::Result<Self> {
        let (sender, driver) = http1::Builder::new().max_buf_size(limits::HEAD_BYTES_MAX).handshake(stream).await?;
        Ok(Self { peer, sender, driver: driver.boxed().fuse(), proof: Proof::None, limit, bundle })
    }

    /// Asks for the pod's token. `None` if the answer is something else.
    pub(super) async fn token(&mut self) -> Result<Option<Zeroizing<Vec<u8>>>, ExchangeError> {
        match self.exchange(Request::get(PROOF_PATH), Full::default(), TOKEN_BYTES_MAX).await {
            Ok((head, body)) => Ok(head.status.is_success().then(|| Zeroizing::new(body.into()))),
            Err(ExchangeError::Body(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn exchange(
        &mut self,
        request: request::Builder,
        body: Body,
        max_bytes: usize,
    ) -> Result<(Parts, Bytes), ExchangeError> {
        let request = request.header(header::HOST, self.peer.to_string()).body(body)?;
        let answer = async {
            self.sender.ready().await?;
            let (head, body) = self.sender.send_request(request).await?.into_parts();
            Ok((head, Limited::new(body, max_bytes).collect().await.map_err(ExchangeError::Body)?.to_bytes()))
        };
        tokio::pin!(answer);

        tokio::select! {
            biased;
            ended = &mut self.driver => match (answer.await, ended) {
                // The connection's own error says more than "closed".
                (Err(_), Err(error)) => Err(error.into()),
                (answer, _) => answer,
            },
            answer = &mut answer => answer,
        }
    }
}

#[async_trait]
impl PodConnection for TlsPodConnection {
    fn peer(&self) -> IpAddr {
        self.peer.ip()
    }

    fn proof(&self) -> &Proof {
        &self.proof
    }

    async fn push(mut self: Box<Self>, request: &PushRequest) -> Answer {
        let body = encode(request, self.bundle.encoded(&request.vault));
        let post = Request::post(limits::PATH).header(header::CONTENT_TYPE, limits::CONTENT_TYPE);
        let limit = self.limit;
        match timeout(limit, self.exchange(post, body, limits::ANSWER_BYTES_MAX)).await {
            Ok(Ok((head, body))) => {
                answer(head.status.as_u16(), &head.headers, &body, request.secret.token.expose_secret())
            }
            Ok(Err(error)) => Answer::incomplete(&with_causes(&error)),
            Err(_) => Answer::incomplete(&format!("none within {limit:?}")),
        }
    }
}

/// The token's bytes are wiped when the last reference to them is dropped.
fn encode(request: &PushRequest, cas: Bytes) -> Body {
    let secret = &request.secret;
    let message = wire::Push {
        token: Zeroizing::new(secret.token.expose_secret().to_owned()),
        creation_time: secret.creation_time,
        ttl_secs: secret.ttl_seconds.into(),
        vault_addr: request.vault.address.clone(),
        vault_cas: None,
        attempt: Some(request.attempt.as_str().to_owned()),
        pod_name: Some(request.pod.name.to_string()),
        pod_namespace: Some(request.pod.namespace.to_string()),
        pod_uid: Some(request.pod.uid.to_string()),
        namespace: request.vault.namespace.clone(),
        vault_server_name: request.vault.server_name.clone(),
        vault_key_exchange: request.vault.key_exchange.map(str::to_owned),
        vault_index: secret.index.clone(),
        verify_token: request.verify_token,
    };

    let [head, tail] = message.encode().map(Bytes::from_owner);
    Full::new(head.chain(cas).chain(tail))
}

/// Removes `token` from the text, in case the answer repeats it.
fn answer(status: u16, headers: &HeaderMap, body: &[u8], token: &str) -> Answer {
    let body = String::from_utf8_lossy(body);
    let retry_after = headers.get(header::RETRY_AFTER).and_then(|value| value.to_str().ok()?.trim().parse().ok());

    let shown = |line: &str, most: usize| {
        let line: String = line.chars().filter(|c| !c.is_control()).collect();
        // Replace before truncating: even a part of the token must not be shown.
        let line = if token.is_empty() { line } else { line.replace(token, "[token]") };
        line.chars().take(most).collect::<String>()
    };

    let cause = shown(body.lines().next().unwrap_or_default(), TEXT_CHARS);
    let text = match parse_remedy(&body) {
        Some(remedy) => Problem::new(cause, shown(remedy, TEXT_CHARS)),
        None => cause.into(),
    };

    let named = wire::parse_attempt(&body).map(AttemptId::from);
    let token_used = TokenFault::parse(&body) == Some(TokenFault::Used);
    Answer::complete(status, &text, named, token_used, retry_after.map(Duration::from_secs))
}

/// Why there is no complete answer. No cause contains a byte of the push.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExchangeError {
    #[error("invalid request")]
    Request(#[from] http::Error),
    #[error("the connection broke")]
    Connection(#[from] hyper::Error),
    #[error("the response body could not be read")]
    Body(#[source] Box<dyn std::error::Error + Send + Sync>),
}

#[cfg(test)]
mod fuzz;
