//! `modify`: finds one document and changes it, so that concurrent updates never conflict.
//!
//! Only live index entries and documents decide the result and the work that is charged, because replicas differ in the
//! dead entries that they keep. A command that needs more work than [`MAX_STEPS`] is declined.

use bytes::Bytes;

use super::{LOOKUP_STEPS, documents};
use crate::document::index::duplicate_id;
use crate::document::index_key::KEPT;
use crate::document::names::shown_in;
use crate::document::size::{self, BsonSize, bson_bytes_over};
use crate::document::steps::{Shape, StepBudget};
use crate::document::type_loss::without_id_hint;
use crate::document::update::{Update, UpdateTime};
use crate::document::{Document, DocumentId, Filter, IdentifiedDocument, ValueModel};
use crate::error::{Cause, Error};
use crate::state::command::{Access, Action, Edit, Image, Modify, Range, Write};
use crate::state::model::{Answer, AnswerOrHalt, Envelope};
use crate::state::stage::Stage;
use crate::storage::Order;
use crate::storage::keys::{self, CollectionId};
use crate::sys::random::from_hex;

type Result<T> = std::result::Result<T, AnswerOrHalt>;

/// The steps that searching and updating may take.
const MAX_STEPS: u64 = 1 << 25;
/// Steps to seek the next entry of an index.
const SEEK_STEPS: u64 = 16 * LOOKUP_STEPS;
/// Steps to parse one byte of a filter or an update.
const PARSE_STEPS: u64 = 64;

fn declined() -> AnswerOrHalt {
    Error::conflict("the update must read its documents outside the log").because(Cause::Declined, true).into()
}

/// One command's search.
struct Search {
    filter: Filter,
    budget: StepBudget,
}

/// The id and body of the matching document, and the write that the command amounts to.
type Evaluation = (Option<(DocumentId, Bytes)>, Option<Action>);

/// Finds the document and computes its change, without staging it.
pub(super) fn evaluate(stage: &mut Stage<'_>, command: &Modify) -> Result<Evaluation> {
    let model = stage.core.catalog.model(command.db.as_str()).unwrap_or(command.model);
    if model != command.model {
        return Err(model.mismatch(command.db.as_str()).into());
    }
    stage.core.catalog.check_stored(command.db.as_str(), command.col.as_str())?;
    let bytes = command.filter.len() + command.update.as_ref().map_or(0, Edit::bytes);
    let mut search = Search { filter: Filter::all(model), budget: StepBudget::new(MAX_STEPS) };
    search.charge(stage, PARSE_STEPS * bytes as u64)?;
    search.filter =
        Filter::parse_replicated(&command.filter, stage.core.feature_level, model).map_err(|_| declined())?;
    let update = match &command.update {
        Some(Edit::Update(update, filters)) => {
            Some(Update::parse_replicated(update, filters, stage.core.feature_level, model)?)
        }
        Some(Edit::Computed(assignments)) => Some(Update::decode_computed(assignments, model).map_err(|_| declined())?),
        None => None,
    };
    let update = update.map(|update| update.at_level(stage.core.feature_level));
    if search.filter.has_local_condition() || update.as_ref().is_some_and(|update| !update.is_replicable()) {
        return Err(declined());
    }
    // The proposer may not have known the default collation of the collection.
    if !stage.core.catalog.collation(command.db.as_str(), command.col.as_str()).is_simple()
        && (search.filter.test.compares_strings() || update.as_ref().is_some_and(Update::compares_values))
    {
        return Err(declined());
    }
    let found = search.first(stage, command)?;
    let action = match (&found, &update, &command.upsert_id) {
        (Some((id, _)), None, _) => Some(Action::Delete { id: id.clone() }),
        (Some((id, old)), Some(update), _) => {
            search.charge(stage, update.steps(Shape::of(old)))?;
            let json = Bytes::from(update.apply_matched(old, &search.filter, time(stage))?);
            (json != old)
                .then(|| Action::updating(IdentifiedDocument { id: id.clone(), json }, update.is_replacement(), model))
        }
        (None, Some(update), Some(fresh)) => {
            Some(Action::Save(upserted(stage, command, update, &search.filter, fresh)?))
        }
        (None, ..) => None,
    };
    Ok((found, action))
}

pub(super) fn modify(stage: &mut Stage<'_>, command: &Modify) -> Result<Answer> {
    let (found, action) = evaluate(stage, command)?;
    // The history keeps one version per revision, so a second change of a document needs the next entry.
    if stage.has_earlier_commands()
        && let Some(action) = &action
        && let Some(collection) = stage.core.catalog.collection(command.db.as_str(), command.col.as_str())
        && stage.envelope(collection, action.id().as_str())?.is_some_and(|newest| newest.rev == stage.rev)
    {
        return Err(declined());
    }
    let old = found.as_ref().map(|(_, old)| old);
    let document = command.returns.and_then(|image| match (image, &action) {
        (Image::After, Some(action)) => action.document(),
        _ => old,
    });
    if let Some(limit) = command.max_bson_bytes {
        let new = action.as_ref().and_then(Action::document);
        stage.budget.charge(new.into_iter().chain(document).map(|json| size::BYTE_STEPS * json.len() as u64).sum())?;
        if new.is_some_and(|new| bson_bytes_over(new, command.model, limit).is_some())
            || document.is_some_and(|returned| !BsonSize::of(returned, command.model).fits(limit))
        {
            return Err(declined());
        }
    }
    let document = document.map(|json| String::from_utf8_lossy(json).into_owned());
    let write =
        action.map(|action| Write { db: command.db.clone(), col: command.col.clone(), action, condition: None });
    match documents::writes_showing_ids(stage, write.as_slice(), command.model)? {
        Answer::Written(written) => Ok(Answer::Amended { matched: found.is_some().into(), written, document }),
        other => Ok(other),
    }
}

fn time(stage: &Stage<'_>) -> UpdateTime {
    UpdateTime::at(stage.now_ms(), stage.rev, stage.core.feature_level)
}

fn upserted(
    stage: &Stage<'_>,
    command: &Modify,
    update: &Update,
    filter: &Filter,
    fresh: &DocumentId,
) -> Result<IdentifiedDocument> {
    let json = update.upserted(filter, time(stage))?;
    let document = Document::parse_unlimited(&json.into(), filter.model())?;
    document.check_id_at(stage.core.feature_level)?;
    let document = document.with_own_id(|_| Ok(fresh.clone())).map_err(without_id_hint)?;
    let collection = stage.core.catalog.collection(command.db.as_str(), command.col.as_str());
    if collection.map(|collection| stage.live(collection, document.id.as_str())).transpose()?.flatten().is_some() {
        return Err(upsert_conflict(&document, filter.model()).into());
    }
    Ok(document)
}

/// The error of an upsert whose new document has the id of one that does not match the filter.
pub fn upsert_conflict(document: &IdentifiedDocument, model: ValueModel) -> Error {
    let id = document.id.as_str();
    let message = format!("document {} exists but does not match the filter: nothing was written", shown_in(id, model));
    let id = crate::document::extended::id::for_client(id, Some(&document.json), model);
    duplicate_id(Error::conflict(message).with("id", id), model.value(&document.json))
}

impl Search {
    /// Charges the search's own limit, and the command's budget, which decides on which thread it runs.
    fn charge(&self, stage: &Stage<'_>, steps: u64) -> Result<()> {
        self.budget.charge(steps).map_err(|_| declined())?;
        Ok(stage.budget.charge(steps)?)
    }

    fn first(&self, stage: &mut Stage<'_>, command: &Modify) -> Result<Option<(DocumentId, Bytes)>> {
        let collection = stage.core.catalog.collection(command.db.as_str(), command.col.as_str());
        let (index, ranges, is_descending, is_multikey) = match &command.access {
            Access::Id(id) => return collection.map_or(Ok(None), |collection| self.matching(stage, collection, id)),
            Access::EitherId(first, second) => {
                let Some(collection) = collection else { return Ok(None) };
                return match (self.matching(stage, collection, first)?, self.matching(stage, collection, second)?) {
                    (Some(_), Some(_)) => Err(declined()),
                    (first, second) => Ok(first.or(second)),
                };
            }
            Access::Index { index, ranges, is_descending, is_multikey } => {
                (CollectionId(*index), ranges, *is_descending, *is_multikey)
            }
        };
        let is_as_planned = |collection: &CollectionId| {
            stage
                .core
                .catalog
                .index(*collection, index)
                .is_some_and(|index| index.is_ready() && index.is_multikey == is_multikey)
        };
        let collection = collection.filter(is_as_planned).ok_or_else(declined)?;
        for n in 0..ranges.len() {
            let range = &ranges[if is_descending { ranges.len() - 1 - n } else { n }];
            let (from, to) = places(index, range).ok_or_else(declined)?;
            let found = match is_descending {
                true => self.backward(stage, collection, &from, to)?,
                false => self.forward(stage, collection, from, &to)?,
            };
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    fn forward(
        &self,
        stage: &mut Stage<'_>,
        collection: CollectionId,
        mut from: Vec<u8>,
        to: &[u8],
    ) -> Result<Option<(DocumentId, Bytes)>> {
        while let Some((place, id)) = self.seek(stage, (&from, to), Order::Ascending)? {
            if let Some(found) = self.matching(stage, collection, &id)? {
                return Ok(Some(found));
            }
            from = place;
            from.push(0);
        }
        Ok(None)
    }

    /// Takes the keys from the greatest down, and the documents of each key in ascending order of their ids.
    fn backward(
        &self,
        stage: &mut Stage<'_>,
        collection: CollectionId,
        from: &[u8],
        mut to: Vec<u8>,
    ) -> Result<Option<(DocumentId, Bytes)>> {
        while let Some((mut place, id)) = self.seek(stage, (from, &to), Order::Descending)? {
            let key = place[..place.len() - id.len()].to_vec();
            place.push(0);
            if let Some(found) = self.forward(stage, collection, key.clone(), &place)? {
                return Ok(Some(found));
            }
            to = key;
        }
        Ok(None)
    }

    fn seek(&self, stage: &mut Stage<'_>, bounds: (&[u8], &[u8]), order: Order) -> Result<Option<(Vec<u8>, String)>> {
        self.charge(stage, SEEK_STEPS)?;
        let entry = stage.first_live_entry(bounds, order)?;
        // Keys that were truncated are not in order.
        if entry.as_ref().is_some_and(|(place, id)| place.len() - id.len() - keys::ENTRY_KEY >= KEPT) {
            return Err(declined());
        }
        Ok(entry)
    }

    fn matching(&self, stage: &Stage<'_>, collection: CollectionId, id: &str) -> Result<Option<(DocumentId, Bytes)>> {
        let Some(body) = stage.live(collection, id)?.and_then(Envelope::into_body) else { return Ok(None) };
        let cost = StepBudget::new(self.budget.available());
        self.filter.charge(&cost, &body, Shape::of(&body)).map_err(|_| declined())?;
        self.charge(stage, LOOKUP_STEPS + body.len() as u64 + cost.used())?;
        Ok(if self.filter.matches(&body)? { Some((DocumentId::parse(id)?, body)) } else { None })
    }
}

/// The storage keys between which the entries of a range lie.
fn places(index: CollectionId, (from, to): &Range<String>) -> Option<(Vec<u8>, Vec<u8>)> {
    let end = match to {
        Some(to) => keys::entry(index, &from_hex(to)?, ""),
        None => keys::entry(CollectionId(index.0.checked_add(1)?), &[], ""),
    };
    Some((keys::entry(index, &from_hex(from)?, ""), end))
}
