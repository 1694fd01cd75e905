//! A dedicated connection between two nodes, with encrypted, length-prefixed messages in both directions.
//!
//! `length u32 | sealed message`

use std::io;

use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::StreamKey;
use super::seal::SEAL;
use crate::sys::blocking::{MAX_WORKER_BYTES, off_runtime_if};

/// The size of a message's length prefix.
const LENGTH_BYTES: usize = 4;
/// Bytes written between two reports of progress.
const PROGRESS_BYTES: usize = 256 << 10;
/// The size of a receive buffer, unless a message needs more.
const BUFFER_BYTES: usize = 64 << 10;
/// A buffer with less free space is replaced.
const MIN_READ_BYTES: usize = 1 << 10;

/// This node's two halves of a connection.
pub struct Line<R, W> {
    /// The outgoing half.
    pub sender: Sender<W>,
    /// The incoming half.
    pub receiver: Receiver<R>,
}

/// Sends messages.
pub struct Sender<W> {
    io: W,
    key: StreamKey,
    position: u64,
    message: Vec<u8>,
}

impl<W: AsyncWrite + Unpin> Sender<W> {
    /// A sender that encrypts with `key`.
    pub fn new(io: W, key: StreamKey) -> Self {
        Sender { io, key, position: 0, message: Vec::new() }
    }

    /// Encrypts and sends the message that `write` appends to the buffer.
    ///
    /// # Errors
    /// Errors of `write` and of the connection, which is unusable afterwards.
    pub async fn send(&mut self, write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>) -> io::Result<()> {
        self.send_with_progress(0, write, || {}).await
    }

    /// Like [`Sender::send`], and calls `progress` whenever the connection has accepted more bytes. The message
    /// has at most about `expected_bytes`.
    pub(crate) async fn send_with_progress(
        &mut self,
        expected_bytes: usize,
        write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>,
        progress: impl Fn(),
    ) -> io::Result<()> {
        let is_large = expected_bytes > MAX_WORKER_BYTES;
        self.message.clear();
        off_runtime_if(is_large, || {
            self.message.reserve(LENGTH_BYTES + expected_bytes + SEAL);
            self.message.extend_from_slice(&[0; LENGTH_BYTES]);
            write(&mut self.message).map(|()| self.key.seal_behind(LENGTH_BYTES, self.position, &mut self.message))
        })?;

        self.position += 1;
        let length =
            u32::try_from(self.message.len() - LENGTH_BYTES).map_err(|_| io::Error::other("a message is too long"))?;
        self.message[..LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
        for chunk in self.message.chunks(PROGRESS_BYTES) {
            self.io.write_all(chunk).await?;
            progress();
            // A fast connection is always ready, and heartbeats may be waiting for this thread.
            if is_large {
                tokio::task::yield_now().await;
            }
        }
        // TLS may have buffered a part.
        self.io.flush().await?;
        // Releases the memory of a large message.
        self.message.shrink_to(1 << 20);
        Ok(())
    }
}

/// Receives messages.
pub struct Receiver<R> {
    io: R,
    key: StreamKey,
    position: u64,
    buffer: BytesMut,
    max_bytes: usize,
}

impl<R: AsyncRead + Unpin> Receiver<R> {
    /// A receiver that decrypts with `key`. `read` holds bytes already taken from `io`, and `max_bytes` limits each message.
    pub fn new(io: R, key: StreamKey, read: &[u8], max_bytes: usize) -> Self {
        Receiver { io, key, position: 0, buffer: BytesMut::from(read), max_bytes }
    }

    /// The next message, or `None` if the peer has closed the connection. Cancel-safe.
    ///
    /// # Errors
    /// Connection errors; a message that is too long or fails authentication.
    pub async fn next(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            if let Some(head) = self.buffer.first_chunk::<LENGTH_BYTES>() {
                let length = u32::from_be_bytes(*head) as usize;
                if length > self.max_bytes + SEAL {
                    return Err(io::Error::other(format!("a message of {length} bytes exceeds the limit")));
                }
                if self.buffer.len() >= LENGTH_BYTES + length {
                    self.buffer.advance(LENGTH_BYTES);
                    let sealed = self.buffer.split_to(length);
                    let opened = off_runtime_if(length > MAX_WORKER_BYTES, || self.key.open_in(self.position, sealed));
                    self.position += 1;
                    return opened.map(Some).ok_or_else(|| io::Error::other("a message failed authentication"));
                }
                self.buffer.reserve(LENGTH_BYTES + length - self.buffer.len());
            } else {
                self.prepare_buffer();
            }
            if self.io.read_buf(&mut self.buffer).await? == 0 {
                return match self.buffer.is_empty() {
                    true => Ok(None),
                    false => Err(io::ErrorKind::UnexpectedEof.into()),
                };
            }
        }
    }

    /// Log entries keep their buffer alive, so it is filled before another is allocated.
    fn prepare_buffer(&mut self) {
        let spare = self.buffer.capacity() - self.buffer.len();
        if !self.buffer.try_reclaim(BUFFER_BYTES) && spare < MIN_READ_BYTES {
            self.buffer.reserve(BUFFER_BYTES);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Key;
    use super::*;

    fn key() -> Key {
        Key::new(|purpose| *blake3::hash(purpose.as_bytes()).as_bytes())
    }

    #[tokio::test]
    async fn retained_messages_share_a_buffer() {
        let (near, far) = tokio::io::duplex(1_000);
        let mut sender = Sender::new(near, key().stream(1));
        let mut receiver = Receiver::new(far, key().stream(1), &[], 1_000);

        let mut messages = Vec::new();
        for byte in 0..100 {
            sender.send(|out| io::Write::write_all(out, &[byte; 300])).await.unwrap();
            messages.push(receiver.next().await.unwrap().unwrap());
        }

        for (byte, message) in (0..100).zip(&messages) {
            assert_eq!(message[..], [byte; 300]);
            assert!(message.as_ptr().addr().abs_diff(messages[0].as_ptr().addr()) < BUFFER_BYTES);
        }
    }

    #[tokio::test]
    async fn messages_of_any_length_come_in_order_and_nobody_changes_one() {
        let (near, mut far) = tokio::io::duplex(100);
        let mut sender = Sender::new(near, key().stream(1));
        let sending = tokio::spawn(async move {
            for length in [0usize, 1, 100, 5_000] {
                let write = |out: &mut Vec<u8>| {
                    out.resize(out.len() + length, 7);
                    Ok(())
                };
                sender.send(write).await.unwrap();
            }
        });
        let mut all = Vec::new();
        far.read_to_end(&mut all).await.unwrap();
        sending.await.unwrap();
        let mut receiver = Receiver::new(&all[10..], key().stream(1), &all[..10], 5_000);
        for length in [0usize, 1, 100, 5_000] {
            assert_eq!(receiver.next().await.unwrap().unwrap(), vec![7; length]);
        }
        assert_eq!(receiver.next().await.unwrap(), None);
        assert!(Receiver::new(&all[20..], key().stream(1), &[], 5_000).next().await.is_err(), "the second first");
        assert!(Receiver::new(&all[..10], key().stream(1), &[], 5_000).next().await.is_err(), "a part");
        all[9] ^= 1;
        assert!(Receiver::new(&all[..], key().stream(1), &[], 5_000).next().await.is_err());
        let too_long = (6_000u32 + SEAL as u32).to_be_bytes();
        assert!(Receiver::new(&too_long[..], key().stream(1), &[], 5_000).next().await.is_err());
    }
}
