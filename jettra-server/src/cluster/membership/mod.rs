//! Who belongs to the cluster, who votes and who leads. Each change gathers a view, computes a verdict, then acts.
//!
//! - `calls`: routes a membership call to the leader and dispatches it there
//! - `changes`: the queue that serializes changes
//! - `plan`: computes the verdict, as a pure function; `assess`: gathers its input
//! - `operations`: deregister, stop, pause, resume and transfer; `replicas`: promote and demote; `upgrade`: the feature level
//! - `reply`: whether a call has changed its member
//! - `leadership`: leadership transfer
//! - `register`, `handshake`: the leader's side of a join; `join_requests`: nodes that ask to join
//! - `join`: the joining node's side; `replacement`: a member that has lost its log
//! - `formation`: how empty nodes agree on one cluster
//! - `moves`: members whose URL has changed
//! - `admission`: which callers may open a session; `incumbents`: copied and rolled-back data directories

pub mod admission;
pub mod assess;
pub mod calls;
pub mod changes;
pub mod formation;
mod handshake;
pub mod incumbents;
pub mod join;
pub mod join_requests;
pub mod leadership;
pub mod moves;
pub mod operations;
pub mod plan;
pub mod register;
pub mod replacement;
mod replicas;
mod reply;
pub mod upgrade;

use std::sync::Arc;

use self::admission::Admission;
use self::calls::Dispatcher;
use self::changes::Changes;
use self::formation::survey::Survey;
use self::join_requests::JoinRequests;
use super::local::node::LocalNode;
use super::routing::Routing;
use super::status::Monitoring;

/// The components that manage membership.
pub struct Members {
    pub changes: Arc<Changes>,
    pub dispatcher: Arc<Dispatcher>,
    pub join_requests: Arc<JoinRequests>,
    pub admission: Arc<Admission>,
    pub survey: Survey,
}

impl Members {
    pub fn new(local: &Arc<LocalNode>, routing: &Routing, status: &Monitoring) -> Self {
        let changes = Changes::new(local, &routing.writer, &status.events);
        let dispatcher = Dispatcher::new(local, &routing.forwarder, &status.audit, &changes);
        let join_requests = JoinRequests::new(&dispatcher);
        let admission = Admission::new(local);
        Members { changes, dispatcher, join_requests, admission, survey: Survey::new(local) }
    }
}
