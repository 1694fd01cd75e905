//! A minimal client for each protocol. The official drivers would take a large and unequal share of the CPU.

mod bson;
mod etcd;
mod http;
mod mongo;
mod postgres;
mod session;
mod socket;

use std::net::SocketAddr;

use serde_json::Value;

pub use self::http::Http;
pub use etcd::Etcd;
pub use mongo::Mongo;
pub use postgres::Postgres;

use crate::Result;
use crate::workload::Workload;

/// One client, with one request in flight. Every method checks the reply and fails if it is not the expected one.
pub trait Driver: Sized + Send + 'static {
    /// Connects and completes the handshake, so that neither is measured.
    fn connect(address: SocketAddr) -> impl Future<Output = Result<Self>>;

    /// Returns client number `index` if it shares this client's connection.
    fn share(&self, _index: usize) -> Option<Self> {
        None
    }

    /// Makes a collection ready for inserts, with an ascending index on `indexed` unless that is empty.
    fn create_collection(&mut self, collection: &str, indexed: &[&str]) -> impl Future<Output = Result<()>>;

    fn insert_many(&mut self, collection: &str, documents: &[Value]) -> impl Future<Output = Result<()>>;

    /// Performs one operation on document `number`. The queue uses [`Driver::claim_job`] instead.
    fn execute(&mut self, workload: Workload, number: u32) -> impl Future<Output = Result<()>> + Send;

    /// Marks the next job as taken and returns its `_id`, or `None` if the queue is empty.
    fn claim_job(&mut self) -> impl Future<Output = Result<Option<String>>> + Send {
        async { unsupported(Workload::Queue) }
    }

    fn count_new_jobs(&mut self) -> impl Future<Output = Result<u64>> {
        async { unsupported(Workload::Queue) }
    }
}

fn unsupported<T>(workload: Workload) -> Result<T> {
    Err(format!("the workload {workload:?} is not implemented for this protocol").into())
}

/// The error for a reply that is not the expected one. It quotes the start of the reply.
fn unexpected<T>(reply: &[u8]) -> Result<T> {
    Err(format!("unexpected reply: {}", String::from_utf8_lossy(&reply[..reply.len().min(400)])).into())
}
