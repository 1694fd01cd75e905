//! Limits on what `apply` keeps: rules and index definitions in memory, update descriptions and errors in the store.
//!
//! Sizes are estimated from the text, so that all replicas agree. Changing an estimate or a limit needs a new feature level.
//! A command is rejected only if it adds to a total, so a cluster that is above a limit can shrink. A restore may exceed it, because
//! it needs a second copy and must bring back everything that was stored.

use std::collections::BTreeMap;

use crate::document::Value;
use crate::document::update::difference::{self, Appends};
use crate::document::validation::rule::MAX_RULE_BYTES;
use crate::document::{CollectionName, DatabaseName, IndexDefinition};
use crate::error::{Error, Result};
use crate::replay;
use crate::state::model::{AllRules, Catalog, RULES, staging_name};
use crate::state::stage::Stage;
use crate::state::view::Core;

/// The estimated memory of the rules of one database.
const MAX_DATABASE_RULE_BYTES: u64 = 128 << 20;
/// The estimated memory of all index definitions.
pub(in crate::state) const MAX_DEFINITION_BYTES: u64 = 128 << 20;
/// The length of the message of an error, and of each of its details.
const MAX_ERROR_BYTES: usize = 32 << 10;
/// Below [`replay::SIZE_LIMITS`], the bytes of one command's descriptions that are larger than their documents. It is nearly
/// the largest record that version 0.2 can receive in a snapshot.
const LEGACY_DESCRIPTION_BYTES: u64 = 63 << 20;

/// The estimated memory of the rules of each database.
pub(in crate::state) type RuleSizes<'a> = BTreeMap<&'a str, u64>;

pub(in crate::state) fn rule_sizes<'a>(core: &'a Core, rules: &AllRules) -> RuleSizes<'a> {
    let sizes = core.catalog.databases().filter_map(|(name, database)| {
        let documents = rules.get(database.collections.get(RULES)?)?;
        Some((name.as_str(), documents.values().map(|rules| rules.memory_bytes(core.feature_level)).sum()))
    });
    sizes.collect()
}

/// Rejects a change of rules that grows them beyond a limit.
pub(super) fn check_rules(before: &RuleSizes<'_>, after: &RuleSizes<'_>) -> Result<()> {
    const REMEDY: &str = "delete or simplify rules; a class such as [a-z0-9_] is much smaller than \\w";
    let total = after.values().sum();
    for (db, bytes) in after {
        if *bytes > before.get(*db).copied().unwrap_or(0) && staging_name(db).is_none() {
            check_memory(&format!("the rules of {db}"), *bytes, MAX_DATABASE_RULE_BYTES, REMEDY)?;
            check_memory("the rules of all databases", total, MAX_RULE_BYTES, REMEDY)?;
        }
    }
    Ok(())
}

/// Rejects a new index if the definitions would exceed their limit.
pub(super) fn check_index(
    catalog: &Catalog,
    (db, col): (&DatabaseName, &CollectionName),
    definition: &IndexDefinition,
) -> Result<()> {
    let indexes = catalog.collection(db.as_str(), col.as_str()).map(|id| catalog.indexes(id)).unwrap_or_default();
    if indexes.iter().any(|index| index.definition.name == definition.name) {
        return Ok(());
    }
    let bytes = catalog.definition_bytes() + definition.memory_bytes();
    check_memory(
        "the definitions of all indexes",
        bytes,
        definition_limit(db, col),
        "drop indexes or shorten their filters",
    )
}

/// Rejects options that grow by `added` bytes beyond the limit, which they share with index definitions.
pub(super) fn check_options(catalog: &Catalog, (db, col): (&DatabaseName, &CollectionName), added: u64) -> Result<()> {
    if added == 0 {
        return Ok(());
    }
    let (bytes, limit) = (catalog.definition_bytes() + added, definition_limit(db, col));
    check_memory("all collection options and index definitions", bytes, limit, "remove or shorten validators and views")
}

fn definition_limit(db: &DatabaseName, col: &CollectionName) -> u64 {
    // Any writer can give a collection a staging name, so a restore has a limit too.
    let is_restored = staging_name(db.as_str()).or(staging_name(col.as_str())).is_some();
    MAX_DEFINITION_BYTES * if is_restored { 4 } else { 1 }
}

fn check_memory(subject: &str, bytes: u64, limit: u64, remedy: &str) -> Result<()> {
    if bytes <= limit {
        return Ok(());
    }
    let (needed, allowed) = (bytes.div_ceil(1 << 20), limit >> 20);
    let message = format!("{subject} would need {needed} MiB of memory, but the limit is {allowed} MiB: {remedy}");
    Err(Error::too_large(message).with("limit", limit))
}

/// Appends the description of an update for the change log.
///
/// Level 8 has no limit, and version 0.2 may have logged an update whose description fits in no memory. That one is stored in
/// the short form too, but counted at its full length. Only the length affects later commands, through the retention of
/// changes, and no digest covers descriptions, so both versions keep deciding alike.
pub(super) fn describe_update(stage: &mut Stage<'_>, out: &mut Vec<u8>, old: Value<'_>, new: Value<'_>) {
    if stage.core.has(replay::SIZE_LIMITS) {
        let appends = if stage.core.settings.describe_appends == 0 { Appends::Whole } else { Appends::ByPosition };
        difference::describe(out, old, new, appends, 0);
        return;
    }

    let start = out.len();
    let legacy = &mut stage.legacy_descriptions;
    let allowance = LEGACY_DESCRIPTION_BYTES.saturating_sub(legacy.full_bytes);
    if let Some(full_bytes) = difference::describe(out, old, new, Appends::Whole, allowance) {
        legacy.full_bytes += full_bytes;
        legacy.omitted_bytes += full_bytes - (out.len() - start) as u64;
    }
}

/// Truncates the message of an error and omits long details, because errors are stored for retries.
pub(super) fn limit_error(error: Error, level: u64) -> Error {
    if !replay::SIZE_LIMITS.is_on(level) {
        return error;
    }
    let mut body = error.into_body();
    let message = &mut body.error.message;
    if let Some(end) = (MAX_ERROR_BYTES..message.len()).find(|end| message.is_char_boundary(*end)) {
        *message = format!("{}…", &message[..end]);
    }
    body.error.details.retain(|_, detail| detail.as_str().is_none_or(|text| text.len() <= MAX_ERROR_BYTES));
    body.into()
}
