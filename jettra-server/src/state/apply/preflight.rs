//! Checks size limits before a command is proposed, at feature levels at which `apply` does not enforce them.
//!
//! This protects members that still run version 0.2. It reads the current state without a lock and stages nothing, so concurrent
//! commands can exceed a limit together. All other errors are left to `apply`.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::documents::MAX_TOUCHED_BYTES;
use super::modify;
use super::size_limits::{self, LEGACY_DESCRIPTION_BYTES};
use crate::document::ValueModel;
use crate::document::budget::steps::StepBudget;
use crate::document::update::difference::{self, Appends};
use crate::document::validation::rule::{Origin, RuleCache, Rules};
use crate::error::{Error, Result};
use crate::feature;
use crate::state::command::Edit;
use crate::state::command::{Action, Op, Write};
use crate::state::model::{Envelope, RULES};
use crate::state::stage::Stage;
use crate::state::view::Core;

/// An update up to this length names too few paths for its description to reach the limit.
const SHORT_UPDATE_BYTES: usize = 32 << 10;

/// The documents that a command has written so far, by database, collection and id; `None` if deleted.
type Pending<'a> = BTreeMap<(&'a str, &'a str, &'a str), Option<Bytes>>;

/// Whether [`check`] could reject the operation. It does not read the store.
pub fn is_needed(core: &Core, op: &Op) -> bool {
    let is_bson = |write: &Write| core.catalog.model(write.db.as_str()) == Some(ValueModel::Bson);
    match op {
        _ if core.feature_level >= feature::SIZE_LIMITS => false,
        Op::CreateIndex { .. } => true,
        Op::Load { col, .. } => col.as_str() == RULES,
        Op::Modify(modify) => {
            !modify.model.is_json()
                && matches!(&modify.update, Some(Edit::Update(update, _)) if may_change_many_paths(update))
        }
        _ => writes_of(op).iter().any(|write| write.col.as_str() == RULES || (is_update(write) && is_bson(write))),
    }
}

/// A short update changes many paths only if it replaces an object with another one.
fn may_change_many_paths(update: &[u8]) -> bool {
    let is_object = |value: &[u8]| value.starts_with(b"{") && !value.starts_with(br#"{"$date":"#);
    update.len() > SHORT_UPDATE_BYTES
        || ValueModel::Bson.value(update).members().any(|(operator, operands)| match &*operator {
            "$set" | "$min" | "$max" => operands.members().any(|(_, operand)| is_object(&operand)),
            other => other == "$rename",
        })
}

fn is_update(write: &Write) -> bool {
    matches!(write.action, Action::Rewrite(_) | Action::Update { .. })
}

fn writes_of(op: &Op) -> &[Write] {
    match op {
        Op::Write(write) => std::slice::from_ref(write),
        Op::Batch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => writes,
        _ => &[],
    }
}

/// Fails with `too_large` if the operation would exceed a limit.
pub fn check(stage: &mut Stage<'_>, op: &Op) -> Result<()> {
    match op {
        Op::CreateIndex { db, col, definition } => size_limits::check_index(&stage.core.catalog, (db, col), definition),
        Op::Load { db, col, documents, .. } => {
            let saved =
                documents.iter().map(|doc| ((db.as_str(), col.as_str(), doc.id.as_str()), Some(doc.json.clone())));
            check_rules(&stage.core, &saved.collect())
        }
        Op::Modify(command) => match modify::evaluate(stage, command) {
            Ok((Some((_, old)), Some(Action::Rewrite(new)))) => check_description(&old, &new.json, &mut 0),
            _ => Ok(()),
        },
        _ => check_writes(stage, writes_of(op)),
    }
}

fn check_writes(stage: &Stage<'_>, writes: &[Write]) -> Result<()> {
    let (mut pending, mut touched, mut described) = (Pending::new(), 0, 0);
    for write in writes {
        let key @ (db, ..) = (write.db.as_str(), write.col.as_str(), write.action.id().as_str());
        let model = stage.core.catalog.model(db).unwrap_or(ValueModel::Json);
        let old = pending.remove(&key).unwrap_or_else(|| stored(stage, write));
        touched += old.as_ref().map_or(0, |old| old.len() as u64);
        if touched > MAX_TOUCHED_BYTES {
            // `apply` stops here too.
            return Ok(());
        }
        let new = match &write.action {
            Action::Update { patch, .. } => {
                old.as_ref().and_then(|old| patch.merged_into(model.value(old)).ok()).map(Bytes::from)
            }
            Action::Check { .. } | Action::RestoreVersion { .. } => old.clone(),
            other => other.document().cloned(),
        };
        if let Some((old, new)) = old.zip(new.as_ref()).filter(|_| is_update(write) && !model.is_json()) {
            check_description(&old, new, &mut described)?;
        }
        pending.insert(key, new);
    }
    check_rules(&stage.core, &pending)
}

/// The stored version from which a write starts: the current one, or the one that it restores.
fn stored(stage: &Stage<'_>, write: &Write) -> Option<Bytes> {
    let collection = stage.core.catalog.collection(write.db.as_str(), write.col.as_str())?;
    let newest = stage.envelope(collection, write.action.id().as_str()).ok()??;
    let Action::RestoreVersion { id, version } = &write.action else { return newest.into_body() };
    stage.previous_version(collection, id.as_str(), &newest, *version).ok()?.and_then(Envelope::into_body)
}

fn check_description(old: &[u8], new: &[u8], total: &mut u64) -> Result<()> {
    let [old, new] = [old, new].map(|json| ValueModel::Bson.value(json));
    *total += difference::describe(&mut Vec::new(), old, new, Appends::Whole, 0).unwrap_or(0);
    if *total <= LEGACY_DESCRIPTION_BYTES {
        return Ok(());
    }
    let message = format!(
        "the change events of this update would exceed {} MiB: change fewer nested fields at once, replace the document, or \
         raise the cluster to feature level {}",
        LEGACY_DESCRIPTION_BYTES >> 20,
        feature::SIZE_LIMITS
    );
    Err(Error::too_large(message).with("limit", LEGACY_DESCRIPTION_BYTES))
}

fn check_rules(core: &Core, pending: &Pending<'_>) -> Result<()> {
    let mut changed = pending.iter().filter(|((_, col, _), _)| *col == RULES).peekable();
    if changed.peek().is_none() {
        return Ok(());
    }
    let before = size_limits::rule_sizes(core, &core.rules);
    let (mut after, budget) = (before.clone(), StepBudget::at_level(core.feature_level));
    for (&(db, _, id), body) in changed {
        let new = body.as_ref().and_then(|body| {
            Rules::parse_within(body, Origin::Stored, core.feature_level, &budget, &RuleCache::new(0)).ok()
        });
        let old = core.catalog.collection(db, RULES).and_then(|collection| core.rules.get(&collection)?.get(id));
        let bytes = after.entry(db).or_default();
        *bytes += new.map_or(0, |new| new.memory_bytes(core.feature_level));
        *bytes -= old.map_or(0, |old| old.memory_bytes(core.feature_level));
    }
    size_limits::check_rules(&before, &after)
}
