//! Random keys and batches.

use bytes::Bytes;

use super::model::Model;
use super::options::Options;
use super::random::Random;
use crate::storage::Batch;
use crate::storage::fjall::table::BLOCK_BYTES;
use crate::storage::keys::{self, CollectionId};

/// The first id of a user's collection. The tree tracks dense tombstones only from there on.
const FIRST_COLLECTION: u64 = 1 << 16;

/// The prefix of one of two collections, of a history or of an index.
pub(super) fn prefix(random: &mut Random) -> Vec<u8> {
    let choice = random.below(4);
    let id = CollectionId(FIRST_COLLECTION + choice);
    match choice {
        0 | 1 => keys::current_prefix(id),
        2 => keys::history_prefix(id),
        _ => keys::entry(id, &[], ""),
    }
}

/// `suffix` gives each id room for a stretch of new keys between it and the next.
fn key(options: &Options, prefix: &[u8], id: u64, suffix: &str) -> Vec<u8> {
    [prefix, format!("{id:04}{suffix}").as_bytes(), &vec![b' '; options.key_padding]].concat()
}

pub(super) fn any_key(options: &Options, random: &mut Random) -> Vec<u8> {
    key(options, &prefix(random), random.below(options.ids), "")
}

/// Two different keys in ascending order, mostly of one collection.
pub(super) fn range(options: &Options, random: &mut Random) -> [Vec<u8>; 2] {
    let first = prefix(random);
    let second = if random.chance(80) { first.clone() } else { prefix(random) };
    let id = random.below(options.ids);
    let mut ends = [key(options, &first, id, ""), key(options, &second, id + 1 + random.below(options.ids), "")];
    ends.sort();
    ends
}

fn value(options: &Options, random: &mut Random) -> Bytes {
    let length = match random.below(1_000) {
        0 => u64::from(BLOCK_BYTES) + random.below(options.value_bytes),
        1..30 => 0,
        _ => random.below(options.value_bytes),
    };
    let mut value = vec![0; length as usize];
    let incompressible = value.len() / random.pick(&[1, 1, 4]);
    random.fill(&mut value[..incompressible]);
    value.into()
}

/// Writes or deletes up to three stretches of keys.
pub(super) fn batch(options: &Options, model: &Model, random: &mut Random) -> Batch {
    let mut batch = Batch::default();
    for _ in 0..=random.below(3) {
        let prefix = prefix(random);
        if model.unfinished_drop().as_ref() == Some(&prefix) {
            continue;
        }

        let is_delete = random.chance(options.delete_percent);
        for key in stretch(options, &prefix, random) {
            if is_delete || random.chance(3) {
                batch.delete(key);
            } else if model.was_written(&key) || batch.get(&key).is_some() {
                batch.put(key, value(options, random));
            } else {
                batch.create(key, value(options, random));
            }
        }
    }
    batch
}

fn stretch(options: &Options, prefix: &[u8], random: &mut Random) -> Vec<Vec<u8>> {
    let first = random.below(options.ids);
    let plain = |id| key(options, prefix, id, "");
    match random.below(16) {
        0 => (0..options.ids).map(plain).collect(),
        // These are probably new and adjacent, so a checkpoint can put them directly into a deep level.
        1..6 => (0..=random.below(16)).map(|n| key(options, prefix, first, &format!(".{n:02}"))).collect(),
        6..9 => (0..=random.below(20)).map(|_| plain(random.below(options.ids))).collect(),
        _ => {
            let ids = (first..options.ids).step_by(random.pick(&[1, 1, 2, 7]));
            ids.take(1 + random.below(options.ids / 4) as usize).map(plain).collect()
        }
    }
}
