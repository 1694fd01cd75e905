//! Votes and appends over plain TCP, one at a time like the server's on a short link.
//!
//! A message is `length u32 | kind u8 | content`.

use std::io;
use std::net::Ipv4Addr;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, Stream, StreamExt};
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse};
use openraft::{RaftNetworkFactory, RaftNetworkV2};
use serde::de::DeserializeOwned;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::raft::commit_notices::CommitNotices;
use crate::raft::log::Member;
use crate::raft::messages::{self, AppendResponse};
use crate::raft::types::TypeConfig;
use crate::raft::wire::{read_append, write_append};
use crate::{MAX_MESSAGE_BYTES, Raft};

type Socket = BufReader<TcpStream>;
type RpcResult<T> = Result<T, RPCError<TypeConfig>>;

const APPEND: u8 = 0;
const VOTE: u8 = 1;

async fn send(socket: &mut Socket, kind: u8, write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>) -> io::Result<()> {
    let mut message = Vec::with_capacity(1024);
    message.extend([0, 0, 0, 0, kind]);
    write(&mut message)?;
    let length = message.len() as u32 - 5;
    message[..4].copy_from_slice(&length.to_be_bytes());
    socket.write_all(&message).await
}

async fn receive(socket: &mut Socket) -> io::Result<(u8, Bytes)> {
    let (length, kind) = (socket.read_u32().await? as usize, socket.read_u8().await?);
    if length > MAX_MESSAGE_BYTES {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut content = vec![0; length];
    socket.read_exact(&mut content).await?;
    Ok((kind, content.into()))
}

/// Answers the calls of another node.
pub async fn serve(raft: Raft, socket: TcpStream) -> crate::Result<()> {
    let mut socket = BufReader::new(socket);
    loop {
        let (kind, content) = receive(&mut socket).await?;
        let response = match kind {
            APPEND => serde_json::to_vec(&AppendResponse::from(raft.append_entries(read_append(content)?).await?))?,
            _ => {
                let request: messages::VoteRequest = serde_json::from_slice(&content)?;
                serde_json::to_vec(&messages::VoteResponse::from(raft.vote(request.for_voter(None)).await?))?
            }
        };
        send(&mut socket, kind, |out| io::Write::write_all(out, &response)).await?;
    }
}

pub struct Network {
    pub first_port: u16,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, _: &Member) -> Connection {
        Connection { port: self.first_port + target as u16, idle: None }
    }
}

pub struct Connection {
    port: u16,
    /// A call takes the socket, so that a canceled or failed call closes it.
    idle: Option<Socket>,
}

impl Connection {
    async fn call<T: DeserializeOwned>(
        &mut self,
        kind: u8,
        write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>,
    ) -> RpcResult<T> {
        let exchange = async {
            let mut socket = match self.idle.take() {
                Some(socket) => socket,
                None => {
                    let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).await?;
                    socket.set_nodelay(true)?;
                    BufReader::new(socket)
                }
            };
            send(&mut socket, kind, write).await?;
            let (_, response) = receive(&mut socket).await?;
            self.idle = Some(socket);
            Ok(serde_json::from_slice(&response)?)
        };
        exchange.await.map_err(|error: io::Error| Unreachable::new(&error).into())
    }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> RpcResult<AppendResult<TypeConfig>> {
        let response: AppendResponse = self.call(APPEND, |out| write_append(out, &request)).await?;
        response
            .into_result(request.prev_log_id, request.last_log_id())
            .map_err(|error| Unreachable::new(&error).into())
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, RpcResult<BoxStream<'s, RpcResult<AppendResult<TypeConfig>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let input = stream::unfold((CommitNotices::default(), input.fuse()), |(mut notices, mut input)| async {
            Some((notices.next(&mut input).await?, (notices, input)))
        });
        stream_append_sequential(self, input.boxed(), option)
    }

    async fn vote(&mut self, request: VoteRequest<TypeConfig>, _: RPCOption) -> RpcResult<VoteResponse<TypeConfig>> {
        let request = messages::VoteRequest::from(request);
        let response: messages::VoteResponse = self.call(VOTE, |out| Ok(serde_json::to_writer(out, &request)?)).await?;
        Ok(response.into())
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<TypeConfig>,
        _: SnapshotOf<TypeConfig, ()>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        Err(Unreachable::new(&io::Error::from(io::ErrorKind::Unsupported)).into())
    }
}
