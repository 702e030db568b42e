//! Timeouts of connections, with paused time. Uses pipes, because paused time does not work with sockets.

use std::net::Ipv4Addr;

use axum::routing::get;
use tokio::io::{AsyncWriteExt, DuplexStream, copy, duplex, sink, split};
use tokio::time::Instant;

use super::*;
use crate::tests::{Rejections, mk_config};

const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Smaller than the page.
const PIPE_BYTES: usize = 4 << 10;

const REQUEST: &[u8] = b"GET / HTTP/1.1\r\nHost: x\r\n\r\n";

/// How long the client at the other end of `pipe` is served.
async fn served_for(pipe: DuplexStream, options: Options) -> Duration {
    let page = || async { vec![b'x'; 1 << 20] };
    let serving = Serving { routes: Router::new().route("/", get(page)), options, warned: LogLimit::default() };
    let began = Instant::now();
    timeout(60 * CONNECTION_TIMEOUT, serving.admit(pipe, HERE)).await.expect("the connection has no time limit");
    began.elapsed()
}

#[tokio::test(start_paused = true)]
async fn unfinished_handshakes_time_out() {
    let (_tell, config) = watch::channel(Some(mk_config()));
    let observer = Arc::new(Rejections::default());
    let (_silent, pipe) = duplex(PIPE_BYTES);
    let lasted = served_for(pipe, Options { tls: Some(config), observer: Some(observer.clone()) }).await;
    assert!((HANDSHAKE_TIMEOUT..2 * HANDSHAKE_TIMEOUT).contains(&lasted), "{lasted:?}");
    assert_eq!(*observer.0.lock(), ["handshake_timeout"]);
}

// A scraper whose CA was removed must authenticate again.
#[tokio::test(start_paused = true)]
async fn busy_connections_have_a_maximum_lifetime() {
    let (client_end, pipe) = duplex(PIPE_BYTES);
    let ((mut answers, mut asks), mut nowhere) = (split(client_end), sink());
    let asking = async {
        while asks.write_all(REQUEST).await.is_ok() {
            sleep(Duration::from_secs(1)).await;
        }
    };
    let (lasted, _, ()) = tokio::join!(served_for(pipe, Options::default()), copy(&mut answers, &mut nowhere), asking);
    assert!((CONNECTION_TIMEOUT..=CONNECTION_TIMEOUT + LAST_ANSWER_TIMEOUT).contains(&lasted), "{lasted:?}");
}

#[tokio::test(start_paused = true)]
async fn slow_readers_are_disconnected() {
    let (mut client_end, pipe) = duplex(PIPE_BYTES);
    client_end.write_all(REQUEST).await.unwrap();
    let lasted = served_for(pipe, Options::default()).await;
    assert!((CONNECTION_TIMEOUT..CONNECTION_TIMEOUT + 2 * LAST_ANSWER_TIMEOUT).contains(&lasted), "{lasted:?}");
}
