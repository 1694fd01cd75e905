//! The slow queries of this node, summed by shape.

use std::collections::BTreeMap;
use std::time::Duration;

use jettra_client::wire::{QueryShape, SlowQuery, SuggestedIndex};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::document::{CollectionName, DatabaseName};
use crate::limits;
use crate::query::advice::Advice;
use crate::state::State;

/// Further slow queries are only counted.
const MAX_LINES_PER_SECOND: u64 = 10;

#[derive(Default)]
pub struct SlowLog {
    entries: Mutex<BTreeMap<QueryShape, Entry>>,
    /// The start of the current second, and the slow queries in it.
    lines: Mutex<Option<(Instant, u64)>>,
}

#[derive(Clone)]
pub struct Entry {
    pub totals: SlowQuery,
    /// The advice of the first run that had any.
    pub advice: Vec<Advice>,
}

impl SlowLog {
    /// Adds a run. A new shape in a full log replaces the one that was seen least recently.
    pub fn record(&self, run: Entry) {
        let mut entries = self.entries.lock();
        if let Some(entry) = entries.get_mut(&run.totals.query) {
            add(&mut entry.totals, &run.totals);
            if entry.advice.is_empty() {
                entry.advice = run.advice;
            }
            return;
        }
        if entries.len() >= limits::SLOW_QUERY_SHAPES
            && let Some(oldest) =
                entries.iter().min_by_key(|(_, entry)| entry.totals.last_seen).map(|(key, _)| key.clone())
        {
            entries.remove(&oldest);
        }
        entries.insert(run.totals.query.clone(), run);
    }

    /// Counts a log line, and returns whether it is within the rate limit.
    pub fn admit_line(&self) -> bool {
        let mut lines = self.lines.lock();
        lines.take_if(|(start, _)| start.elapsed() >= Duration::from_secs(1));
        let (_, count) = lines.get_or_insert_with(|| (Instant::now(), 0));
        *count += 1;
        *count <= MAX_LINES_PER_SECOND
    }

    pub fn entries(&self) -> Vec<Entry> {
        self.entries.lock().values().cloned().collect()
    }

    pub fn retain_databases(&self, exists: impl Fn(&str) -> bool) {
        self.entries.lock().retain(|query, _| exists(&query.database));
    }
}

impl Entry {
    /// The advised indexes that their collections lack.
    pub fn suggestions(&self, state: &State) -> Vec<SuggestedIndex> {
        let suggest = |advice: &Advice| {
            let db = DatabaseName::parse(&self.totals.query.database).ok().filter(|db| !db.is_system())?;
            let col = CollectionName::parse(&advice.collection).ok().filter(|col| state.count(&db, col) > 0)?;
            let default = state.collation(&db, col.as_str());
            let exists = state
                .indexes(&db, &col)
                .iter()
                .any(|(index, _)| index.is_maintained() && advice.is_covered_by(&index.definition, &default));
            let mut suggestion = SuggestedIndex::default();
            (suggestion.collection, suggestion.keys) = (col.to_string(), advice.index.keys.clone());
            suggestion.collation =
                advice.named_collation(&default).and_then(|named| serde_json::from_str(named.json()).ok());
            (!exists).then_some(suggestion)
        };
        self.advice.iter().filter_map(suggest).collect()
    }
}

/// Adds further runs of the same shape to `totals`.
pub fn add(totals: &mut SlowQuery, runs: &SlowQuery) {
    totals.count += runs.count;
    totals.killed += runs.killed;
    totals.timed_out += runs.timed_out;
    totals.failed += runs.failed;
    totals.total_ms += runs.total_ms;
    totals.keys_examined += runs.keys_examined;
    totals.documents_examined += runs.documents_examined;
    totals.returned += runs.returned;
    totals.max_ms = totals.max_ms.max(runs.max_ms);
    totals.last_seen = totals.last_seen.max(runs.last_seen);
    if totals.suggested_indexes.is_empty() {
        totals.suggested_indexes.clone_from(&runs.suggested_indexes);
    }
}
