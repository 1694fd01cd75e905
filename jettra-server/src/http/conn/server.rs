//! Connections: accepted up to a bound, HTTP/1.1 and HTTP/2 cleartext, finished before the node stops.

use std::io::ErrorKind;
use std::os::fd::AsRawFd as _;
use std::sync::Arc;
use std::time::Duration;

use axum::body::HttpBody as _;
use axum::extract::Request;
use axum::http::Version;
use axum::http::header::UPGRADE;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::GracefulShutdown;
use socket2::SockRef;
use tower::ServiceExt as _;

use crate::auth::FarEnd;
use crate::http::app::App;
use crate::http::conn::connection::{Ends, Wire};
use crate::http::conn::listener::Listener;
use crate::http::conn::request_line::RequestLineFilter;
use crate::http::conn::slots::ConnectionSlots;
use crate::http::conn::tls;
use crate::http::router::router;
use crate::limits;
use crate::peers::Pace;
use crate::sys::fd_limit;
use crate::sys::log_limiter::LogLimiter;

/// Bytes that the kernel holds of an answer beyond what is on its way to the client. With more, a slow client would
/// seem to take nothing for long, and then much at once.
const UNSENT: u32 = 32 << 10;
/// Bytes that HTTP/2 takes of an answer before the client has room for them.
const STREAM_BYTES: usize = 64 << 10;

/// Serves `app` on `listener` until `stop`, then finishes what was accepted, at most for `grace`.
///
/// Where the node has a certificate, only TLS is spoken.
pub async fn serve(app: Arc<App>, listener: Listener, stop: impl Future<Output = ()>, grace: Duration) {
    let places =
        ConnectionSlots::new(app.service.config.max_connections, app.service.config.max_connections_per_address);
    let descriptors = fd_limit::limit().saturating_sub(fd_limit::SPARE);
    let send_timeout = app.service.config.send_timeout;
    let tls = app.service.cluster.tls.clone();
    let router = router(app);
    let graceful = GracefulShutdown::new();
    // Who has not greeted yet when the node stops is not waited for.
    let (greeting, _) = tokio::sync::watch::channel(());
    let (unaccepted, crowded) = (LogLimiter::default(), LogLimiter::default());
    let mut http = Builder::new(TokioExecutor::new());
    let head_timeout = limits::shortened_in_tests(limits::HEAD);
    http.http1().timer(TokioTimer::new()).header_read_timeout(head_timeout).max_buf_size(64 << 10);
    http.http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(limits::STREAMS)
        .max_send_buf_size(STREAM_BYTES)
        // What comes before somebody reads it takes memory: only who is read quickly may send much at once.
        .adaptive_window(true)
        .keep_alive_interval(Some(head_timeout));
    let http = Arc::new(http);
    let mut stop = std::pin::pin!(stop);
    let mut overdue = std::pin::pin!(places.clone().cut_overdue(head_timeout, send_timeout));
    loop {
        // Beyond the bound new connections wait in the kernel's queue, which is bounded as well.
        let accepted = async {
            places.room().await;
            listener.accept().await
        };
        let (stream, peer) = tokio::select! {
            accepted = accepted => match accepted {
                Ok(accepted) => accepted,
                Err(e) => {
                    // A connection that is gone already, or the system has no more open files to give.
                    if !is_gone(&e) {
                        unaccepted.tell(move |times| tracing::warn!(times, error = %e, "failed to accept a connection"));
                        places.cut_one();
                        tokio::time::sleep(Duration::from_millis(50)).await;
                    }
                    continue;
                }
            },
            () = &mut stop => break,
            () = &mut overdue => break,
        };
        // The system gives the lowest number that is free, so the files below this one are open.
        let open = usize::try_from(stream.as_raw_fd()).unwrap_or_default();
        if open >= descriptors {
            unaccepted.tell(move |times| {
                tracing::warn!(
                    times,
                    open,
                    "rejected a connection: the remaining file descriptors are reserved for the log and the store"
                );
            });
            places.cut_one();
            continue;
        }
        let Some(place) = places.take(peer) else {
            crowded.tell(move |times| {
                tracing::warn!(times, from = %peer.ip(), "rejected connections from an address that has reached MaxConnectionsPerAddress");
            });
            continue;
        };
        let Ok(local) = stream.local_addr() else { continue };
        if let Err(e) = stream.set_nodelay(true) {
            tracing::debug!(error = %e, "TCP_NODELAY was not set");
        }
        let socket = SockRef::from(&stream);
        // A client that is no longer there does not say so.
        let set = socket.set_tcp_notsent_lowat(UNSENT).and_then(|()| socket.set_tcp_user_timeout(Some(send_timeout)));
        if let Err(e) = set {
            tracing::debug!(error = %e, "a connection's limits were not set");
        }
        let router = router.clone();
        // How fast this connection may call without a session, as another node that calls does twice.
        let pace = Arc::new(Pace::new(32, Duration::from_millis(50), Duration::from_secs(1)));
        let far = Arc::new(FarEnd::new(peer, local));
        let own = place.connection().clone();
        let (tls, wire) = (tls.server(), move |stream| Wire::new(stream, own, send_timeout));
        let own = place.connection().clone();
        let (http, watcher, mut stops) = (http.clone(), graceful.watcher(), greeting.subscribe());
        let service = move |in_the_clear: bool| {
            hyper::service::service_fn(move |mut request: Request<hyper::body::Incoming>| {
                if request.version() == Version::HTTP_2 {
                    own.carries_streams();
                }
                own.is_of_old(request.version() == Version::HTTP_10);
                request.extensions_mut().insert(own.clone());
                request.extensions_mut().insert(Ends { peer, local });
                request.extensions_mut().insert(pace.clone());
                request.extensions_mut().insert(far.clone());
                // Behind a request that makes another connection of this one, no other request begins.
                let length = request.body().size_hint().exact().filter(|_| !request.headers().contains_key(UPGRADE));
                let asking = own.asks(length);
                let answered = (!in_the_clear).then(|| router.clone().oneshot(request));
                async move {
                    let answered = match answered {
                        Some(answered) => answered.await,
                        None => Ok(tls::speaks_tls()),
                    };
                    drop(asking);
                    answered
                }
            })
        };
        tokio::spawn(async move {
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
            let connection = http.serve_connection_with_upgrades(TokioIo::new(channel), service(in_the_clear));
            let connection = watcher.watch(connection.into_owned());
            tokio::pin!(connection);
            let ended = tokio::select! {
                biased;
                ended = &mut connection => ended,
                () = place.connection().is_cut() => return,
            };
            if let Err(e) = ended {
                tracing::debug!(peer = %peer, error = %e, "connection failed");
            }
        });
    }
    drop((listener, greeting));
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

/// Whether an accept failed because of the connection itself.
fn is_gone(e: &std::io::Error) -> bool {
    matches!(e.kind(), ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset | ErrorKind::Interrupted)
}
