//! Reads the cluster event log, a hidden system collection that only `apply` writes.
//!
//! An event's id is its revision and its position within it, in hexadecimal, so ids sort chronologically.

use std::ops::Bound;

use bytes::Bytes;
use jettra_client::wire::ClusterEvent;

use crate::state::machine::State;
use crate::state::model::{Envelope, Halt, event_id, system};
use crate::storage::{Order, Scan, keys};

impl State {
    /// A page of the events after revision `after`, each as the JSON of a [`ClusterEvent`].
    pub fn events(&self, after: u64, order: Order, offset: usize, limit: usize) -> Result<Vec<Bytes>, Halt> {
        self.events_where(after, order, offset, limit, |_| true)
    }

    /// Like [`State::events`], with a filter that applies before `offset`.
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

    /// The JSON of the last event up to revision `rev`, unless it has been evicted.
    pub(in crate::state) fn last_event_at(&self, rev: u64) -> Result<Option<Bytes>, Halt> {
        let from = Bound::Included(keys::current_prefix(system::EVENTS));
        let to = Bound::Included(keys::current(system::EVENTS, &event_id(rev, u32::MAX)));
        let last = Scan::new(self.store().clone(), from, to, Order::Descending).next().transpose()?;

        // Events are evicted oldest first, so no live one precedes a tombstone.
        let Some((_, value)) = last else { return Ok(None) };
        Ok(Envelope::decode(&value)?.body().cloned())
    }

    /// Up to `most` of the newest cluster events, oldest first.
    pub fn newest_events(&self, most: usize) -> Result<Vec<ClusterEvent>, Halt> {
        let mut events = self.events(0, Order::Descending, 0, most)?;
        events.reverse();
        events.iter().map(|body| system::parse(body, "an entry of the cluster event log")).collect()
    }
}
