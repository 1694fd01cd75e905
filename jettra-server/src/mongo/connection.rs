//! One connection: its TLS handshake, its login, and its messages, which are answered one after the other.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::client::{Channel, Client, Login};
use super::failure::{self, Cause, Effect, Recovery};
use super::frame::{self, HEADER_BYTES, Header, Message};
use super::memory::{self, RawBody, SMALL_MESSAGE_BYTES};
use super::server::Server;
use super::{commands, dispatch, fields};
use crate::auth::{FarEnd, Origin};
use crate::error::Error;
use crate::limits;
use crate::net::acceptor::Accepted;
use crate::net::connection::{Connection, Wire};
use crate::service::budgets::upload::{MAX_DISCARD_TIME, MAX_DISCARDED_BYTES, Received};

const READ_BUFFER_BYTES: usize = 4 << 10;

/// Limits the rate of replies that a single request can cause.
const MIN_HELLO_WAIT: Duration = Duration::from_millis(100);
/// After an error, a driver avoids the node until the next reply, so that reply must come soon.
const MAX_HELLO_WAIT: Duration = Duration::from_secs(1);

/// Serves a connection until it ends, or until it is idle after `stop`.
pub async fn serve(
    server: Arc<Server>,
    Accepted { stream, peer, local, slot }: Accepted,
    id: i64,
    stop: CancellationToken,
) {
    let _open = server.counters.open(id, slot.connection().clone());
    let connection = slot.connection().clone();
    let wire = Wire::new(stream, connection.clone(), server.service.config.send_timeout);
    let client = Client::new(id, Origin::direct(FarEnd::new(peer, local)), Channel::Connection(connection.clone()));
    let run = async {
        let Some(tls) = server.service.cluster.tls.server() else {
            return converse(&server, &client, &connection, wire, &stop).await;
        };
        match stop.run_until_cancelled(TlsAcceptor::from(tls).accept(wire)).await {
            Some(encrypted) => Box::pin(converse(&server, &client, &connection, encrypted?, &stop)).await,
            None => Ok(()),
        }
    };
    tokio::select! {
        biased;
        ended = run => ended.unwrap_or_else(|error| tracing::debug!(%peer, %error, "MongoDB connection failed")),
        () = slot.connection().is_cut() => {}
    }
    if client.is_load_balanced.load(Ordering::Relaxed) {
        Box::pin(release_pinned(&server, &client)).await;
    }
}

/// Ends the cursor and the transactions of a closed connection. Behind a load balancer, a driver cannot return to this
/// node to end them.
async fn release_pinned(server: &Server, client: &Client) {
    let cursor = client.pinned_cursor.lock().take();
    if let Some((id, context)) = cursor {
        server.close_cursor(&context, id);
    }
    server.transactions.abort_pinned(&server.service, client.id).await;
}

async fn converse(
    server: &Server,
    client: &Client,
    connection: &Arc<Connection>,
    stream: impl AsyncRead + AsyncWrite + Unpin + Send,
    stop: &CancellationToken,
) -> io::Result<()> {
    let mut stream = BufReader::with_capacity(READ_BUFFER_BYTES, stream);
    let mut head = [0; HEADER_BYTES];
    while !matches!(*client.login.lock(), Login::Revoked) {
        match stop.run_until_cancelled(stream.read_exact(&mut head)).await {
            Some(Err(error)) if error.kind() != io::ErrorKind::UnexpectedEof => return Err(error),
            Some(Ok(_)) => {}
            _ => break,
        }
        let header = Header::parse(&head).map_err(io::Error::other)?;
        let asking = connection.begin_request(None);

        // No time limit covers the wait for the client's bytes.
        let (body, mut memory) = if head.len() + header.body_bytes <= SMALL_MESSAGE_BYTES {
            let mut body = vec![0; header.body_bytes];
            timeout(limits::BODY, stream.read_exact(&mut body)).await??;
            *client.received.lock() = Instant::now();
            (Bytes::from(body), None)
        } else {
            let announced = Instant::now();
            let wants_reply = frame::wants_reply(stream.buffer());
            let mut rest = (&mut stream).take(header.body_bytes as u64);
            let received = Box::pin(memory::receive(server, client, &header, &mut rest)).await;
            let unread = rest.limit();
            match received {
                Ok(Received { bytes, permit, upload_time }) => {
                    *client.received.lock() = announced + upload_time;
                    (bytes, Some(permit))
                }
                // The driver repeats the message, possibly on this connection.
                Err(error) if wants_reply && Cause::of(&error) == Cause::BUSY => {
                    send_rejection(&mut stream, &header, &error).await?;
                    discard(&mut stream, unread).await?;
                    continue;
                }
                Err(error) => return reject(&mut stream, &header, unread, error).await,
            }
        };
        server.counters.requests.add(1);
        server.counters.bytes_in.add(head.len() + body.len());
        let message = match Message::parse(&header, &body) {
            Ok(message) => message,
            Err(error) => return reject(&mut stream, &header, 0, error).await,
        };

        // A monitor counts as idle, and holds no part of the memory budget.
        if let Some(interval) = reply_interval(server, &message).filter(|_| memory.is_none()) {
            drop(asking);
            serve_monitor(server, client, &mut stream, &header, &message, interval).await?;
            continue;
        }
        // A query ends when its client disconnects. A write runs to its end, unless the write queue drops it.
        let is_canceled = async {
            let has_left = message.wants_reply && stream.fill_buf().await.map_or(true, <[u8]>::is_empty);
            if has_left {
                client.submitter.leave();
            }
            has_left && dispatch::is_query(&message)
        };
        let raw = RawBody { bytes: &body, permit: memory.as_mut() };
        let reply = tokio::select! {
            biased;
            reply = dispatch::execute(server, client, &message, Some(raw)) => reply,
            true = is_canceled => break,
        };

        if message.wants_reply {
            drop((body, memory));
            memory::send(server, &header, reply, &mut stream).await?;
        }
    }
    Ok(())
}

/// Replies to an awaitable `hello` after `interval`, a change of the topology or the start of a drain, and repeatedly if the client allows it.
async fn serve_monitor(
    server: &Server,
    client: &Client,
    stream: &mut (impl AsyncBufRead + AsyncWrite + Unpin),
    header: &Header,
    message: &Message<'_>,
    interval: Duration,
) -> io::Result<()> {
    let mut version = topology_version(message.body.as_bytes());
    loop {
        tokio::select! {
            () = topology_changed(server, client, version) => {}
            () = tokio::time::sleep(interval) => {}
            () = server.service.cluster.local.lifecycle.draining() => {}
            // The client has closed the connection.
            Ok(true) = async { stream.fill_buf().await.map(<[u8]>::is_empty) } => return Ok(()),
        }
        let reply = dispatch::execute(server, client, message, None).await;
        version = topology_version(&reply);
        let continues = message.allows_stream && is_success(&reply);
        stream.write_all(&if continues { header.streamed_reply(&reply) } else { header.reply(&reply) }).await?;
        stream.flush().await?;
        if !continues {
            return Ok(());
        }
    }
}

/// Answers a message that was not executed, and ends the connection once the client has sent its `unread` bytes.
async fn reject(
    stream: &mut (impl AsyncBufRead + AsyncWrite + Unpin),
    header: &Header,
    unread: u64,
    error: Error,
) -> io::Result<()> {
    send_rejection(stream, header, &error).await?;
    stream.shutdown().await?;
    discard(stream, unread.min(MAX_DISCARDED_BYTES)).await.ok();
    Err(io::Error::other(error))
}

async fn send_rejection(stream: &mut (impl AsyncWrite + Unpin), header: &Header, error: &Error) -> io::Result<()> {
    let reply = failure::reply(error, "", Recovery::RetryWrite, Effect::None).finish();
    stream.write_all(&header.reply(&reply)).await?;
    stream.flush().await
}

/// Skips the rest of a rejected message, because a driver reads the reply only after it has sent everything.
async fn discard(stream: &mut (impl AsyncBufRead + Unpin), bytes: u64) -> io::Result<()> {
    let mut rest = stream.take(bytes);
    let mut sink = tokio::io::sink();
    timeout(MAX_DISCARD_TIME, tokio::io::copy_buf(&mut rest, &mut sink)).await??;
    Ok(())
}

/// How long to delay each reply, if `message` is an awaitable `hello` from a driver that already knows this process.
/// This is the streaming protocol of MongoDB's server monitoring specification.
///
/// A driver that polls would notice a draining node only at its next `hello`, 10 s later by default. If the reply has a
/// `topologyVersion`, the driver keeps an awaitable `hello` pending instead, which the node fails as soon as it drains.
fn reply_interval(server: &Server, message: &Message<'_>) -> Option<Duration> {
    let (name, _) = message.body.iter().next()?.ok()?;
    if !commands::is_hello(name.as_str()) || !message.wants_reply {
        return None;
    }
    let process = message.body.get_document("topologyVersion").ok()?.get_object_id("processId").ok()?;
    let wait = u64::try_from(fields::integer(message.body.get("maxAwaitTimeMS").ok()??)?).ok()?;
    (process == server.process_id).then(|| Duration::from_millis(wait).clamp(MIN_HELLO_WAIT, MAX_HELLO_WAIT))
}

/// Whether a reply reports success. A failure ends the stream.
fn is_success(reply: &[u8]) -> bool {
    bson::RawDocument::from_bytes(reply).is_ok_and(|reply| reply.get_f64("ok").is_ok_and(|ok| ok > 0.0))
}

/// The version of the topology that a request or a reply describes.
fn topology_version(document: &[u8]) -> Option<i64> {
    bson::RawDocument::from_bytes(document).ok()?.get_document("topologyVersion").ok()?.get_i64("counter").ok()
}

/// Completes once a monitor that knows this version needs a new reply. A router's topology never changes.
async fn topology_changed(server: &Server, client: &Client, version: Option<i64>) {
    match client.replica_set(server).zip(version) {
        Some((set, version)) => set.changed_since(version).await,
        None => std::future::pending().await,
    }
}
