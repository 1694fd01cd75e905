//! The redo record of a revision: its effects on the data that a full backup contains.
//!
//! Commands cannot serve as an archive, because they contain secrets and their results depend on users and sessions. Effects
//! need neither, and are the same on every replica.
//!
//! ```text
//! record  u64 cluster time, effect*
//! effect  u8 kind, u64 collection or index, u16 length, u32 length, document id, data
//! ```
//!
//! From [`crate::replay::ARCHIVE_CHAIN`], the first effect is a link to the previous record.

use std::collections::BTreeSet;

use bytes::{Buf, Bytes};

use super::chain::short_hash_of_pieces;
use crate::state::model::{
    CLUSTER_DOC, Halt, Meta, SETTINGS_DOC, Settings, SettingsDoc, Stats, Window, short_hash, system,
};
use crate::storage::keys::{self, CollectionId};

/// What an effect does. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EffectKind {
    /// Saves a document; the data is its body.
    Save = 1,
    /// Deletes a document.
    Remove = 2,
    /// Adds an index entry; the data is its key.
    Enter = 3,
    /// Removes an index entry.
    Leave = 4,
    /// Changes nothing; the data is the [`checksum`] of a collection or index after the revision.
    Check = 5,
    /// Sets the recovery window, which a purge or the release of a dropped collection may have shortened.
    SetWindow = 6,
    /// Changes nothing; the [`Redo::hash`] of the previous record takes the place of the collection.
    Link = 7,
    /// Erases a document with its previous versions.
    Erase = 8,
    /// Gives up the versions of a document before the revision that is the data.
    Truncate = 9,
}

/// One effect of a revision.
#[derive(Debug)]
pub struct Effect {
    pub kind: EffectKind,
    pub target: CollectionId,
    pub id: String,
    pub data: Bytes,
}

impl Effect {
    /// The window of an [`EffectKind::SetWindow`].
    pub fn window(&self) -> Option<Window> {
        (self.kind == EffectKind::SetWindow).then(|| Window::decode(&self.data)).flatten()
    }
}

/// The redo record of one revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Redo {
    pub rev: u64,
    /// The encoded time and effects.
    pub bytes: Bytes,
}

/// A short form of a digest, which keeps the records of small writes small.
pub fn checksum(stats: Stats) -> [u8; 4] {
    (stats.digest as u32).to_be_bytes()
}

impl Redo {
    /// Cluster time at the revision, in milliseconds since 1970.
    pub fn time_ms(&self) -> u64 {
        self.bytes.first_chunk().map_or(0, |time| u64::from_be_bytes(*time))
    }

    /// Whether the record begins with a link.
    pub fn is_chained(&self) -> bool {
        self.bytes.get(8) == Some(&(EffectKind::Link as u8))
    }

    /// The [`Self::hash`] of the previous record; 0 at the start of a chain, and without one.
    pub fn link(&self) -> u64 {
        keys::number(&self.bytes, 9).filter(|_| self.is_chained()).unwrap_or(0)
    }

    /// Identifies this record and its predecessors; 0 if it is not chained.
    pub fn hash(&self) -> u64 {
        if self.is_chained() { short_hash(&self.bytes) } else { 0 }
    }

    /// The settings after this revision, if it has changed them.
    pub fn settings(&self) -> Result<Option<Settings>, Halt> {
        let saved = self.effects()?.into_iter().rfind(|effect| {
            effect.kind == EffectKind::Save && effect.target == system::SETTINGS && effect.id == SETTINGS_DOC
        });
        let Some(saved) = saved else { return Ok(None) };
        Ok(Some(system::parse::<SettingsDoc>(&saved.data, "the settings")?.settings))
    }

    pub(in crate::state) fn effects(&self) -> Result<Vec<Effect>, Halt> {
        let invalid = || Halt::damage(format!("the redo record of revision {} is invalid", self.rev));
        let (mut rest, mut effects) = (self.bytes.clone(), Vec::new());
        rest.try_get_u64().map_err(|_| invalid())?;
        while !rest.is_empty() {
            effects.push(take_effect(&mut rest).ok_or_else(invalid)?);
        }
        Ok(effects)
    }
}

fn take_effect(rest: &mut Bytes) -> Option<Effect> {
    use EffectKind::{Check, Enter, Erase, Leave, Link, Remove, Save, SetWindow, Truncate};
    let number = rest.try_get_u8().ok()?;
    let kinds = [Save, Remove, Enter, Leave, Check, SetWindow, Link, Erase, Truncate];
    let kind = kinds.into_iter().find(|kind| *kind as u8 == number)?;
    let target = CollectionId(rest.try_get_u64().ok()?);
    let (id, data) = (usize::from(rest.try_get_u16().ok()?), rest.try_get_u32().ok()? as usize);
    if rest.len() < id + data {
        return None;
    }
    let id = String::from_utf8(rest.split_to(id).to_vec()).ok()?;
    Some(Effect { kind, target, id, data: rest.split_to(data) })
}

/// The size of the pieces in which a record is built and stored.
const PIECE_BYTES: usize = 1 << 20;

/// Collects the effects of one log entry. It ignores them unless it was started.
#[derive(Debug, Default)]
pub struct RedoWriter {
    /// The pieces that are full. One growing buffer would need up to three times the size of the record.
    full: Vec<Vec<u8>>,
    last: Vec<u8>,
    /// The length to which a failed command returns.
    savepoint: usize,
    targets: BTreeSet<CollectionId>,
}

impl RedoWriter {
    /// Starts a record, which is chained if it has a `link`.
    pub fn start(&mut self, link: Option<u64>) {
        *self = RedoWriter { last: Vec::with_capacity(256), ..RedoWriter::default() };
        self.put(&0_u64.to_be_bytes());
        if let Some(link) = link {
            self.push(EffectKind::Link, CollectionId(link), "", &[]);
        }
        self.set_savepoint();
    }

    pub fn is_started(&self) -> bool {
        self.len() > 0
    }

    pub fn len(&self) -> usize {
        self.full.len() * PIECE_BYTES + self.last.len()
    }

    pub fn len_since_savepoint(&self) -> usize {
        self.len() - self.savepoint
    }

    pub fn record(&mut self, kind: EffectKind, target: CollectionId, id: &str, data: &[u8]) {
        if self.is_started() && is_backed_up(target, id) {
            self.targets.insert(target);
            self.push(kind, target, id, data);
        }
    }

    fn push(&mut self, kind: EffectKind, target: CollectionId, id: &str, data: &[u8]) {
        self.put(&[kind as u8]);
        self.put(&target.0.to_be_bytes());
        self.put(&(id.len() as u16).to_be_bytes());
        self.put(&(data.len() as u32).to_be_bytes());
        self.put(id.as_bytes());
        self.put(data);
    }

    fn put(&mut self, mut bytes: &[u8]) {
        while let Some((head, tail)) = bytes.split_at_checked(PIECE_BYTES - self.last.len()) {
            self.last.extend_from_slice(head);
            self.last.shrink_to_fit();
            self.full.push(std::mem::replace(&mut self.last, Vec::with_capacity(PIECE_BYTES)));
            bytes = tail;
        }
        self.last.extend_from_slice(bytes);
    }

    pub fn set_savepoint(&mut self) {
        self.savepoint = self.len();
    }

    pub fn discard(&mut self) {
        if let Some(piece) = self.full.drain(self.savepoint / PIECE_BYTES..).next() {
            self.last = piece;
        }
        self.last.truncate(self.savepoint % PIECE_BYTES);
    }

    /// The pieces of the complete record, and its [`Redo::hash`]. `meta` and `stats` are those after the revision.
    pub fn finish(mut self, meta: &Meta, stats: impl Fn(CollectionId) -> Stats) -> (Vec<Bytes>, u64) {
        if let Some(window) =
            meta.window.as_ref().filter(|_| self.targets.first().copied().is_some_and(system::is_system))
        {
            let mut encoded = Vec::new();
            window.encode(&mut encoded);
            self.push(EffectKind::SetWindow, system::RETENTION, "", &encoded);
        }
        // The digest of the settings includes the cluster's key, which backups omit.
        for target in std::mem::take(&mut self.targets).into_iter().filter(|target| *target != system::SETTINGS) {
            self.push(EffectKind::Check, target, "", &checksum(stats(target)));
        }

        if let Some(time) = self.full.first_mut().unwrap_or(&mut self.last).first_chunk_mut() {
            *time = meta.time_ms.to_be_bytes();
        }
        let pieces = self.full.into_iter().chain([self.last]).filter(|piece| !piece.is_empty());
        let pieces: Vec<Bytes> = pieces.map(|piece| piece.into_boxed_slice().into()).collect();

        let is_chained = pieces.first().is_some_and(|first| Redo { rev: 0, bytes: first.clone() }.is_chained());
        let hash = if is_chained { short_hash_of_pieces(&pieces) } else { 0 };
        (pieces, hash)
    }
}

fn is_backed_up(target: CollectionId, id: &str) -> bool {
    match target {
        system::CATALOG | system::DROPS | system::RETENTION => true,
        system::SETTINGS => id != CLUSTER_DOC,
        other => !system::is_system(other),
    }
}
