//! The state that all connections share.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use bson::oid::ObjectId;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::counters::Counters;
use super::listing_state::Listing;
use super::recent_sessions::RecentSessions;
use super::sessions::Transactions;
use super::stream_state::ChangeStream;
use super::tail_state::TailableCursor;
use super::topology::ReplicaSet;
use crate::service::cursors::{self, Registry};
use crate::service::sessions::{SessionOwner, SessionSet, SessionUse};
use crate::service::{Context, Service};
use crate::sys::opaque::Opaque;

/// The interval at which the node looks for a leader.
const TICK: Duration = Duration::from_millis(100);
const EXPIRY_TICKS: u64 = 50;
/// Room in a message for the command around its largest document.
const COMMAND_BYTES: usize = 64 << 10;
/// The bytes by which a result may exceed a document, as in MongoDB. A change event needs them.
const RESULT_MARGIN_BYTES: usize = 16 << 10;
const MAX_DOCUMENT_BYTES: usize = 16 << 20;

/// The protocol's state on one node.
pub struct Server {
    pub service: Arc<Service>,
    /// `None` if the node is a router.
    pub replica_set: Option<ReplicaSet>,
    pub counters: Counters,
    pub transactions: Transactions,
    pub streams: Opaque<Registry<ChangeStream>>,
    pub tails: Opaque<Registry<TailableCursor>>,
    pub listings: Opaque<Registry<Listing>>,
    pub sessions: RecentSessions,
    pub started: Instant,
    /// Tells drivers that the node has restarted.
    pub process_id: ObjectId,
    leader_seen: Mutex<Option<Instant>>,
}

impl Server {
    pub fn new(service: Arc<Service>) -> Arc<Server> {
        let server = Arc::new(Server {
            replica_set: ReplicaSet::of(&service),
            counters: Counters::default(),
            service,
            transactions: Transactions::default(),
            streams: Opaque::new(Registry::default()),
            tails: Opaque::new(Registry::default()),
            listings: Opaque::new(Registry::default()),
            sessions: RecentSessions::default(),
            started: Instant::now(),
            process_id: ObjectId::from_bytes(crate::sys::random::bytes()),
            leader_seen: Mutex::default(),
        });
        server.service.statistics.get_or_init(|| Arc::<Server>::downgrade(&server));
        server
    }

    pub fn max_document_bytes(&self) -> usize {
        self.service.config.max_body_bytes.min(MAX_DOCUMENT_BYTES)
    }

    /// The size of the documents or values in one reply.
    pub fn max_result_bytes(&self) -> usize {
        self.max_document_bytes() + RESULT_MARGIN_BYTES
    }

    pub fn max_message_bytes(&self) -> usize {
        self.max_document_bytes() + COMMAND_BYTES
    }

    /// Whether this node keeps up with a leader, or did so recently that an election may still be running.
    pub fn has_leader(&self) -> bool {
        let mut seen = self.leader_seen.lock();
        if self.service.cluster.routing.reads.is_current()
            && self.service.cluster.running().is_some_and(|consensus| consensus.standing().1.is_some())
        {
            *seen = Some(Instant::now());
        }
        seen.is_some_and(|at| at.elapsed() < self.service.config.election_max)
    }

    /// Closes the cursors of sessions, including their change streams.
    pub fn close_cursors(&self, sessions: &SessionSet) {
        cursors::close_sessions(&self.service, sessions);
        self.streams.remove_sessions(sessions);
        self.tails.remove_sessions(sessions);
        self.listings.remove_sessions(sessions);
    }

    /// Closes a cursor of this user, and returns whether it was open.
    pub fn close_cursor(&self, context: &Context, id: i64) -> bool {
        cursors::close(&self.service, context, id)
            || self.streams.remove(&context.principal, id)
            || self.tails.remove(&context.principal, id)
            || self.listings.remove(&context.principal, id)
    }

    pub async fn maintain(&self) {
        let mut interval = tokio::time::interval(TICK);
        interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        for tick in 0..u64::MAX {
            interval.tick().await;
            self.has_leader();
            if let Some(set) = &self.replica_set {
                // It fails until the node has joined a cluster.
                set.refresh().ok();
            }
            if tick.is_multiple_of(EXPIRY_TICKS) {
                self.streams.expire(false);
                self.tails.expire(false);
                self.listings.expire(false);
                self.sessions.expire();
                self.transactions.expire();
            }
        }
    }
}

impl SessionOwner for Server {
    fn recent(&self, users: Option<&HashSet<String>>) -> Vec<SessionUse> {
        self.sessions.list(users)
    }

    fn release<'a>(&'a self, sessions: &'a SessionSet) -> BoxFuture<'a, ()> {
        self.close_cursors(sessions);
        self.transactions.abort(&self.service, sessions).boxed()
    }
}
