//! Percent-encodes the characters in HTTP/1 request lines that the URI parser would reject.
//!
//! Many clients put unescaped JSON into the query string (`?filter={"total":1}`), so this filter encodes quotes, `<`, `>`
//! and spaces before hyper sees them. It expects a request line only at the start of a connection, and after a request
//! that was fully received and handled. Bodies and pipelined requests pass through unchanged.

use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::net::connection::{AuthLevel, Connection};

/// The maximum length of a buffered request line. After a longer one, the rest of the connection passes through unchanged.
const MAX_LINE_BYTES: usize = 64 << 10;
/// The size of each read while a request line is expected.
const READ_BYTES: usize = 8 << 10;

/// A stream wrapper that encodes request lines as they are read.
pub struct RequestLineFilter<S> {
    stream: S,
    connection: Arc<Connection>,
    place: Phase,
    /// The number of request lines so far.
    heads: u64,
    /// The bytes that were read from `stream` but not returned yet.
    ready: BytesMut,
}

/// The part of a request that the next bytes belong to.
enum Phase {
    /// The request line, with the bytes received so far.
    First(Vec<u8>),
    /// The headers. The flag is true while the current line is empty.
    Head(bool),
    /// After the headers, with the number of bytes received since.
    Body(u64),
    /// Filtering has ended, for example because the connection uses HTTP/2 or comes from another node.
    Other,
}

impl<S> RequestLineFilter<S> {
    pub fn new(stream: S, connection: Arc<Connection>) -> Self {
        RequestLineFilter { stream, connection, place: Phase::First(Vec::new()), heads: 0, ready: BytesMut::new() }
    }

    /// Returns the underlying stream and the buffered bytes.
    pub fn into_parts(self) -> (S, BytesMut) {
        (self.stream, self.ready)
    }

    /// Starts to expect a request line if the previous request is complete.
    fn turn(&mut self) {
        let Phase::Body(came) = self.place else { return };
        if self.connection.auth_level() == AuthLevel::Node {
            self.place = Phase::Other;
        } else if self.connection.has_whole(self.heads, came) {
            self.place = Phase::First(Vec::new());
        }
    }

    /// Consumes part of a request line. If the line is complete, encodes it and buffers the bytes after it.
    fn begin(&mut self, read: &[u8]) {
        let Phase::First(line) = &mut self.place else { return };
        let Some(end) = read.iter().position(|byte| *byte == b'\n') else {
            line.extend_from_slice(read);
            if line.len() > MAX_LINE_BYTES {
                self.ready.extend_from_slice(line);
                self.place = Phase::Other;
            }
            return;
        };
        let (last, rest) = read.split_at(end + 1);
        // Nearly every line arrives in one piece.
        let line = if line.is_empty() {
            last
        } else {
            line.extend_from_slice(last);
            &line[..]
        };

        let is_http2 = line.starts_with(b"PRI ");
        encode(line, &mut self.ready);
        self.ready.extend_from_slice(rest);
        self.heads += 1;
        self.place = if is_http2 { Phase::Other } else { Phase::Head(true) };
        self.pass(rest);
    }

    /// Tracks the end of the headers and the length of the body.
    fn pass(&mut self, read: &[u8]) {
        match &mut self.place {
            Phase::Head(is_empty) => {
                for (at, byte) in read.iter().enumerate() {
                    match byte {
                        b'\n' if *is_empty => {
                            self.place = Phase::Body((read.len() - at - 1) as u64);
                            return;
                        }
                        b'\n' => *is_empty = true,
                        b'\r' => {}
                        _ => *is_empty = false,
                    }
                }
            }
            Phase::Body(came) => *came += read.len() as u64,
            Phase::First(_) | Phase::Other => {}
        }
    }
}

/// Appends a request line such as `GET /path?query HTTP/1.1` to `out`, with its target encoded.
fn encode(line: &[u8], out: &mut BytesMut) {
    let begin = line.iter().position(|byte| *byte == b' ').map_or(line.len(), |at| at + 1);
    let end = line.windows(6).rposition(|part| part == b" HTTP/").filter(|end| *end >= begin).unwrap_or(begin);
    out.extend_from_slice(&line[..begin]);
    let mut copied = begin;
    for (at, byte) in (begin..).zip(&line[begin..end]) {
        let escape = match byte {
            b'"' => b"%22",
            b'<' => b"%3C",
            b'>' => b"%3E",
            b' ' => b"%20",
            _ => continue,
        };
        out.extend_from_slice(&line[copied..at]);
        out.extend_from_slice(escape);
        copied = at + 1;
    }
    out.extend_from_slice(&line[copied..]);
}

impl<S: AsyncRead + Unpin> AsyncRead for RequestLineFilter<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let this = self.get_mut();
        loop {
            if !this.ready.is_empty() {
                let length = this.ready.len().min(buffer.remaining());
                buffer.put_slice(&this.ready.split_to(length));
                return Poll::Ready(Ok(()));
            }
            this.turn();
            let Phase::First(line) = &mut this.place else {
                let before = buffer.filled().len();
                ready!(Pin::new(&mut this.stream).poll_read(context, buffer))?;
                this.pass(&buffer.filled()[before..]);
                return Poll::Ready(Ok(()));
            };
            let mut space = [std::mem::MaybeUninit::uninit(); READ_BYTES];
            let mut read = ReadBuf::uninit(&mut space);
            ready!(Pin::new(&mut this.stream).poll_read(context, &mut read))?;
            if read.filled().is_empty() {
                // At the end of the stream, pass on the incomplete line for hyper to reject.
                this.ready.extend_from_slice(line);
                this.place = Phase::Other;
                if this.ready.is_empty() {
                    return Poll::Ready(Ok(()));
                }
            }
            this.begin(read.filled());
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for RequestLineFilter<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

    use super::*;

    fn connected() -> (RequestLineFilter<DuplexStream>, DuplexStream, Arc<Connection>) {
        let (near, far) = tokio::io::duplex(100_000);
        let connection = Arc::new(Connection::new(SocketAddr::from(([127, 0, 0, 1], 1)), false));
        (RequestLineFilter::new(near, connection.clone()), far, connection)
    }

    /// Writes `sent` in small chunks and asserts that the filter yields `wanted`.
    async fn read(lines: &mut RequestLineFilter<DuplexStream>, far: &mut DuplexStream, sent: &str, wanted: &str) {
        for piece in sent.as_bytes().chunks(7) {
            far.write_all(piece).await.unwrap();
        }
        let mut came = vec![0; wanted.len()];
        lines.read_exact(&mut came).await.unwrap();
        assert_eq!(String::from_utf8_lossy(&came), wanted);
    }

    #[tokio::test]
    async fn quotes_and_blanks_in_a_query_are_encoded_and_nothing_else_is() {
        let (mut lines, mut far, connection) = connected();
        let head = " HTTP/1.1\r\nHost: \"a\" <b>\r\n\r\n";
        let (raw, encoded) = (r#"/q?f={"a": {"$gt":1}}&s=<>"#, "/q?f={%22a%22:%20{%22$gt%22:1}}&s=%3C%3E");
        read(&mut lines, &mut far, &format!("GET {raw}{head}"), &format!("GET {encoded}{head}")).await;
        drop(connection.begin_request(Some(0)));
        // A body that looks like a request line is not encoded.
        let post = "POST /d HTTP/1.1\r\nContent-Length: 21\r\n\r\nGET /\"x\" HTTP/1.1\r\n\r\n";
        read(&mut lines, &mut far, post, post).await;
        drop(connection.begin_request(Some(21)));
        read(&mut lines, &mut far, &format!("GET {raw}{head}"), &format!("GET {encoded}{head}")).await;
        // Bytes pass through unchanged while a request is in progress, and after a body of unknown length.
        let asking = connection.begin_request(Some(0));
        read(&mut lines, &mut far, post, post).await;
        drop(asking);
        drop(connection.begin_request(None));
        read(&mut lines, &mut far, post, post).await;
    }

    #[tokio::test]
    async fn what_is_no_request_goes_on_as_it_is() {
        let (mut lines, mut far, _) = connected();
        let preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\"\"\n\"\"\n";
        read(&mut lines, &mut far, preface, preface).await;
        let (mut lines, mut far, _) = connected();
        far.write_all(b"GET \"").await.unwrap();
        drop(far);
        let mut came = String::new();
        lines.read_to_string(&mut came).await.unwrap();
        assert_eq!(came, "GET \"");
    }
}
