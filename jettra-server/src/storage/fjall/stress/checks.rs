//! Compares reads with the model, and the tables with the invariants of the tree.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{self, Excluded, Included, Unbounded};

use super::model::violation;
use super::random::Random;
use super::subject::Subject;
use super::{Checked, require, workload};
use crate::storage::fjall::tests::ALL;
use crate::storage::{ChunkLimit, Order};

/// A few gets and one scan. Other threads may write meanwhile.
pub(super) fn sample(subject: &Subject, random: &mut Random) -> Checked {
    for _ in 0..16 {
        get(subject, &workload::any_key(&subject.options, random))?;
    }

    let [first, last] = workload::range(&subject.options, random);
    let from = random.pick(&[Included(&first[..]), Excluded(&first[..]), Unbounded]);
    let to = random.pick(&[Included(&last[..]), Excluded(&last[..]), Unbounded]);
    let order = random.pick(&[Order::Ascending, Order::Descending]);
    let limit = ChunkLimit { pairs: random.pick(&[1, 20, 200]), bytes: random.pick(&[1_000, 1 << 20]) };
    scan(subject, from, to, order, limit)
}

fn get(subject: &Subject, key: &[u8]) -> Checked {
    let since = subject.applied();
    let found = subject.store.get(key)?;
    subject.model.read().check_get(key, found.as_ref(), since)
}

fn scan(subject: &Subject, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order, limit: ChunkLimit) -> Checked {
    let since = subject.applied();
    let mut found = subject.store.chunk(from, to, order, limit)?;

    // A full chunk covers the range only up to its last key.
    let end = found.last().filter(|_| limit.is_reached_by(&found)).map(|(key, _)| key.clone());
    let end = end.as_deref().map(Included);
    if order == Order::Ascending {
        return subject.model.read().check_scan(from, end.unwrap_or(to), &found, since);
    }
    found.reverse();
    subject.model.read().check_scan(end.unwrap_or(from), to, &found, since)
}

/// Reads every key with the scrub's scan and with a get. Other threads may write meanwhile.
pub(super) fn everything(subject: &Subject) -> Checked {
    version_order(subject)?;

    let since = subject.applied();
    let found = subject.store.chunk_uncached(Unbounded, Unbounded, ALL)?;
    subject.model.read().check_scan(Unbounded, Unbounded, &found, since)?;

    let keys = subject.model.read().keys();
    keys.iter().try_for_each(|key| get(subject, key))
}

/// The sequence numbers of a key must fall from run to run. The library reads the tables, so that no code is shared
/// with the tree's own cursors.
fn version_order(subject: &Subject) -> Checked {
    let tables = subject.tree.tables();
    let mut seqnos = BTreeMap::new();
    for table in tables.runs().flatten() {
        for item in table.iter() {
            let key = item.unwrap().key;
            if seqnos.insert(key.user_key.to_vec(), key.seqno).is_some_and(|above| above <= key.seqno) {
                return Err(violation(&key.user_key, &format!("is newer in table {} than above it", table.id())));
            }
        }
    }
    Ok(())
}

/// The directory must have the listed tables and no others. Nothing else may use the store meanwhile.
pub(super) fn files(subject: &Subject) -> Checked {
    let listed: BTreeSet<u64> = subject.tree.tables().runs().flatten().map(|table| table.id()).collect();
    let entries = std::fs::read_dir(subject.tree.folder.dir.join("tables")).unwrap();
    let stored = entries.map(|entry| entry.unwrap().file_name().to_str().unwrap().parse().unwrap()).collect();
    require(listed == stored, || {
        format!("tables {:?} are missing, and {:?} are left over", &listed - &stored, &stored - &listed)
    })
}
