//! Finds the document of a `modify`.
//!
//! Only live index entries and documents decide the result and the work that is charged, because replicas differ in the
//! dead entries that they keep.

use bytes::Bytes;

use super::{Program, Result, declined};
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::{DocumentId, Sort};
use crate::error::Cause;
use crate::state::apply::LOOKUP_STEPS;
use crate::state::apply::amend::check_no_phantoms;
use crate::state::command::{Access, Range};
use crate::state::model::{ApplyError, Envelope, Index, InsertPosition};
use crate::state::stage::Stage;
use crate::storage::Order;
use crate::storage::keys::{self, CollectionId};

/// Steps to seek the next entry of an index.
const SEEK_STEPS: u64 = 16 * LOOKUP_STEPS;
/// Steps to advance a scan by one document.
const SCAN_STEPS: u64 = 64;

/// The id and body of a matching document.
pub(super) type Match = (DocumentId, Bytes);

/// Receives a match with its position, and returns whether the stream ends with it.
pub(super) type Visitor<'a> = &'a mut dyn FnMut(Match, InsertPosition) -> Result<bool>;

pub(super) struct Search<'a> {
    pub program: &'a Program<'a>,
    /// `None` if the collection does not exist.
    pub collection: Option<CollectionId>,
}

impl Search<'_> {
    pub fn find(&self, stage: &mut Stage<'_>) -> Result<Option<Match>> {
        match &self.program.command.access {
            Access::EitherId(first, second) => match (self.by_id(stage, first)?, self.by_id(stage, second)?) {
                (Some(_), Some(_)) => Err(declined().into()),
                (first, second) => Ok(first.or(second)),
            },
            Access::Found { id, only_since } => self.confirm(stage, id, *only_since).map(Some),
            // The proposer did not know the order of the collection.
            Access::Scan if self.keeps_insertion_order(stage) => Err(declined().into()),
            Access::Least { sort, ordered, unordered } => self.least(stage, sort, ordered, unordered),
            // Only a sort can choose among the matches of a walk.
            Access::Walk(_) => Err(declined().into()),
            stream => self.first(stage, stream),
        }
    }

    fn keeps_insertion_order(&self, stage: &Stage<'_>) -> bool {
        self.collection.and_then(|collection| stage.core.catalog.insertion_order(collection)).is_some()
    }

    /// The length of an entry's storage key without the position and the id of its document.
    pub fn key_end(&self, stage: &Stage<'_>, entry: &[u8], id: &str) -> usize {
        entry.len() - id.len() - if self.keeps_insertion_order(stage) { InsertPosition::BYTES } else { 0 }
    }

    /// Checks that the result of the proposer's search is still valid.
    fn confirm(&self, stage: &Stage<'_>, id: &str, only_since: Option<u64>) -> Result<Match> {
        let command = self.program.command;
        let outdated = || ApplyError::from(declined().because(Cause::RevisionMismatch, stage.rev));
        let found = self.by_id(stage, id)?.ok_or_else(outdated)?;
        let Some(since) = only_since else { return Ok(found) };

        let may_match = |document: &Envelope| document.body().is_some_and(|body| self.test(body).unwrap_or(true));
        match check_no_phantoms(stage, &command.db, &command.col, since, [id.to_owned()].into(), may_match) {
            Err(ApplyError::Answer(_)) => Err(outdated()),
            checked => checked.map(|()| found),
        }
    }

    fn first(&self, stage: &mut Stage<'_>, stream: &Access) -> Result<Option<Match>> {
        let mut first = None;
        self.visit(stage, stream, &mut |found, _| {
            first = Some(found);
            Ok(true)
        })?;
        Ok(first)
    }

    fn least(
        &self,
        stage: &mut Stage<'_>,
        sort: &str,
        ordered: &[Access],
        unordered: &[Access],
    ) -> Result<Option<Match>> {
        let Program { command, budget, .. } = self.program;
        let environment = &command.extension.as_ref().ok_or_else(declined)?.environment;
        let parse = |_: &_| Sort::parse(sort, command.model).map_err(|_| declined());
        let sort = environment.parse(sort.len(), stage.core.feature_level, command.model, budget, parse)?;

        let has_positions = self.keeps_insertion_order(stage);
        let is_by_position = has_positions && sort.is_natural();

        let mut least: Option<(Vec<u8>, Match)> = None;
        for (n, stream) in ordered.iter().chain(unordered).enumerate() {
            self.visit(stage, stream, &mut |found, position| {
                let mut key = if is_by_position { Vec::new() } else { sort.values_within(&found.1, budget)? };
                if has_positions {
                    key.extend(position.sort_key(is_by_position && !sort.is_by_id()));
                }
                if least.as_ref().is_none_or(|(known, (id, _))| (&key, found.0.as_str()) < (known, id.as_str())) {
                    least = Some((key, found));
                }
                Ok(n < ordered.len())
            })?;
        }
        Ok(least.map(|(_, found)| found))
    }

    /// Passes the matches of a stream to the visitor, and returns whether the visitor ended it.
    fn visit(&self, stage: &mut Stage<'_>, stream: &Access, visitor: Visitor<'_>) -> Result<bool> {
        let (index, ranges, is_descending) = match stream {
            Access::Id(id) => return self.visit_id(stage, id, visitor),
            Access::Scan => return self.scan(stage, visitor),
            Access::Walk(walk) => return self.walk(stage, walk, visitor).map(|()| false),
            Access::Index { ranges, is_descending, .. } => {
                (self.planned_index(stage, stream)?.id, ranges, *is_descending)
            }
            _ => return Err(declined().into()),
        };

        for n in 0..ranges.len() {
            let range = &ranges[if is_descending { ranges.len() - 1 - n } else { n }];
            let (from, to) = places(index, range).ok_or_else(declined)?;
            let is_done = match is_descending {
                true => self.backward(stage, &from, to, visitor)?,
                false => self.forward(stage, from, &to, visitor)?,
            };
            if is_done {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The index of a stream. The command is declined if the index has changed since the plan.
    pub fn planned_index<'s>(&self, stage: &'s Stage<'_>, stream: &Access) -> Result<&'s Index> {
        let Access::Index { index, is_multikey, arrays_at, .. } = stream else { return Err(declined().into()) };
        let stored = self.collection.and_then(|collection| stage.core.catalog.index(collection, CollectionId(*index)));
        let stored = stored.filter(|index| index.is_ready()).ok_or_else(declined)?;

        if stored.multikey.is_set() != *is_multikey || stored.multikey.changed_at() != *arrays_at {
            return Err(declined().into());
        }
        Ok(stored)
    }

    fn scan(&self, stage: &mut Stage<'_>, visitor: Visitor<'_>) -> Result<bool> {
        let Some(collection) = self.collection else { return Ok(false) };
        let stats = stage.stats(collection);
        let is_capped = stage.core.catalog.options(collection).is_some_and(|options| options.capped_order().is_some());
        if is_capped || stats.count > Access::MAX_SCAN_DOCUMENTS || stats.bytes > Access::MAX_SCAN_BYTES {
            return Err(declined().into());
        }

        self.program.budget.charge(SCAN_STEPS * stats.count)?;
        for (id, (position, body)) in stage.scan(collection)? {
            if self.program.matches(body)? && visitor((DocumentId::parse(id)?, body.clone()), *position)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub fn forward(&self, stage: &mut Stage<'_>, mut from: Vec<u8>, to: &[u8], visitor: Visitor<'_>) -> Result<bool> {
        while let Some((place, id)) = self.seek(stage, &from, to, Order::Ascending)? {
            if self.visit_id(stage, &id, visitor)? {
                return Ok(true);
            }
            from = place;
            from.push(0);
        }
        Ok(false)
    }

    /// Takes the keys from the greatest down, and the entries of each key in ascending order.
    fn backward(&self, stage: &mut Stage<'_>, from: &[u8], mut to: Vec<u8>, visitor: Visitor<'_>) -> Result<bool> {
        while let Some((mut place, id)) = self.seek(stage, from, &to, Order::Descending)? {
            let key = place[..self.key_end(stage, &place, &id)].to_vec();
            place.push(0);
            if self.forward(stage, key.clone(), &place, visitor)? {
                return Ok(true);
            }
            to = key;
        }
        Ok(false)
    }

    pub fn seek(
        &self,
        stage: &mut Stage<'_>,
        from: &[u8],
        to: &[u8],
        order: Order,
    ) -> Result<Option<(Vec<u8>, String)>> {
        self.program.budget.charge(SEEK_STEPS)?;
        let entry = stage.first_live_entry((from, to), order)?;

        // Keys that were truncated are not in order.
        if entry
            .as_ref()
            .is_some_and(|(place, id)| self.key_end(stage, place, id) - keys::ENTRY_KEY >= KEY_PREFIX_BYTES)
        {
            return Err(declined().into());
        }
        Ok(entry)
    }

    fn visit_id(&self, stage: &Stage<'_>, id: &str, visitor: Visitor<'_>) -> Result<bool> {
        let Some(collection) = self.collection else { return Ok(false) };
        let Some(document) = stage.live(collection, id)? else { return Ok(false) };

        let position = document.position();
        let body = document.into_body().unwrap_or_default();
        Ok(self.test(&body)? && visitor((DocumentId::parse(id)?, body), position)?)
    }

    fn by_id(&self, stage: &Stage<'_>, id: &str) -> Result<Option<Match>> {
        let mut only = None;
        self.visit_id(stage, id, &mut |found, _| {
            only = Some(found);
            Ok(true)
        })?;
        Ok(only)
    }

    /// Charges for a document that was read from the store, and returns whether it matches.
    fn test(&self, body: &Bytes) -> Result<bool> {
        self.program.budget.charge(LOOKUP_STEPS + body.len() as u64)?;
        Ok(self.program.matches(body)?)
    }
}

/// The storage keys between which the entries of a range lie.
fn places(index: CollectionId, (from, to): &Range<String>) -> Option<(Vec<u8>, Vec<u8>)> {
    let end = match to {
        Some(to) => keys::entry(index, &hex::decode(to).ok()?, ""),
        None => keys::entry(CollectionId(index.0.checked_add(1)?), &[], ""),
    };
    Some((keys::entry(index, &hex::decode(from).ok()?, ""), end))
}
