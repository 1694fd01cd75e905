//! Tells whether a request without a stored result was never applied, or may have lost its record.

use crate::feature;
use crate::state::machine::State;
use crate::state::model::{Envelope, FEATURE_DOC, Halt, QueueKind, SETTINGS_DOC, UserQueue, system};
use crate::storage::keys;

/// Exceeds the largest record, and so the space that an eviction can leave below the limit.
const MAX_RECORD_BYTES: u64 = 32 << 20;

impl State {
    /// Whether the record of a keyed request of `user` that was applied at or after `since_ms` may have been evicted to keep
    /// the number or size of records within the limits. `or_limits_changed` also covers limits that were lower at some time
    /// since.
    pub fn may_have_evicted_requests(&self, user: &str, since_ms: u64, or_limits_changed: bool) -> Result<bool, Halt> {
        let settings_ms = self.setting(SETTINGS_DOC)?.map_or(0, |settings| settings.time_ms);
        let have_limits_changed = or_limits_changed && settings_ms > since_ms;

        if self.feature_level() >= feature::FAIR_EVICTION {
            if self.may_have_left_user_queue(user, since_ms, have_limits_changed)? {
                return Ok(true);
            }
            // The request may precede the raise of the level.
            let raise = self.setting(FEATURE_DOC)?.filter(|level| level.created < level.rev);
            if raise.is_none_or(|raise| raise.time_ms < since_ms) {
                return Ok(false);
            }
        }
        self.may_have_left_shared_queue(since_ms, have_limits_changed)
    }

    fn may_have_left_user_queue(&self, user: &str, since_ms: u64, have_limits_changed: bool) -> Result<bool, Halt> {
        let own_id = QueueKind::Requests.queue_id(user);
        let mut has_older_record = false;

        for pair in self.store().scan_prefix(&keys::current(system::USER_QUEUES, QueueKind::Requests.prefix())) {
            let (key, value) = pair?;
            let Some(body) = Envelope::decode_owned(value)?.into_body() else { continue };
            let queue: UserQueue = system::parse(&body, "a user's queue")?;

            if keys::is_current(&key, system::USER_QUEUES, &own_id) && queue.evicted_ms >= since_ms {
                return Ok(true);
            }
            has_older_record |= queue.count() > 0 && queue.since_ms < since_ms;
        }

        // A shorter `requestMs` may have expired it. Records expire oldest first, so an older one rules that out.
        Ok(have_limits_changed && !has_older_record)
    }

    fn may_have_left_shared_queue(&self, since_ms: u64, have_limits_changed: bool) -> Result<bool, Halt> {
        let view = self.view();
        let settings = &view.core.settings;
        let stats = view.stats.get(system::REQUESTS);
        let max_requests = settings.max_requests.min(self.store().tunables.max_requests);
        let is_full = stats.count >= max_requests || stats.bytes + MAX_RECORD_BYTES >= settings.max_request_bytes;
        if !is_full && !have_limits_changed {
            return Ok(false);
        }

        // Eviction takes the oldest first: nothing after the front of the queue is gone.
        for pair in self.store().scan_prefix(&keys::current_prefix(system::REQUEST_ORDER)) {
            let entry = Envelope::decode(&pair?.1)?;
            if entry.body().is_some() {
                return Ok(entry.time_ms >= since_ms);
            }
        }
        Ok(true)
    }

    fn setting(&self, id: &str) -> Result<Option<Envelope>, Halt> {
        let stored = self.store().get(&keys::current(system::SETTINGS, id))?;
        stored.map(|bytes| Envelope::decode(&bytes)).transpose()
    }
}
