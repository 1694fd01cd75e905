//! Serves HTTP/1 and HTTP/2 on accepted connections, and drains them when the node stops.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::HttpBody as _;
use axum::extract::Request;
use axum::http::Version;
use axum::http::header::{CONNECTION, HeaderValue, UPGRADE};
use futures_util::TryFutureExt as _;
use futures_util::future::BoxFuture;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::GracefulShutdown;

use crate::auth::FarEnd;
use crate::http::app::App;
use crate::http::conn::info::{ConnectionInfo, Ends};
use crate::http::conn::request_line::RequestLineFilter;
use crate::http::conn::{request_body, tls};
use crate::http::router::Router;
use crate::limits;
use crate::net::acceptor::{Accepted, Acceptor};
use crate::net::connection::Wire;
use crate::peers::Pace;
use crate::sys::task;

/// The maximum number of response bytes that HTTP/2 buffers per stream.
const STREAM_BYTES: usize = 64 << 10;

/// Serves `app` on the connections of `acceptor` until `stop`, then finishes what was accepted, at most for `grace`.
///
/// If the node has a certificate, only TLS connections are served.
pub async fn serve(app: Arc<App>, acceptor: Acceptor, stop: impl Future<Output = ()>, grace: Duration) {
    let send_timeout = app.service.config.send_timeout;
    let tls = app.service.cluster.tls.clone();
    let cluster = app.service.cluster.clone();
    let router = Arc::new(Router::new(app));
    let graceful = GracefulShutdown::new();
    // Dropping this sender at shutdown closes the connections that have not completed their handshake.
    let (greeting, _) = tokio::sync::watch::channel(());

    let mut http = Builder::new(TokioExecutor::new());
    let head_timeout = limits::shortened_in_tests(limits::HEAD);
    http.http1().timer(TokioTimer::new()).header_read_timeout(head_timeout).max_buf_size(64 << 10);
    http.http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(limits::STREAMS)
        .max_send_buf_size(STREAM_BYTES)
        // Unread request data takes memory, so the flow-control window starts small and grows with the throughput.
        .adaptive_window(true)
        .keep_alive_interval(Some(head_timeout));
    let http = Arc::new(http);
    let mut stop = std::pin::pin!(stop);
    let mut overdue = std::pin::pin!(acceptor.slots().clone().cut_overdue(head_timeout, send_timeout));
    loop {
        let Accepted { stream, peer, local, slot: place } = tokio::select! {
            accepted = acceptor.next() => accepted,
            () = &mut stop => break,
            () = &mut overdue => break,
        };
        let (router, cluster) = (router.clone(), cluster.clone());
        let info = Arc::new(ConnectionInfo {
            connection: place.connection().clone(),
            last_login: 0.into(),
            ends: Ends { peer, local },
            far_end: Arc::new(FarEnd::new(peer, local)),
            // A node needs two such calls to open a session.
            pace: Pace::new(32, Duration::from_millis(50), Duration::from_secs(1)),
        });
        let own = place.connection().clone();
        let (tls, wire) = (tls.server(), move |stream| Wire::new(stream, own, send_timeout));
        let own = place.connection().clone();
        let (http, watcher, mut stops) = (http.clone(), graceful.watcher(), greeting.subscribe());
        let service = move |in_the_clear: bool| {
            hyper::service::service_fn(move |request: Request<hyper::body::Incoming>| {
                if request.version() == Version::HTTP_2 {
                    own.carries_streams();
                }
                own.set_http_10(request.version() == Version::HTTP_10);
                // No request follows an upgrade. An unknown length keeps the request line filter from expecting one.
                let length = request.body().size_hint().exact().filter(|_| !request.headers().contains_key(UPGRADE));
                let asking = own.begin_request(length);
                // A TCP load balancer can move a client to another node only when the client reconnects.
                let closes = request.version() == Version::HTTP_11
                    && !request.uri().path().starts_with("/raft/")
                    && cluster.local.lifecycle.is_draining();
                let (parts, body) = request.into_parts();
                let (body, unread) = request_body::lend(body);
                let request = Request::from_parts(parts, body);
                let answered = (!in_the_clear).then(|| router.call(info.clone(), request));
                async move {
                    let mut response = match answered {
                        Some(answered) => answered.await,
                        None => tls::speaks_tls(),
                    };
                    drop(asking);
                    unread.discard();
                    if closes {
                        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                    }
                    Ok::<_, Infallible>(response)
                }
            })
        };
        task::spawn(async move {
            let opened = tokio::select! {
                biased;
                opened = tls::open(stream, tls, wire) => opened,
                () = place.connection().is_cut() => return,
                _ = stops.changed() => return,
            };
            let (channel, in_the_clear) = match opened {
                Ok(opened) => opened,
                Err(e) => return tracing::debug!(peer = %peer, error = %e, "TLS handshake failed"),
            };
            let channel = RequestLineFilter::new(channel, place.connection().clone());
            let serving: BoxFuture<'static, ()> = {
                let connection = http.serve_connection_with_upgrades(TokioIo::new(channel), service(in_the_clear));
                let connection = watcher.watch(connection.into_owned());
                Box::pin(
                    connection.unwrap_or_else(move |e| tracing::debug!(peer = %peer, error = %e, "connection failed")),
                )
            };
            tokio::select! {
                biased;
                () = serving => {}
                () = place.connection().is_cut() => {}
            }
        });
    }
    drop((acceptor, greeting));
    let finished = async {
        tokio::select! {
            () = graceful.shutdown() => {}
            () = overdue => {}
        }
    };
    if tokio::time::timeout(grace, finished).await.is_err() {
        tracing::warn!(grace = ?grace, "some requests did not finish before shutdown");
    }
}
