//! Checks the guarantees of local reads: they are monotonic on one connection, and they honour `min_index`.

use std::collections::HashMap;

use super::Verdict;
use super::timeline::Timeline;
use crate::workload::history::{Call, ChangeKind, History, Key, Op, Outcome, ReadLevel};

/// Checks that no local read returns a state that was already superseded at the connection's floor, which is the highest
/// revision or index that an earlier read on the connection returned.
pub fn monotonic(history: &History, timeline: &Timeline) -> Verdict {
    let Some(complete_to) = timeline.complete_to else {
        return Verdict::Unknown("no watcher was told everything".to_owned());
    };
    let mut floors: HashMap<u32, (u64, &Call)> = HashMap::new();
    let local = |call: &&Call| call.connection > 0 && matches!(call.op, Op::Read { fresh: ReadLevel::Local, .. });
    for call in history.calls.iter().filter(local) {
        let Outcome::Seen { content, rev, index } = call.outcome else { continue };
        let is_group = history.names.get(call.key as usize).is_some_and(|name| name.members > 0);
        if let Some((floor, before)) = floors.get(&call.connection).filter(|(floor, _)| *floor <= complete_to) {
            // The read is stale if the returned state ended at or before the floor. "Not found" is stale if the document
            // existed at the floor and was never deleted afterwards.
            let changes = timeline.changes_of(call.key);
            let is_old = match (rev, index) {
                (Some(rev), _) => timeline.after(call.key, rev).is_some_and(|(next, _)| next <= *floor),
                (None, Some(index)) if is_group => {
                    timeline.after(call.key, index).is_some_and(|(next, _)| next <= *floor)
                }
                _ if content.is_none() => {
                    let later = &changes[changes.partition_point(|(rev, _)| rev <= floor)..];
                    timeline.at(call.key, *floor).is_some_and(|(_, told)| told != ChangeKind::Deleted)
                        && !later.iter().any(|(_, told)| *told == ChangeKind::Deleted)
                }
                _ => false,
            };
            if is_old {
                let table = history.table([before, call]);
                return Verdict::False(format!("a connection to one node went back to before {floor}:\n{table}"));
            }
        }
        let reached = rev.max(index).unwrap_or(0);
        let floor = floors.entry(call.connection).or_insert((reached, call));
        if reached > floor.0 {
            *floor = (reached, call);
        }
    }
    Verdict::True
}

/// Checks that a read with `min_index` reports at least that index, and reflects the acknowledged writes up to it.
pub fn min_index(history: &History) -> Verdict {
    // The acknowledged writes of each document, including deletes, sorted by revision.
    let mut writes: HashMap<Key, Vec<(u64, &Call)>> = HashMap::new();
    for call in &history.calls {
        if let Outcome::Written { rev: Some(rev), .. } = call.outcome {
            writes.entry(call.key).or_default().push((rev, call));
        }
    }
    writes.values_mut().for_each(|writes| writes.sort_by_key(|(rev, _)| *rev));
    for call in &history.calls {
        let Op::Read { min_index: Some(least), .. } = call.op else { continue };
        let Outcome::Seen { rev, index, .. } = call.outcome else { continue };
        if index.is_some_and(|index| index < least) {
            return Verdict::False(format!("an answer from before min_index:\n{}", history.table([call])));
        }
        let writes = writes.get(&call.key).map_or(&[][..], Vec::as_slice);
        let newest = writes[..writes.partition_point(|(rev, _)| *rev <= least)].last();
        if let (Some((newest, write)), Some(rev)) = (newest, rev)
            && rev < *newest
        {
            return Verdict::False(format!(
                "a read with min_index did not see what was written at or below it:\n{}",
                history.table([write, call])
            ));
        }
    }
    Verdict::True
}
