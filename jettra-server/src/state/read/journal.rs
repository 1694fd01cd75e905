//! The journal: what happened to the cluster and who asked. A hidden collection of the system, so it is replicated,
//! digested and part of snapshots like everything else; it is written inside `apply` only.
//!
//! The id of an event's document is its revision and its number there, in hexadecimal digits: so they sort by age.

use std::ops::Bound;

use bytes::Bytes;
use jettra_client::wire::ClusterEvent;

use crate::state::machine::State;
use crate::state::model::{Envelope, Halt, event_id, system};
use crate::storage::{Order, Scan, keys};

impl State {
    /// At most `limit` events in `order` of their age, after the first `offset`, of those with a revision above `after`.
    /// Each is the JSON of a [`ClusterEvent`].
    pub fn events(&self, after: u64, order: Order, offset: usize, limit: usize) -> Result<Vec<Bytes>, Halt> {
        self.events_where(after, order, offset, limit, |_| true)
    }

    /// The same of those alone that pass.
    pub fn events_where(
        &self,
        after: u64,
        order: Order,
        offset: usize,
        limit: usize,
        passes: impl Fn(&[u8]) -> bool,
    ) -> Result<Vec<Bytes>, Halt> {
        let from = Bound::Included(keys::current(system::EVENTS, &event_id(after.saturating_add(1), 0)));
        let end = keys::after_prefix(&keys::current_prefix(system::EVENTS));
        let to = end.map_or(Bound::Unbounded, Bound::Excluded);
        let scan = Scan::new(self.store().clone(), from, to, order);
        let bodies = scan.filter_map(|pair| {
            let body = pair.map_err(Halt::from).and_then(|(_, value)| Ok(Envelope::decode(&value)?.body().cloned()));
            body.transpose()
        });
        let bodies = bodies.filter(|body| body.as_ref().map_or(true, |body| passes(body)));
        bodies.skip(offset).take(limit).collect()
    }

    /// The newest `most` events, oldest first.
    pub fn newest_events(&self, most: usize) -> Result<Vec<ClusterEvent>, Halt> {
        let mut events = self.events(0, Order::Descending, 0, most)?;
        events.reverse();
        events.iter().map(|body| system::parse(body, "an entry of the cluster event log")).collect()
    }
}
