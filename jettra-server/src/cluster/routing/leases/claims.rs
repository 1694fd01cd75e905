//! The documents that a lease protects or that a command may write. [`Claims`] is part of the RPC format.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::document::ValueModel;
use crate::document::filter::LoggedFilter;
use crate::state::{Op, Reads, Write};

/// The approximate memory of one lease's document ids. Beyond it, the lease covers whole collections.
const MAX_ID_BYTES: usize = 32 << 10;
/// The memory of one id, in addition to its text.
const ID_OVERHEAD: usize = 32;
/// The collections of one lease. Further ones are not protected.
const MAX_COLLECTIONS: usize = 64;
/// The size of the filters of one collection. Beyond it, every insert waits.
const MAX_FILTER_BYTES: usize = 4 << 10;

/// A set of documents and turns.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claims {
    collections: Documents,
    /// The part of `collections` that may be written, or `None` for all of it. Readers share the rest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    exclusive: Option<Documents>,
    /// For a collection that is claimed only to keep the results of queries, those queries.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    queries: BTreeMap<String, Queries>,
    /// Opaque numbers. Leases with the same turn exclude each other, but a turn delays no write.
    turns: BTreeSet<u64>,
}

/// The filters of a transaction on one collection. An insert that matches none of them cannot make it fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Queries {
    pub model: ValueModel,
    pub filters: Vec<LoggedFilter>,
}

/// By `database/collection`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
struct Documents(BTreeMap<String, Scope>);

/// Documents of one collection, whether they exist or not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Scope {
    Only(BTreeSet<String>),
    AllExcept(BTreeSet<String>),
}

impl Scope {
    const NONE: Scope = Scope::Only(BTreeSet::new());
    const ALL: Scope = Scope::AllExcept(BTreeSet::new());

    fn overlaps(&self, other: &Scope) -> bool {
        match (self, other) {
            (Scope::Only(ids), Scope::Only(others)) => !ids.is_disjoint(others),
            (Scope::Only(ids), Scope::AllExcept(exempt)) | (Scope::AllExcept(exempt), Scope::Only(ids)) => {
                !ids.is_subset(exempt)
            }
            (Scope::AllExcept(_), Scope::AllExcept(_)) => true,
        }
    }

    fn add(&mut self, id: &str) {
        match self {
            Scope::Only(ids) => ids.insert(id.to_owned()),
            Scope::AllExcept(exempt) => exempt.remove(id),
        };
    }

    fn bytes(&self) -> usize {
        let (Scope::Only(ids) | Scope::AllExcept(ids)) = self;
        ids.iter().map(|id| id.len() + ID_OVERHEAD).sum()
    }
}

impl Documents {
    fn add(&mut self, name: &str, added: &Scope) {
        let scope = self.0.entry(name.to_owned()).or_insert(Scope::NONE);
        match added {
            Scope::Only(ids) => ids.iter().for_each(|id| scope.add(id)),
            Scope::AllExcept(_) => *scope = Scope::ALL,
        }
    }

    fn merge(&mut self, other: &Documents) {
        other.0.iter().for_each(|(name, added)| self.add(name, added));
    }

    fn limit(&mut self) {
        while self.0.len() > MAX_COLLECTIONS {
            self.0.pop_last();
        }

        while self.0.values().map(Scope::bytes).sum::<usize>() > MAX_ID_BYTES
            && let Some(largest) = self.0.values_mut().max_by_key(|scope| scope.bytes())
        {
            *largest = Scope::ALL;
        }
    }

    fn overlaps(&self, other: &Documents) -> bool {
        self.0.iter().any(|(name, scope)| other.0.get(name).is_some_and(|other| other.overlaps(scope)))
    }
}

fn key(db: &str, col: &str) -> String {
    format!("{db}/{col}")
}

impl Claims {
    /// The documents that a command may write. Commit fences and changes of the schema or the cluster have none, so
    /// they never wait.
    pub fn written_by(op: &Op) -> Claims {
        let mut claims = Claims::default();
        claims.add_command(op);
        claims
    }

    /// A whole collection.
    pub fn collection(db: &str, col: &str) -> Claims {
        Claims::all_except(db, col, BTreeSet::new())
    }

    pub(super) fn all_except(db: &str, col: &str, exempt: BTreeSet<String>) -> Claims {
        Claims { collections: Documents([(key(db, col), Scope::AllExcept(exempt))].into()), ..Claims::default() }
    }

    fn add_command(&mut self, op: &Op) {
        match op {
            Op::Write(write) => self.add_writes(std::slice::from_ref(write)),
            Op::Batch(writes)
            | Op::UnorderedBatch(writes)
            | Op::InsertSlice { writes, .. }
            | Op::Amend { writes, .. }
            | Op::Commit { writes, .. } => self.add_writes(writes),
            Op::Load { db, col, documents, .. } => {
                self.add_documents(db.as_str(), col.as_str(), documents.iter().map(|document| document.id.as_str()));
            }
            Op::Modify(modify) => {
                let db = modify.db.as_str();
                let col = modify.col.as_str();
                match modify.access.ids() {
                    Some(ids) => self.add_documents(db, col, ids),
                    None => self.add_collection(db, col),
                }
            }
            Op::Sequence { commands, .. } => commands.iter().for_each(|command| self.add_command(&command.op)),
            _ => {}
        }
    }

    pub(super) fn add_writes(&mut self, writes: &[Write]) {
        for run in writes.chunk_by(|a, b| a.db == b.db && a.col == b.col) {
            let ids = run.iter().map(|write| write.action.id().as_str());
            self.add_documents(run[0].db.as_str(), run[0].col.as_str(), ids);
        }
    }

    pub fn add_documents<'a>(&mut self, db: &str, col: &str, ids: impl IntoIterator<Item = &'a str>) {
        self.add_exclusive(&key(db, col), &Scope::Only(ids.into_iter().map(str::to_owned).collect()));
    }

    pub fn add_collection(&mut self, db: &str, col: &str) {
        self.add_exclusive(&key(db, col), &Scope::ALL);
    }

    fn add_exclusive(&mut self, name: &str, scope: &Scope) {
        self.collections.add(name, scope);
        if let Some(exclusive) = &mut self.exclusive {
            exclusive.add(name, scope);
        }
    }

    /// Adds a document that is only read, or without an `id` a whole collection. Exclusive claims stay exclusive.
    pub fn add_shared(&mut self, db: &str, col: &str, id: Option<&str>) {
        self.exclusive.get_or_insert_with(|| self.collections.clone());
        self.collections.add(&key(db, col), &id.map_or(Scope::ALL, |id| Scope::Only([id.to_owned()].into())));
    }

    /// Lets inserts into a collection pass unless they match a query of `reads`, if filters describe all of its scans.
    pub fn restrict_to_queries(&mut self, Reads { db, col, seen }: &Reads) {
        let has_ranges = !seen.ids.is_empty() || !seen.keys.is_empty() || seen.count.is_some();
        let bytes: usize = seen.queries.iter().map(|query| query.bytes()).sum();
        let Some(model) = seen.model.filter(|_| !has_ranges && bytes <= MAX_FILTER_BYTES) else { return };

        let filters = seen.queries.iter().map(|query| query.filter.clone()).collect();
        self.queries.insert(key(db.as_str(), col.as_str()), Queries { model, filters });
    }

    pub(super) fn has_queries(&self) -> bool {
        !self.queries.is_empty()
    }

    pub(super) fn queries(&self, db: &str, col: &str) -> Option<&Queries> {
        self.queries.get(&key(db, col))
    }

    pub fn add_turn(&mut self, turn: u64) {
        self.turns.insert(turn);
    }

    /// Adds at least everything in `other`. The result is not restricted to queries.
    pub fn merge(&mut self, other: &Claims) {
        self.turns.extend(&other.turns);
        self.queries.clear();

        if self.exclusive.is_some() || other.exclusive.is_some() {
            self.exclusive.get_or_insert_with(|| self.collections.clone()).merge(other.exclusive());
        }
        self.collections.merge(&other.collections);
    }

    /// Reduces the claims to the size of a lease. The longest lists of ids become whole collections.
    #[must_use]
    pub fn limited(mut self) -> Claims {
        if let Some(exclusive) = &mut self.exclusive {
            exclusive.limit();
            self.collections.merge(exclusive);
        }
        self.collections.limit();
        self
    }

    /// Whether the two have a turn in common, or a document that at least one of them may write.
    pub fn overlaps(&self, other: &Claims) -> bool {
        !self.turns.is_disjoint(&other.turns)
            || self.exclusive().overlaps(&other.collections)
            || other.exclusive().overlaps(&self.collections)
    }

    /// Whether any document of a collection is claimed exclusively.
    pub fn writes_to(&self, db: &str, col: &str) -> bool {
        self.exclusive().0.contains_key(&key(db, col))
    }

    fn exclusive(&self) -> &Documents {
        self.exclusive.as_ref().unwrap_or(&self.collections)
    }

    /// The documents of a collection, if they are claimed one by one.
    pub(super) fn documents(&self, db: &str, col: &str) -> Option<&BTreeSet<String>> {
        match self.collections.0.get(&key(db, col))? {
            Scope::Only(ids) => Some(ids),
            Scope::AllExcept(_) => None,
        }
    }
}
