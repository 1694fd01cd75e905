//! The documents that a lease protects or that a command may write. [`Claims`] is part of the RPC format.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::state::{Op, Write};

/// The approximate memory of one lease's document ids. Beyond it, the lease covers whole collections.
const MAX_ID_BYTES: usize = 32 << 10;
/// The memory of one id, in addition to its text.
const ID_OVERHEAD: usize = 32;
/// The collections of one lease. Further ones are not protected.
const MAX_COLLECTIONS: usize = 64;

/// A set of documents and turns.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claims {
    /// By `database/collection`.
    collections: BTreeMap<String, Scope>,
    /// Opaque numbers. Leases with the same turn exclude each other, but a turn delays no write.
    turns: BTreeSet<u64>,
}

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
        Claims { collections: [(key(db, col), Scope::AllExcept(exempt))].into(), turns: BTreeSet::new() }
    }

    fn add_command(&mut self, op: &Op) {
        match op {
            Op::Write(write) => self.add_writes(std::slice::from_ref(write)),
            Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
                self.add_writes(writes)
            }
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

    fn add_writes(&mut self, writes: &[Write]) {
        for run in writes.chunk_by(|a, b| a.db == b.db && a.col == b.col) {
            let ids = run.iter().map(|write| write.action.id().as_str());
            self.add_documents(run[0].db.as_str(), run[0].col.as_str(), ids);
        }
    }

    pub fn add_documents<'a>(&mut self, db: &str, col: &str, ids: impl IntoIterator<Item = &'a str>) {
        let scope = self.collections.entry(key(db, col)).or_insert(Scope::NONE);
        ids.into_iter().for_each(|id| scope.add(id));
    }

    pub fn add_collection(&mut self, db: &str, col: &str) {
        self.collections.insert(key(db, col), Scope::ALL);
    }

    pub fn add_turn(&mut self, turn: u64) {
        self.turns.insert(turn);
    }

    /// Adds at least everything in `other`.
    pub fn merge(&mut self, other: &Claims) {
        self.turns.extend(&other.turns);

        for (name, added) in &other.collections {
            let scope = self.collections.entry(name.clone()).or_insert(Scope::NONE);
            match added {
                Scope::Only(ids) => ids.iter().for_each(|id| scope.add(id)),
                Scope::AllExcept(_) => *scope = Scope::ALL,
            }
        }
    }

    /// Reduces the claims to the size of a lease. The longest lists of ids become whole collections.
    #[must_use]
    pub fn limited(mut self) -> Claims {
        while self.collections.len() > MAX_COLLECTIONS {
            self.collections.pop_last();
        }

        while self.collections.values().map(Scope::bytes).sum::<usize>() > MAX_ID_BYTES
            && let Some(largest) = self.collections.values_mut().max_by_key(|scope| scope.bytes())
        {
            *largest = Scope::ALL;
        }
        self
    }

    pub fn overlaps(&self, other: &Claims) -> bool {
        let is_shared = |(name, scope)| other.collections.get::<String>(name).is_some_and(|own| own.overlaps(scope));
        !self.turns.is_disjoint(&other.turns) || self.collections.iter().any(is_shared)
    }

    /// The documents of a collection, if they are claimed one by one.
    pub(super) fn documents(&self, db: &str, col: &str) -> Option<&BTreeSet<String>> {
        match self.collections.get(&key(db, col))? {
            Scope::Only(ids) => Some(ids),
            Scope::AllExcept(_) => None,
        }
    }
}
