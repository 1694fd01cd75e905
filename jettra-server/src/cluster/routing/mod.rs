//! How reads and writes reach the leader.
//!
//! - `call`: a request's principal and deadline; `permission`: checks that the principal is still authorized
//! - `assumed_models`: the value models in which a request was parsed
//! - `messages`, `cluster_call`: the work that a node sends to the leader
//! - `forward`: runs work here if this node leads, and otherwise on the leader; `forward_batch`: lets concurrent writes share a call
//! - `consistency`: waits until a read is as fresh as requested
//! - `leases`: orders writers that conflict
//! - `admission`: lets cheap writes pass expensive ones; `proposer`: puts a command into the log in its turn
//! - `write`: checks and submits commands; `redaction`: hides the ids in errors from callers who may not read
//! - `library_changes`: the definitions that must not be logged beside older members

pub mod admission;
pub mod assumed_models;
pub mod call;
pub mod cluster_call;
pub mod consistency;
pub mod entry_memory;
pub mod forward;
pub mod forward_batch;
pub mod leases;
mod library_changes;
pub mod messages;
pub mod permission;
mod proposer;
pub mod redaction;
pub mod write;

use std::sync::Arc;

use self::admission::Admission;
use self::consistency::ReadBarrier;
use self::forward::Forwarder;
use self::leases::Leases;
use self::proposer::Proposer;
use self::write::Writer;
use super::local::clock::ClusterClock;
use super::local::disk_guard::DiskGuard;
use super::local::node::LocalNode;

/// The components of the read and write paths.
pub struct Routing {
    pub reads: Arc<ReadBarrier>,
    pub leases: Arc<Leases>,
    pub admission: Arc<Admission>,
    pub writer: Arc<Writer>,
    pub forwarder: Arc<Forwarder>,
}

impl Routing {
    pub fn new(local: &Arc<LocalNode>, disk: &Arc<DiskGuard>, clock: &Arc<ClusterClock>) -> Self {
        let forwarder = Forwarder::new(local);
        let reads = ReadBarrier::new(local, &forwarder);
        let leases = Leases::new(local, &forwarder);
        let admission = Admission::new(local);
        let proposer = Proposer { admission: admission.clone(), gate: leases.gate.clone(), clock: clock.clone() };
        let writer = Writer::new(local, disk, clock, &forwarder, &reads, proposer);
        Routing { reads, leases, admission, writer, forwarder }
    }
}
