//! Performs the TLS handshake if the node has a certificate, and rejects plaintext requests with an explanation.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::http::Response;
use rustls::ServerConfig;
use tokio::io::ReadBuf;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

use crate::error::{Error, Refusal};
use crate::http::response;
use crate::net::connection::Wire;
use crate::peers::not_let_in;
use crate::sys::environment::BoxSocket;

/// A connection's byte stream, with or without TLS.
pub type Channel = Either<Wire<BoxSocket>, Encrypted>;
/// A connection's byte stream with TLS.
pub type Encrypted = Box<TlsStream<Wire<BoxSocket>>>;

/// The first byte of a TLS handshake record. No HTTP request starts with it.
const HANDSHAKE: u8 = 0x16;

/// Completes the handshake if `tls` is set. The returned flag is true if the client sent plaintext although TLS is required.
pub async fn open(
    stream: BoxSocket,
    tls: Option<Arc<ServerConfig>>,
    wire: impl FnOnce(BoxSocket) -> Wire<BoxSocket>,
) -> io::Result<(Channel, bool)> {
    let Some(tls) = tls else { return Ok((Either::Left(wire(stream)), false)) };
    let mut first = [0];
    let peeked = std::future::poll_fn(|context| stream.poll_peek(context, &mut ReadBuf::new(&mut first))).await?;
    if peeked > 0 && first != [HANDSHAKE] {
        return Ok((Either::Left(wire(stream)), true));
    }
    let encrypted = TlsAcceptor::from(tls).accept(wire(stream)).await?;
    Ok((Either::Right(Box::new(encrypted)), false))
}

/// The response to a plaintext request on a TLS port.
pub fn speaks_tls() -> Response<Body> {
    let message = "this port accepts only TLS: use https:// instead of http://";
    response::rejection(not_let_in(Refusal::TlsRequired.as_str(), Error::bad_request(message)))
}
