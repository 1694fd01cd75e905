//! Enforces the validation rules of a database on each write.

use std::cell::OnceCell;
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;

use jettra_client::wire::ErrorCode;

use super::{LOOKUP_STEPS, charge_read};
use crate::document::ValueModel;
use crate::document::budget::steps::{Shape, charge_path};
use crate::document::names::{is_reserved, quote_truncated};
use crate::document::path::Path;
use crate::document::validation::rule::{RuleBudget, Rules, SIMPLE, document_with};
use crate::document::value::{Kind, Value};
use crate::error::Error;
use crate::replay;
use crate::state::model::{ApplyError, RESTORING, RULES};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

type Result<T> = std::result::Result<T, ApplyError>;

/// Steps to pass over one rule that does not apply to a write, and to compare one referenced value.
const RULE_STEPS: u64 = 8;
const VALUE_STEPS: u64 = 200;

/// Rejects a rename that would break the rules for the old or the new name.
pub(super) fn check_rename(
    stage: &Stage<'_>,
    db: &str,
    (from, to): (&str, &str),
    collection: CollectionId,
) -> Result<()> {
    if !stage.core.has(replay::RULES_HOLD) {
        return Ok(());
    }
    check_drop(stage, db, from, None)?;
    // Its documents could be changed without validation and then renamed back.
    if rules_of(stage, db).iter().any(|rules| !rules.of(from).is_empty()) && stage.stats(collection).count > 0 {
        let message = format!(
            "{db} has rules for {from}, and they would not hold for its documents under another name: take them away \
             first, and make them anew for {to} (collection {RULES})"
        );
        return Err(Error::conflict(message).with("collection", from).into());
    }
    let indexes = stage.core.catalog.indexes(collection);
    for needed in rules_of(stage, db).iter().flat_map(|rules| rules.needed_by(to)) {
        if !indexes.iter().any(|index| index.is_ready() && needed.is_served_by(&index.definition)) {
            let field = needed.definition()?.field();
            let what = if needed.is_unique() { "a unique index" } else { "an index" };
            let message =
                format!("a rule of {db} needs {what} on {} of {to}: make it in {from} first", quote_truncated(&field));
            return Err(Error::conflict(message).with("collection", from).with("field", field).into());
        }
    }
    let ends = indexes.iter().any(|index| index.definition.expire_after.is_some());
    check_ttl_allowed(stage, db, to, ends && !from.starts_with(RESTORING))
}

/// Rejects a TTL index (`ends`) on a collection that a rule references.
pub(super) fn check_ttl_allowed(stage: &Stage<'_>, db: &str, col: &str, ends: bool) -> Result<()> {
    let refers = |rules: &Arc<Rules>| rules.all().any(|(_, rule)| rule.target().is_some_and(|(to, _)| to == col));
    if ends && stage.core.has(replay::RULES_HOLD) && rules_of(stage, db).iter().any(refers) {
        return Err(ttl_conflict(db, col));
    }
    Ok(())
}

pub(super) fn ttl_conflict(db: &str, col: &str) -> ApplyError {
    let message = format!(
        "by a rule of {db} others refer to documents of {col}, which therefore cannot end by themselves: an index there has no expireAfterSeconds"
    );
    Error::conflict(message).with("collection", col).into()
}

pub(super) fn rules_of(stage: &Stage<'_>, db: &str) -> Vec<Arc<Rules>> {
    if stage.core.rules.is_empty() {
        return Vec::new();
    }
    let collection = stage.core.catalog.collection(db, RULES);
    let rules = collection.and_then(|collection| stage.core.rules.get(&collection));
    rules.into_iter().flat_map(|rules| rules.values().cloned()).collect()
}

/// Rejects the drop of an index or a collection that a rule needs.
pub(super) fn check_drop(stage: &Stage<'_>, db: &str, col: &str, index: Option<&str>) -> Result<()> {
    for rules in rules_of(stage, db) {
        let needed = rules.needed();
        let is_needed = match index {
            Some(field) => needed.iter().any(|needed| {
                &*needed.collection == col && needed.definition().is_ok_and(|index| index.field() == field)
            }),
            None => rules.all().any(|(source, rule)| source != col && rule.target().is_some_and(|(to, _)| to == col)),
        };
        if is_needed {
            let what = index
                .map_or_else(|| "its documents".to_owned(), |field| format!("the index on {}", quote_truncated(field)));
            let message =
                format!("a rule of {db} needs {what} of {col}: take the rule away first (collection {RULES})");
            return Err(Error::conflict(message).into());
        }
    }
    Ok(())
}

/// The references that a command has added or may have broken. They are checked after its last write.
pub(super) struct References {
    all: Vec<Reference>,
    /// The position of the last write of each document that was written after the first reference.
    last: HashMap<(String, (String, String)), usize>,
    /// The remaining work budget of the rules.
    work: RuleBudget,
}

struct Reference {
    db: String,
    /// The position in the command of the write to the document `of`.
    write: usize,
    of: (String, String),
    /// The referenced collection, path and value.
    to: (String, String, Vec<u8>),
    /// For a removed value, the collection and paths that must not reference it. `None` if the value must exist.
    from: Option<Rc<(String, Vec<String>)>>,
}

/// Validates a document that changes from `old` to `new`, and collects the references to check.
pub(super) fn check_write(
    stage: &Stage<'_>,
    (db, col, id): (&str, &str, &str),
    (old, new): (Option<&[u8]>, Option<&[u8]>),
    write: usize,
    references: &mut References,
) -> Result<()> {
    if stage.core.rules.is_empty() || is_reserved(col) {
        return Ok(());
    }
    let of = || (col.to_owned(), id.to_owned());
    if stage.core.has(replay::RULES_HOLD) && !references.all.is_empty() {
        // This write supersedes the references of earlier writes to the document.
        references.last.insert((db.to_owned(), of()), write);
    }
    let (old_shape, new_shape) = (OnceCell::new(), OnceCell::new());
    for rules in rules_of(stage, db) {
        stage.budget.charge(RULE_STEPS * (1 + rules.size()))?;
        if let Some(new) = new {
            for rule in rules.of(col) {
                rule.check_measured(new, *new_shape.get_or_init(|| Shape::of(new)), &mut references.work)?;
                let Some((target, path, values)) = rule.refers(new) else { continue };
                let to = |value: &[u8]| (target.to_owned(), path.text().to_owned(), value.to_vec());
                for value in values {
                    references.add(Reference { db: db.to_owned(), write, of: of(), to: to(&value), from: None })?;
                }
            }
        }
        let Some(old) = old else { continue };
        for (source, rule) in rules.all() {
            let Some((_, path)) = rule.target().filter(|(target, _)| *target == col) else { continue };
            references.work.charge_fan_out(old.len() + new.map_or(0, <[u8]>::len), SIMPLE)?;
            for (document, shape) in [(Some(old), &old_shape), (new, &new_shape)] {
                let Some(document) = document else { continue };
                charge_path(
                    &stage.budget,
                    path,
                    (ValueModel::Json.value(document), *shape.get_or_init(|| Shape::of(document))),
                    VALUE_STEPS,
                )?;
            }
            let left: BTreeSet<_> = new.iter().flat_map(|new| each(path, new)).map(Value::order_key).collect();
            // Null is not a reference.
            let is_one = |value: &Value<'_>| !value.is_null() || !stage.core.has(replay::RULES_HOLD);
            let gone = each(path, old).into_iter().filter(is_one);
            let gone = gone.filter(|value| !left.contains(&value.order_key()));
            let sources = OnceCell::new();
            for value in gone {
                let to = (col.to_owned(), path.text().to_owned(), value.to_vec());
                let from = Some(Rc::clone(sources.get_or_init(|| Rc::new((source.to_owned(), rule.sources())))));
                references.add(Reference { db: db.to_owned(), write, of: of(), to, from })?;
            }
        }
    }
    Ok(())
}

/// The values at a path, with arrays expanded to their elements.
fn each<'a>(path: &Path, document: &'a [u8]) -> Vec<Value<'a>> {
    let mut each = Vec::new();
    for value in path.values(ValueModel::Json.value(document)) {
        if value.kind() == Kind::Array {
            each.extend(value.elements());
        } else {
            each.push(value);
        }
    }
    each
}

impl References {
    pub fn new(stage: &Stage<'_>) -> References {
        References {
            all: Vec::new(),
            last: HashMap::new(),
            work: RuleBudget::within(stage.core.feature_level, stage.budget.clone()),
        }
    }

    fn add(&mut self, reference: Reference) -> Result<()> {
        /// A fixed estimate, because `size_of` differs between platforms.
        const OVERHEAD_BYTES: usize = 256;
        let Reference { db, of: (col, id), to: (target, path, value), .. } = &reference;
        self.work
            .hold(OVERHEAD_BYTES + value.len() + [db, col, id, target, path].map(String::len).iter().sum::<usize>())?;
        self.all.push(reference);
        Ok(())
    }

    /// Rejects the command if it leaves a dangling reference.
    pub fn check(self, stage: &Stage<'_>, is_batch: bool) -> Result<()> {
        for Reference { db, write, of, to: (target, path, value), from } in self.all {
            if from.is_none() && self.last.get(&(db.clone(), of)).is_some_and(|last| *last > write) {
                continue;
            }
            let placed = |error: Error| if is_batch { error.with_operation(write as u64) } else { error };
            let has = |col: &str, path: &str| match has(stage, &db, col, path, &value) {
                Err(ApplyError::Answer(error)) if stage.budget.available() == 0 => Err(placed(error).into()),
                found => found,
            };
            let is_there = has(&target, &path)?;
            let Some((source, paths)) = from.as_deref() else {
                if !is_there {
                    let value = ValueModel::Json.value(&value);
                    let value =
                        if value.kind() == Kind::String { value.text() } else { String::from_utf8_lossy(&value) };
                    let value = self.work.truncate_for_error(&value);
                    let message = format!("Referential Integrity Error: {target} with {path}={value} does not exist.");
                    return Err(placed(Error::new(ErrorCode::ValidationFailed, message)).into());
                }
                continue;
            };
            if is_there {
                continue;
            }
            for path in paths {
                if has(source, path)? {
                    let message = format!(
                        "Referential Integrity Violation: Cannot delete document in '{target}' because it is referenced by '{source}'"
                    );
                    return Err(placed(Error::conflict(message)).into());
                }
            }
        }
        Ok(())
    }
}

/// Whether any document of a collection has `value` at `path`.
fn has(stage: &Stage<'_>, db: &str, col: &str, path: &str, value: &[u8]) -> Result<bool> {
    let Some(collection) = stage.core.catalog.collection(db, col) else { return Ok(false) };
    if Path::parse(path, ValueModel::Json)?.is_id() {
        let value = ValueModel::Json.value(value);
        let found = if value.kind() == Kind::String { stage.live(collection, &value.text())? } else { None };
        charge_read(stage, found.as_ref())?;
        return Ok(found.is_some());
    }
    // An empty collection may not have its index yet.
    if stage.core.has(replay::RULES_HOLD) && stage.stats(collection).count == 0 {
        return Ok(false);
    }
    let indexes = stage.core.catalog.indexes(collection);
    let index = indexes.iter().find(|index| {
        let definition = &index.definition;
        let is_on_path = matches!(&definition.keys[..], [part] if part.path.text() == path);
        index.is_ready()
            && is_on_path
            && definition.special.is_none()
            && definition.filter.is_none()
            && definition.collation().is_simple()
    });
    let Some(index) = index else {
        let message = format!(
            "a rule of {db} needs an index on {} of {col}, and there is none that is ready",
            quote_truncated(path)
        );
        return Err(Error::unavailable(message).into());
    };
    for key in index.definition.keys_of(&document_with(path, value))? {
        stage.budget.charge(2 * LOOKUP_STEPS)?;
        if stage.other_holder(index.id, &key, "")?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
