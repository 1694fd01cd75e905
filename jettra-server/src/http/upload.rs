//! A request body of any length, as a blocking reader.

#![allow(clippy::disallowed_methods, reason = "imports and restores are not simulated")]

use std::io::Read;
use std::time::Duration;

use axum::body::BodyDataStream;
use bytes::{Buf as _, Bytes};
use futures_util::StreamExt as _;
use tokio::runtime::Handle;
use tokio::time::Instant;

use super::request::Request;
use crate::error::{Error, Result};

/// The minimum upload rate. An upload holds one of a few slots, which a slow client must not occupy indefinitely.
const MIN_BYTES_PER_MINUTE: usize = 64 << 10;

/// A blocking reader over a streamed request body.
pub struct Upload {
    stream: BodyDataStream,
    left: Bytes,
    runtime: Handle,
    /// The time spent waiting for the client in the current measurement period, during which `came` bytes arrived.
    waited: Duration,
    came: usize,
}

impl Upload {
    /// Takes the streamed body of `request`.
    ///
    /// # Errors
    /// `internal` if the body was already taken.
    pub fn of(request: &Request) -> Result<Upload> {
        let body = request.upload.lock().take();
        let body = body.ok_or_else(|| Error::internal("the request body was already read"))?;
        let (left, runtime) = (Bytes::new(), Handle::current());
        Ok(Upload { stream: body.into_data_stream(), left, runtime, waited: Duration::ZERO, came: 0 })
    }
}

impl Read for Upload {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        while self.left.is_empty() {
            let next = tokio::time::timeout(crate::limits::BODY, self.stream.next());
            let asked = Instant::now();
            let next = self.runtime.block_on(next);
            self.waited += asked.elapsed();
            match next {
                Ok(Some(piece)) => {
                    self.left = piece.map_err(std::io::Error::other)?;
                    self.came += self.left.len();
                    if self.waited > crate::limits::BODY {
                        if self.came < MIN_BYTES_PER_MINUTE {
                            let message =
                                format!("less than {} KiB arrived within a minute", MIN_BYTES_PER_MINUTE >> 10);
                            return Err(std::io::Error::new(std::io::ErrorKind::TimedOut, message));
                        }
                        (self.waited, self.came) = (Duration::ZERO, 0);
                    }
                }
                Ok(None) => return Ok(0),
                Err(_) => return Err(std::io::Error::new(std::io::ErrorKind::TimedOut, "no data arrived for 60 s")),
            }
        }
        let length = buffer.len().min(self.left.len());
        self.left.copy_to_slice(&mut buffer[..length]);
        Ok(length)
    }
}
