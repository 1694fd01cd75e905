//! Stores a large change record as its difference from the next record of the same document.
//!
//! The description of an update contains a changed array in full, so each `$push` to a long array would write all of it
//! again. From [`feature::CHANGE_DELTAS`] on, the detail of a record that is still in the write buffer is replaced by
//!
//! ```text
//! {"delta":"<hexadecimal: the key of the base | the length of the full record, u32 | delta>","time":…}
//! ```
//!
//! The base is the newer record, so trimming or redacting the log from its start breaks no chain. Replicas may store a
//! record differently: `apply` reads no detail, and retention counts the full length.

use std::collections::VecDeque;
use std::ops::Bound;

use bytes::Bytes;

use super::model::{ChangeRecord, Halt, delta, position_of};
use super::view::View;
use crate::document::ValueModel;
use crate::feature;
use crate::storage::{Batch, Store, keys};
use crate::sys::random::{from_hex, to_hex};

const MIN_RECORD_BYTES: usize = 32 << 10;
/// A delta must be this many times shorter than its record.
const MIN_RATIO: usize = 16;
/// A full record ends a chain of this many deltas, which limits the cost of a read.
const MAX_CHAIN_LENGTH: usize = 31;
const MAX_CHAINS: usize = 256;

const PREFIX: &[u8] = br#"{"delta":""#;
const KEY_BYTES: usize = 13;

/// The newest large records, one per document, the oldest first.
#[derive(Default)]
pub(super) struct ChangeChains(VecDeque<Chain>);

struct Chain {
    /// The part of its records that precedes the detail and identifies the document.
    header: Vec<u8>,
    /// The key of its full record.
    key: Vec<u8>,
    deltas: usize,
}

impl ChangeChains {
    /// Adds to `batch` the deltas for the predecessors of its large records. `view` is the state after the batch.
    pub fn shorten(&mut self, batch: &mut Batch, store: &Store, view: &View) -> Result<(), Halt> {
        if batch.size() < MIN_RECORD_BYTES || view.core.feature_level < feature::CHANGE_DELTAS {
            return Ok(());
        }
        // Maintenance may be deleting or redacting older records, which a write would bring back.
        let floor = keys::change(view.meta.changes_floor.max(view.meta.redacted_below()), 0);

        for (key, record) in large_records(batch) {
            let Some(detail) = ChangeRecord::decode(&key, &record)?.detail else { continue };
            let header = &record[..record.len() - detail.len()];

            let mut deltas = 0;
            if let Some(chain) = self.take(header)
                && chain.deltas < MAX_CHAIN_LENGTH
                && (&floor..&key).contains(&&chain.key)
                && let Some(previous) = unwritten(&chain.key, batch, store)
                && let Some(short) = encode(header, &previous, &key, &record)
            {
                batch.put(chain.key, short);
                deltas = chain.deltas + 1;
            }

            if self.0.len() == MAX_CHAINS {
                self.0.pop_front();
            }
            self.0.push_back(Chain { header: header.to_vec(), key, deltas });
        }
        Ok(())
    }

    fn take(&mut self, header: &[u8]) -> Option<Chain> {
        let position = self.0.iter().rposition(|chain| chain.header == header)?;
        self.0.remove(position)
    }
}

fn large_records(batch: &Batch) -> Vec<(Vec<u8>, Bytes)> {
    batch
        .range(Bound::Included(&[keys::CHANGES][..]), Bound::Excluded(&[keys::CHANGES + 1][..]))
        .filter_map(|(key, write)| Some((key, write.value()?)))
        .filter(|(_, record)| record.len() >= MIN_RECORD_BYTES)
        .map(|(key, record)| (key.to_vec(), record.clone()))
        .collect()
}

/// A record that no checkpoint has written yet.
fn unwritten(key: &[u8], batch: &Batch, store: &Store) -> Option<Bytes> {
    batch.get(key).map_or_else(|| store.unwritten(key), |write| write.value().cloned())
}

fn encode(header: &[u8], record: &[u8], base_key: &[u8], base: &[u8]) -> Option<Bytes> {
    debug_assert_eq!(base_key.len(), KEY_BYTES);

    // Searches by time read records without expanding them.
    let time = ValueModel::Json.value(record.strip_prefix(header)?).member("time")?;
    let length = u32::try_from(record.len()).ok()?.to_be_bytes();
    let delta = delta::encode_within(record, base, record.len() / MIN_RATIO)?;

    let link = to_hex(&[base_key, &length[..], &delta[..]].concat());
    Some([header, PREFIX, link.as_bytes(), br#"","time":"#, time.bytes(), b"}"].concat().into())
}

/// The content of a shortened record.
struct Link {
    base_key: [u8; KEY_BYTES],
    length: usize,
    delta: Vec<u8>,
}

impl Link {
    /// `None` for a full record, including one that cannot be decoded.
    fn of(key: &[u8], record: &[u8]) -> Result<Option<Link>, Halt> {
        let detail = ChangeRecord::decode(key, record).ok().and_then(|record| record.detail);
        let Some(detail) = detail.filter(|detail| is_delta(detail)) else { return Ok(None) };

        match Link::parse(detail) {
            Some(link) if link.base_key[..] > *key => Ok(Some(link)),
            _ => Err(Halt::damage(format!("the delta of change {} is invalid", position_of(key)?))),
        }
    }

    fn parse(detail: &[u8]) -> Option<Link> {
        let bytes = from_hex(&ValueModel::Json.value(detail).member("delta")?.text())?;
        let (base_key, rest) = bytes.split_first_chunk()?;
        let (length, delta) = rest.split_first_chunk()?;
        Some(Link { base_key: *base_key, length: u32::from_be_bytes(*length) as usize, delta: delta.to_vec() })
    }
}

fn is_delta(detail: &[u8]) -> bool {
    detail.starts_with(PREFIX)
}

/// The full form of a record; `None` if one of its bases has been trimmed or redacted since it was read, or
/// was lost before a salvage.
fn expand(store: &Store, key: &[u8], record: &Bytes) -> Result<Option<Bytes>, Halt> {
    let mut links: Vec<Link> = Vec::new();
    let mut record = record.clone();
    while let Some(link) = Link::of(links.last().map_or(key, |last| &last.base_key[..]), &record)? {
        let Some(base) = store.get(&link.base_key)? else { return Ok(None) };
        record = base;
        links.push(link);
    }

    Ok(links.iter().try_rfold(record, |base, link| delta::decode(&link.delta, &base, link.length).map(Bytes::from)))
}

/// Expands the `detail` that was decoded from `record`. Returns false if the change is no longer retained.
pub(super) fn expand_detail(store: &Store, key: &[u8], record: &Bytes, detail: &mut Bytes) -> Result<bool, Halt> {
    if is_delta(detail) {
        let Some(full) = expand(store, key, record)? else { return Ok(false) };
        *detail = full.slice_ref(ChangeRecord::decode(key, &full)?.detail.unwrap_or_default());
    }
    Ok(true)
}

/// The record for a snapshot at revision `rev`, which contains no later base.
pub(super) fn for_snapshot(store: &Store, key: &[u8], record: Bytes, rev: u64) -> Result<Bytes, Halt> {
    match Link::of(key, &record)? {
        // If a purge has redacted the base, the receiver redacts this record when it applies that purge.
        Some(link) if position_of(&link.base_key)?.rev > rev => Ok(expand(store, key, &record)?.unwrap_or(record)),
        _ => Ok(record),
    }
}
