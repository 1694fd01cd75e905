//! Reads the collections of the audit log as one sequence. Ids are unique among them, and sort in commit order.

use std::ops::Bound;

use jettra_client::wire::AuditEntry;
use serde_json::{Map, Value};

use crate::state::machine::State;
use crate::state::model::{AuditKind, Envelope, Halt, event_id, system};
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Order, Scan};

/// A range of the audit log.
#[derive(Debug)]
pub struct AuditScan {
    /// `None` selects all kinds.
    pub kind: Option<AuditKind>,
    /// The id that precedes the range in `order`.
    pub after: Option<String>,
    pub order: Order,
    pub limit: usize,
}

impl State {
    /// The first entries of a range whose stored JSON `matches`.
    pub fn audit_entries(&self, scan: &AuditScan, matches: impl Fn(&[u8]) -> bool) -> Result<Vec<AuditEntry>, Halt> {
        // All collections are read up to one revision. Otherwise the next page could start beyond an unread entry.
        let end = event_id(self.view().rev() + 1, 0);
        let ids = match (scan.after.as_deref(), scan.order) {
            (None, _) => ""..end.as_str(),
            (Some(after), Order::Ascending) => after..end.as_str(),
            (Some(after), Order::Descending) => ""..after.min(end.as_str()),
        };
        if ids.is_empty() {
            return Ok(Vec::new());
        }

        let mut entries = Vec::new();
        for (kind, collection) in collections().filter(|(kind, _)| scan.kind.is_none_or(|only| only == *kind)) {
            let from = Bound::Excluded(keys::current(collection, ids.start));
            let to = Bound::Excluded(keys::current(collection, ids.end));
            let full = entries.len() + scan.limit;
            for pair in Scan::new(self.store().clone(), from, to, scan.order) {
                let (key, value) = pair?;
                if let Some(body) = Envelope::decode(&value)?.body().filter(|body| matches(body)) {
                    entries.push(parse(kind, &key, body)?);
                }
                if entries.len() >= full {
                    break;
                }
            }
        }

        entries.sort_by(|a, b| if scan.order == Order::Ascending { a.id.cmp(&b.id) } else { b.id.cmp(&a.id) });
        entries.truncate(scan.limit);
        Ok(entries)
    }
}

fn collections() -> impl Iterator<Item = (AuditKind, CollectionId)> {
    let by_kind = AuditKind::ALL.into_iter().map(|kind| (kind, kind.collection()));
    by_kind.chain([(AuditKind::Change, system::AUDIT_INTENTS)])
}

fn parse(kind: AuditKind, key: &[u8], body: &[u8]) -> Result<AuditEntry, Halt> {
    let mut fields: Map<String, Value> = system::parse(body, "an audit entry")?;
    fields.insert("id".to_owned(), keys::current_id(key).into());
    fields.insert("kind".to_owned(), kind.as_str().into());
    fields.entry("count").or_insert(1.into());

    serde_json::from_value(fields.into()).map_err(|error| Halt::damage(format!("an audit entry is invalid: {error}")))
}
