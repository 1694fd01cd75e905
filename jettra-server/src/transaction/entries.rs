//! The entries of a transaction's uncommitted documents in one index. They are counted before they are stored.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::memory::{Charge, MAX_BYTES};
use super::own_document::OwnDocument;
use crate::error::{Error, Result};
use crate::query::source::{Entry, Index};

/// The approximate memory of an entry beyond its key and id.
const ENTRY_BYTES: usize = 128;

/// An order in which queries read uncommitted documents.
#[derive(Clone, Copy)]
pub(super) enum EntryOrder<'a> {
    Index(&'a Index),
    Insertion,
}

impl EntryOrder<'_> {
    /// Identifies it within a collection.
    pub fn index_id(self) -> Option<u64> {
        if let EntryOrder::Index(index) = self { Some(index.id) } else { None }
    }

    /// A document that the index rejects has no keys; the commit fails for it.
    pub fn keys(self, document: &OwnDocument) -> Vec<Vec<u8>> {
        match self {
            EntryOrder::Index(index) => index.definition.keys_of(&document.body).unwrap_or_default(),
            EntryOrder::Insertion => vec![Vec::new()],
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Entries {
    pub set: BTreeSet<Entry>,
    memory: Charge,
}

impl Entries {
    pub fn new(memory: Charge) -> Self {
        Entries { set: BTreeSet::new(), memory }
    }

    pub fn bytes(&self) -> usize {
        self.memory.bytes()
    }

    /// A copy to change while a cursor still reads the original.
    pub fn try_clone(&self) -> Result<Entries> {
        let mut memory = self.memory.sibling();
        memory.check_growth(self.bytes())?;
        memory.set(self.bytes());
        Ok(Entries { set: self.set.clone(), memory })
    }

    /// Adds the keys of a document. `other_bytes` is the size of the transaction's entries in other indexes.
    ///
    /// # Errors
    /// `too_large` if the transaction alone exceeds the memory, and `busy` if it does so together with others.
    pub fn add(&mut self, order: EntryOrder<'_>, id: &str, document: &OwnDocument, other_bytes: usize) -> Result<()> {
        let keys = order.keys(document);
        let added = size_of_entries(id, &keys);
        if other_bytes + self.bytes() + added > MAX_BYTES {
            return Err(Error::too_large(format!(
                "the writes of this transaction have more than {} MiB of index entries: use smaller transactions, or \
                 index fewer elements of arrays",
                MAX_BYTES >> 20
            )));
        }
        self.memory.check_growth(added)?;

        self.memory.set(self.bytes() + added);
        for key in &keys {
            self.set.insert(Entry { key: Bytes::copy_from_slice(key), position: document.position, id: id.to_owned() });
        }
        Ok(())
    }

    /// Removes keys that were added.
    pub fn remove(&mut self, order: EntryOrder<'_>, id: &str, document: &OwnDocument) {
        let keys = order.keys(document);
        self.memory.set(self.bytes() - size_of_entries(id, &keys));
        for key in keys {
            self.set.remove(&Entry { key: key.into(), position: document.position, id: id.to_owned() });
        }
    }
}

fn size_of_entries(id: &str, keys: &[Vec<u8>]) -> usize {
    keys.iter().map(|key| ENTRY_BYTES + key.len() + id.len()).sum()
}
