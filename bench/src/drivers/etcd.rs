//! etcd's gRPC API. The field numbers are those of `etcdserverpb/rpc.proto`. A collection is a key prefix.

use std::net::SocketAddr;

use bytes::Bytes;
use h2::client::SendRequest;
use http::{Request, Uri};
use memchr::memmem;
use serde_json::Value;

use super::{Driver, socket, unexpected, unsupported};
use crate::Result;
use crate::documents::{FILLING_BYTES, filling, key};
use crate::workload::Workload;

/// Applications multiplex their requests over few connections, which etcd serves faster than many.
const CLIENTS_PER_CONNECTION: usize = 16;
/// etcd's default `--max-txn-ops`.
const MAX_TRANSACTION_OPERATIONS: usize = 128;
const WINDOW_BYTES: u32 = 4 << 20;

/// The tags of `key` and `value` in `PutRequest` and `RangeRequest`.
const KEY: u8 = 1 << 3 | 2;
const VALUE: u8 = 2 << 3 | 2;
/// The tags of `TxnRequest.success` and `RequestOp.request_put`.
const SUCCESS: u8 = 2 << 3 | 2;
const REQUEST_PUT: u8 = 2 << 3 | 2;
/// `RangeRequest.serializable` with the value true.
const SERIALIZABLE: [u8; 2] = [7 << 3, 1];

#[derive(Clone)]
pub struct Etcd {
    connection: SendRequest<Bytes>,
    put: Uri,
    range: Uri,
    transaction: Uri,
}

impl Etcd {
    /// Makes a unary call and returns the response message with its five-byte prefix.
    async fn call(&self, method: &Uri, message: &[u8]) -> Result<Vec<u8>> {
        let request = Request::post(method).header("content-type", "application/grpc").header("te", "trailers");
        let (response, mut stream) = self.connection.clone().ready().await?.send_request(request.body(())?, false)?;
        stream.send_data([&[0], &(message.len() as u32).to_be_bytes()[..], message].concat().into(), true)?;

        let (head, mut body) = response.await?.into_parts();
        let mut reply = Vec::new();
        while let Some(chunk) = body.data().await.transpose()? {
            body.flow_control().release_capacity(chunk.len())?;
            reply.extend_from_slice(&chunk);
        }
        // A call that fails at once has its status in the headers.
        let trailers = body.trailers().await?.unwrap_or(head.headers);
        match trailers.get("grpc-status") {
            Some(status) if status == "0" => Ok(reply),
            _ => unexpected(format!("{trailers:?}").as_bytes()),
        }
    }
}

/// The Lock service of `v3lockpb/v3lock.proto`, which runs etcd's mutex on the server.
impl Etcd {
    /// Grants the lease `id`, which must be from 1 to 127, for an hour.
    pub async fn grant_lease(&self, id: u8) -> Result<()> {
        const ONE_HOUR: [u8; 3] = [1 << 3, 0x90, 0x1c];
        let request = [&ONE_HOUR[..], &[2 << 3, id]].concat();
        self.call(&self.method("/etcdserverpb.Lease/LeaseGrant")?, &request).await.map(drop)
    }

    pub async fn lock(&self, name: &str, lease: u8) -> Result<()> {
        let request = [field(KEY, name.as_bytes()), vec![2 << 3, lease]].concat();
        self.call(&self.method("/v3lockpb.Lock/Lock")?, &request).await.map(drop)
    }

    pub async fn unlock(&self, name: &str, lease: u8) -> Result<()> {
        let request = field(KEY, format!("{name}/{lease:x}").as_bytes());
        self.call(&self.method("/v3lockpb.Lock/Unlock")?, &request).await.map(drop)
    }

    fn method(&self, path: &'static str) -> Result<Uri> {
        let mut parts = self.put.clone().into_parts();
        parts.path_and_query = Some(http::uri::PathAndQuery::from_static(path));
        Ok(Uri::from_parts(parts)?)
    }
}

impl Driver for Etcd {
    async fn connect(address: SocketAddr) -> Result<Etcd> {
        let stream = socket::connect(address).await?;
        let (connection, io) =
            h2::client::Builder::new().initial_connection_window_size(WINDOW_BYTES).handshake(stream).await?;
        // If the connection fails, its calls report the error.
        tokio::spawn(io);
        let method = |name| format!("http://{address}/etcdserverpb.KV/{name}").parse();
        Ok(Etcd { connection, put: method("Put")?, range: method("Range")?, transaction: method("Txn")? })
    }

    fn share(&self, index: usize) -> Option<Etcd> {
        (!index.is_multiple_of(CLIENTS_PER_CONNECTION)).then(|| self.clone())
    }

    async fn create_collection(&mut self, _collection: &str, _indexed: &[&str]) -> Result<()> {
        Ok(())
    }

    async fn insert_many(&mut self, collection: &str, documents: &[Value]) -> Result<()> {
        for batch in documents.chunks(MAX_TRANSACTION_OPERATIONS) {
            let mut transaction = Vec::new();
            for document in batch {
                let id = document["_id"].as_str().ok_or("a document has no _id")?;
                transaction.extend(field(SUCCESS, &field(REQUEST_PUT, &put_request(collection, id))));
            }
            self.call(&self.transaction, &transaction).await?;
        }
        Ok(())
    }

    async fn execute(&mut self, workload: Workload, number: u32) -> Result<()> {
        let (collection, id) = (workload.collection(), key(number));
        let options: &[u8] = match workload {
            Workload::Put => return self.call(&self.put, &put_request(collection, &id)).await.map(drop),
            Workload::Get => &[],
            Workload::LocalGet => &SERIALIZABLE,
            _ => return unsupported(workload),
        };
        let reply = self.call(&self.range, &[&key_field(collection, &id), options].concat()).await?;
        let has_value = reply.len() > FILLING_BYTES && memmem::find(&reply, id.as_bytes()).is_some();
        if has_value { Ok(()) } else { unexpected(&reply) }
    }
}

fn put_request(collection: &str, id: &str) -> Vec<u8> {
    [key_field(collection, id), field(VALUE, filling().as_bytes())].concat()
}

fn key_field(collection: &str, id: &str) -> Vec<u8> {
    field(KEY, format!("{collection}/{id}").as_bytes())
}

/// Encodes a length-delimited Protocol Buffers field.
fn field(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut encoded = Vec::with_capacity(content.len() + 4);
    encoded.push(tag);
    let mut length = content.len();
    while length >= 0x80 {
        encoded.push(length as u8 | 0x80);
        length >>= 7;
    }
    encoded.push(length as u8);
    encoded.extend_from_slice(content);
    encoded
}
