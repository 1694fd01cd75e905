//! Limits the rate of audit entries by counting equal events. Every event is counted in exactly one entry.
//!
//! A new group of equal events is due at the next tick, and then at doubling intervals. If a kind has too many groups,
//! further events lose their address and target, and finally their user. This module has no clock.

use std::collections::BTreeMap;

use super::access_event::AccessEvent;
use crate::state::{Audit, AuditEvent, AuditKind};

/// The groups of one kind that keep all details.
const MAX_DETAILED_GROUPS: usize = 250;
/// The groups of one kind that keep at least their user. Further groups differ only in constants.
const MAX_GROUPS: usize = 1_000;
/// The longest interval between two entries of a group. A group that is idle for this long is removed.
const MAX_INTERVAL_TICKS: u32 = 60;
/// Replaces a user or a target that may differ within a group.
const SEVERAL: &str = "*";

/// The recent events of a node.
#[derive(Default)]
pub(super) struct Groups(BTreeMap<AuditKind, BTreeMap<AccessEvent, Group>>);

#[derive(Default)]
struct Group {
    /// The events since the last entry.
    count: u64,
    first_ms: u64,
    last_ms: u64,
    /// The ticks since the last entry.
    age: u32,
    /// The age at which the next entry is due.
    interval: u32,
}

impl Groups {
    /// Counts an event. `is_user` keeps invented names from crowding out those of existing users.
    pub fn add(&mut self, mut event: AccessEvent, now_ms: u64, is_user: impl FnOnce(&str) -> bool) {
        let groups = self.0.entry(event.kind).or_default();
        if groups.len() >= MAX_DETAILED_GROUPS && !groups.contains_key(&event) {
            event = AccessEvent { address: None, target: SEVERAL.to_owned(), reason: None, ..event };
            let keeps_user = groups.contains_key(&event) || (groups.len() < MAX_GROUPS && is_user(&event.user));
            if !keeps_user {
                event.user = SEVERAL.to_owned();
            }
        }

        let group = groups.entry(event).or_default();
        if group.count == 0 {
            group.first_ms = now_ms;
        }
        group.count += 1;
        group.last_ms = group.last_ms.max(now_ms);
    }

    /// Makes all counted events due at the next tick.
    pub fn expedite(&mut self) {
        self.0.values_mut().flat_map(BTreeMap::values_mut).for_each(|group| group.interval = 0);
    }

    /// Advances by one tick, and returns the entries that are due, oldest first.
    pub fn tick(&mut self, node: &str) -> Vec<AuditEvent> {
        let mut due = Vec::new();
        for groups in self.0.values_mut() {
            groups.retain(|event, group| {
                group.age += 1;
                if group.count > 0 && group.age >= group.interval {
                    due.push(group.entry(event, node));
                    *group = Group { interval: (2 * group.interval).clamp(2, MAX_INTERVAL_TICKS), ..Group::default() };
                }

                debug_assert!(group.count == 0 || group.age < MAX_INTERVAL_TICKS);
                group.age < MAX_INTERVAL_TICKS
            });
        }

        due.sort_by_key(|event| event.time);
        due
    }
}

impl Group {
    fn entry(&self, event: &AccessEvent, node: &str) -> AuditEvent {
        AuditEvent {
            kind: event.kind,
            time: self.first_ms,
            last_time: (self.count > 1).then_some(self.last_ms),
            count: self.count,
            entry: Audit {
                user: event.user.clone(),
                address: event.address.map(|address| address.to_string()),
                node: node.to_owned(),
                action: event.action.to_owned(),
                target: event.target.clone(),
                outcome: event.outcome.to_owned(),
            },
            protocol: event.protocol.as_str().to_owned(),
            reason: event.reason.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Actor, Protocol};
    use super::*;
    use crate::error::Error;

    fn actor(user: &str) -> Actor<'_> {
        Actor { user, address: None, protocol: Protocol::Http }
    }

    #[test]
    fn a_repeated_event_gets_one_entry_a_minute_and_is_forgotten_when_it_stops() {
        let mut groups = Groups::default();
        let mut counts = Vec::new();
        for second in 0..400 {
            if second < 200 {
                groups.add(actor("eva").login(), second * 1_000, |_| true);
            }
            counts.extend(groups.tick("node1").iter().map(|event| event.count));
        }

        assert_eq!(counts, [1, 2, 4, 8, 16, 32, 60, 60, 17]);
        assert!(groups.0.values().all(BTreeMap::is_empty));
    }

    #[test]
    fn a_flood_of_failed_logins_is_counted_and_hides_neither_users_nor_exports() {
        let mut groups = Groups::default();
        let error = Error::unauthorized("wrong password");
        for name in (0..5_000).map(|n| n.to_string()).chain(["eva".to_owned()]) {
            groups.add(actor(&name).failed_login(&error), 0, |name| name == "eva");
        }
        groups.add(actor("ann").export("export", "shop/orders", Audit::OK), 0, |_| true);

        let due = groups.tick("node1");
        assert_eq!(due.len(), MAX_DETAILED_GROUPS + 3);
        assert_eq!(due.iter().map(|event| event.count).sum::<u64>(), 5_002);
        assert!(due.iter().any(|event| event.entry.user == "eva"));
        assert!(due.iter().any(|event| event.entry.target == "shop/orders"));
    }
}
