//! The first lines of requests, as clients write them: many put JSON into a query as it is (`?filter={"total":1}`), and what
//! reads URLs takes no quotes, no `<`, no `>` and no blanks there. They are percent-encoded on their way.
//!
//! A first line is looked for only where one can begin: at the beginning of a connection, and behind a request whose whole
//! body has come and which is answered. What is sent ahead of that goes on as it is.

use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::net::connection::{AuthLevel, Connection};

/// Bytes of the longest first line that is looked at.
const LONGEST: usize = 64 << 10;
/// Bytes that are read at once while one is looked for.
const STEP: usize = 8 << 10;

/// The bytes of a connection, with first lines that can be read.
pub struct RequestLineFilter<S> {
    stream: S,
    connection: Arc<Connection>,
    place: Place,
    /// How many heads have begun.
    heads: u64,
    /// What was read and not given on yet.
    ready: BytesMut,
}

/// Where in a request the bytes are that come next.
enum Place {
    /// In its first line, of which this has come.
    First(Vec<u8>),
    /// In a later line of its head; whether nothing of that has come.
    Head(bool),
    /// So many bytes behind the head.
    Body(u64),
    /// Where no requests begin that way: HTTP/2, or other nodes.
    Other,
}

impl<S> RequestLineFilter<S> {
    pub fn new(stream: S, connection: Arc<Connection>) -> Self {
        RequestLineFilter { stream, connection, place: Place::First(Vec::new()), heads: 0, ready: BytesMut::new() }
    }

    /// The stream itself, and what was read of it and not given on.
    pub fn into_parts(self) -> (S, BytesMut) {
        (self.stream, self.ready)
    }

    /// Looks whether another request can begin.
    fn turn(&mut self) {
        let Place::Body(came) = self.place else { return };
        if self.connection.shown() == AuthLevel::Node {
            self.place = Place::Other;
        } else if self.connection.has_whole(self.heads, came) {
            self.place = Place::First(Vec::new());
        }
    }

    /// Takes bytes of a first line, and what came with them.
    fn begin(&mut self, read: &[u8]) {
        let Place::First(line) = &mut self.place else { return };
        let Some(end) = read.iter().position(|byte| *byte == b'\n') else {
            line.extend_from_slice(read);
            if line.len() > LONGEST {
                self.ready.extend_from_slice(line);
                self.place = Place::Other;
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
        self.place = if is_http2 { Place::Other } else { Place::Head(true) };
        self.pass(rest);
    }

    /// Follows bytes behind a first line.
    fn pass(&mut self, read: &[u8]) {
        match &mut self.place {
            Place::Head(is_empty) => {
                for (at, byte) in read.iter().enumerate() {
                    match byte {
                        b'\n' if *is_empty => {
                            self.place = Place::Body((read.len() - at - 1) as u64);
                            return;
                        }
                        b'\n' => *is_empty = true,
                        b'\r' => {}
                        _ => *is_empty = false,
                    }
                }
            }
            Place::Body(came) => *came += read.len() as u64,
            Place::First(_) | Place::Other => {}
        }
    }
}

/// Writes a first line, `GET /path?query HTTP/1.1`, with its target encoded.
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
            let Place::First(line) = &mut this.place else {
                let before = buffer.filled().len();
                ready!(Pin::new(&mut this.stream).poll_read(context, buffer))?;
                this.pass(&buffer.filled()[before..]);
                return Poll::Ready(Ok(()));
            };
            let mut space = [std::mem::MaybeUninit::uninit(); STEP];
            let mut read = ReadBuf::uninit(&mut space);
            ready!(Pin::new(&mut this.stream).poll_read(context, &mut read))?;
            if read.filled().is_empty() {
                // The end. What is no whole line is for others to refuse.
                this.ready.extend_from_slice(line);
                this.place = Place::Other;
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
#[allow(clippy::unwrap_used)]
mod tests {
    use std::net::SocketAddr;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

    use super::*;

    fn connected() -> (RequestLineFilter<DuplexStream>, DuplexStream, Arc<Connection>) {
        let (near, far) = tokio::io::duplex(100_000);
        let connection = Arc::new(Connection::new(SocketAddr::from(([127, 0, 0, 1], 1)), false));
        (RequestLineFilter::new(near, connection.clone()), far, connection)
    }

    /// Sends `sent` in pieces, and reads what becomes of it.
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
        drop(connection.asks(Some(0)));
        // The next request, with a body that looks like one.
        let post = "POST /d HTTP/1.1\r\nContent-Length: 21\r\n\r\nGET /\"x\" HTTP/1.1\r\n\r\n";
        read(&mut lines, &mut far, post, post).await;
        drop(connection.asks(Some(21)));
        read(&mut lines, &mut far, &format!("GET {raw}{head}"), &format!("GET {encoded}{head}")).await;
        // While one is answered, and behind a body whose end nobody knows, all goes on as it is.
        let asking = connection.asks(Some(0));
        read(&mut lines, &mut far, post, post).await;
        drop(asking);
        drop(connection.asks(None));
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
