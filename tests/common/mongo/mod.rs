//! A minimal client for MongoDB's wire protocol. It shares no code with the server's `mongo` module.
//!
//! It needs the server's dependencies, so it is not part of `common`, which the shell's tests also compile.
//!
//! - `message`: encodes requests
//! - `reply`: interprets replies
//! - `scram`: logs in

// Each test binary uses a part of this.
#![allow(dead_code, unused_imports)]

mod message;
mod reply;
mod scram;

use std::io;

use bson::spec::BinarySubtype;
use bson::{Binary, Document, doc};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

pub use message::{HEADER_BYTES, Message, OP_MSG, OP_QUERY, OP_REPLY, frame, header, query};
pub use reply::{Reply, code, integer};

trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Stream for T {}

/// One connection to a node. Its methods have no timeout; after a cancelled call it must be dropped.
pub struct Connection {
    stream: Box<dyn Stream>,
    last_request: i32,
}

impl Connection {
    /// Connects to `host:port` without a handshake.
    pub async fn open(address: &str) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Connection::over(stream))
    }

    /// Uses an open stream, such as one with TLS.
    pub fn over(stream: impl AsyncRead + AsyncWrite + Unpin + Send + Sync + 'static) -> Self {
        Connection { stream: Box::new(stream), last_request: 0 }
    }

    /// Runs a command that must get a reply, whether a success or an error.
    pub async fn run(&mut self, db: &str, command: Document) -> Reply {
        let name = command.keys().next().cloned();
        self.try_run(db, command).await.unwrap_or_else(|error| panic!("no reply to {name:?}: {error}"))
    }

    pub async fn try_run(&mut self, db: &str, command: Document) -> io::Result<Reply> {
        self.exchange(&Message::new(db, command)).await
    }

    /// Sends a message and reads the reply to it.
    pub async fn exchange(&mut self, message: &Message) -> io::Result<Reply> {
        self.send(message).await?;
        let reply = self.receive().await?;
        assert_eq!((reply.opcode, reply.response_to), (OP_MSG, self.last_request), "{reply}");
        Ok(reply)
    }

    pub async fn send(&mut self, message: &Message) -> io::Result<()> {
        self.last_request += 1;
        self.send_bytes(&message.encode(self.last_request)).await
    }

    pub async fn send_bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes).await
    }

    /// Closes the sending half, so that the node reads the end of the stream.
    pub async fn finish(&mut self) -> io::Result<()> {
        self.stream.shutdown().await
    }

    /// Reads the next reply. Panics if it is malformed.
    pub async fn receive(&mut self) -> io::Result<Reply> {
        let length = self.stream.read_i32_le().await?;
        let mut bytes = length.to_le_bytes().to_vec();
        bytes.resize(usize::try_from(length).unwrap(), 0);
        self.stream.read_exact(&mut bytes[4..]).await?;
        Ok(Reply::decode(&bytes))
    }
}

/// A new value for `lsid`.
pub fn session_id() -> Document {
    doc! { "id": Binary { subtype: BinarySubtype::Uuid, bytes: uuid::Uuid::new_v4().as_bytes().to_vec() } }
}

/// Makes `command` the retryable write `number` of a session.
pub fn retryable(mut command: Document, session: &Document, number: i64) -> Document {
    command.insert("lsid", session.clone());
    command.insert("txnNumber", number);
    command
}

/// Makes `command` a part of the transaction `number` of a session.
pub fn in_transaction(command: Document, session: &Document, number: i64, is_first: bool) -> Document {
    let mut command = retryable(command, session, number);
    if is_first {
        command.insert("startTransaction", true);
    }
    command.insert("autocommit", false);
    command
}
