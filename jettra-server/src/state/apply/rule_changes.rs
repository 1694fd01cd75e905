//! Activates rules when a document of `_rules` changes, and creates the indexes that they depend on.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use super::indexes;
use super::rules::{rules_of, ttl_conflict};
use crate::document::names::quote_truncated;
use crate::document::validation::rule::{Needed, Origin, Rules};
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::Error;
use crate::replay;
use crate::state::model::{AllRules, ApplyError, Envelope, Halt, Index, RESTORING, RULES, created_revision};
use crate::state::stage::Stage;
use crate::storage::ChunkLimit;
use crate::storage::keys::{self, CollectionId};

type Result<T> = std::result::Result<T, ApplyError>;

const STEP: ChunkLimit = ChunkLimit { pairs: 1_000, bytes: 1 << 20 };
/// Steps to list the indexes of one rule.
const NEEDED_STEPS: u64 = 400;

/// Activates or removes a document of `_rules`. Rejects an invalid rule, and one whose index is not ready.
pub(super) fn change(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    collection: CollectionId,
    id: &str,
    saved: Option<(&[u8], Origin<'_>)>,
) -> Result<()> {
    if !stage.core.has(replay::RULES) {
        return Ok(());
    }
    // A restore must accept the rules of its backup. One that fills a live database bypasses validation.
    let is_restored = db.as_str().starts_with(RESTORING);
    let parse = |(body, origin)| {
        let origin = match origin {
            _ if is_restored => Origin::Restored,
            _ if stage.bypasses_validation => Origin::Stored,
            origin => origin,
        };
        Rules::parse_within(body, origin, stage.core.feature_level, &stage.budget, &stage.core.rule_cache)
    };
    let rules = saved.map(parse).transpose()?;
    let holds = stage.core.has(replay::RULES_HOLD);
    for needed in rules.iter().flat_map(if holds { Rules::needed_in_turn } else { Rules::needed }) {
        let col = CollectionName::parse_in(&needed.collection, ValueModel::Json)?;
        let known = |stage: &Stage<'_>| {
            let id = stage.core.catalog.collection(db.as_str(), col.as_str());
            let indexes = id.map(|id| stage.core.catalog.indexes(id));
            indexes.is_some_and(|indexes| {
                indexes.iter().any(|index| index.is_ready() && needed.is_served_by(&index.definition))
            })
        };
        if known(stage) {
            continue;
        }
        // An index on an empty collection is ready immediately.
        let there = stage.core.catalog.collection(db.as_str(), col.as_str());
        let there = there.map(|id| stage.core.catalog.indexes(id)).unwrap_or_default();
        let others = there.iter().map(|index| &*index.definition).filter(|_| holds);
        indexes::create(stage, db, &col, &needed.definition_beside(others)?)?;
        if !known(stage) {
            let field = needed.definition()?.field();
            let message = format!(
                "a rule needs an index on {} of {db}/{col}, which has documents already: make it first (POST /api/index)",
                quote_truncated(&field)
            );
            return Err(Error::conflict(message).with("collection", col.as_str()).with("field", field).into());
        }
    }
    if stage.core.has(replay::RULES_HOLD) && !is_restored {
        let before = stage.core.rules.get(&collection).and_then(|own| own.get(id)).cloned();
        let targets = |rules: &Rules| -> BTreeSet<String> {
            rules.all().filter_map(|(_, rule)| Some(rule.target()?.0.to_owned())).collect()
        };
        let before = before.map(|before| targets(&before)).unwrap_or_default();
        for target in rules.iter().flat_map(targets).filter(|target| !before.contains(target)) {
            let target_id = stage.core.catalog.collection(db.as_str(), &target);
            let indexes = target_id.map(|id| stage.core.catalog.indexes(id));
            if indexes.is_some_and(|indexes| indexes.iter().any(|index| index.definition.expire_after.is_some())) {
                return Err(ttl_conflict(db.as_str(), &target));
            }
        }
    }
    let all = Arc::make_mut(&mut stage.core.rules);
    let own = all.entry(collection).or_default();
    match rules {
        Some(rules) => own.insert(id.to_owned(), Arc::new(rules)),
        None => own.remove(id),
    };
    all.retain(|_, own| !own.is_empty());
    Ok(())
}

/// Activates the rules that were stored before the feature level that enforces them.
pub(super) fn load_existing(stage: &mut Stage<'_>) -> Result<()> {
    let databases = stage.core.catalog.databases();
    let collections: Vec<_> = databases.filter_map(|(_, db)| db.collections.get(RULES).copied()).collect();
    let mut all = AllRules::new();
    for collection in collections {
        let mut from = Bound::Included(keys::current_prefix(collection));
        loop {
            let chunk = stage.chunk(from, &keys::current_end(collection), STEP)?;
            let Some((last, _)) = chunk.last() else { break };
            from = Bound::Excluded(last.clone());
            for (key, value) in &chunk {
                let id = keys::current_id(key).ok_or_else(|| Halt::damage("a document key is invalid"))?;
                if let Some(rules) =
                    Envelope::decode(value)?.body().and_then(|body| Rules::load(body, &stage.core.rule_cache).ok())
                {
                    all.entry(collection).or_default().insert(id.to_owned(), Arc::new(rules));
                }
            }
        }
    }
    stage.core.rules = Arc::new(all);
    Ok(())
}

/// Creates the indexes that stored rules lack because they were written before rules were enforced.
///
/// The first build steps run here, so that small collections are protected when the upgrade returns. The leader builds the rest.
pub(super) fn create_missing_indexes(stage: &mut Stage<'_>) -> Result<()> {
    const BUILD_STEPS: usize = 16;
    let databases: Vec<DatabaseName> = stage.core.catalog.databases().map(|(name, _)| name.clone()).collect();
    for db in databases {
        let mut all: Vec<_> = rules_of(stage, db.as_str()).iter().flat_map(|rules| rules.needed()).collect();
        all.sort_by_key(|needed| !needed.is_unique());
        for needed in all {
            // An index that cannot be created must not block the upgrade; the doctor reports its rule.
            if let Err(ApplyError::Halt(halt)) = create_missing_index(stage, &db, &needed) {
                return Err(halt.into());
            }
        }
    }
    for _ in 0..BUILD_STEPS {
        let mut builds = stage.core.catalog.builds().into_iter();
        let Some((collection, index)) = builds.find(|(_, index)| created_revision(index.0) == stage.rev) else { break };
        super::index_builds::build_alone(stage, collection, index)?;
    }
    Ok(())
}

fn create_missing_index(stage: &mut Stage<'_>, db: &DatabaseName, needed: &Needed) -> Result<()> {
    let col = CollectionName::parse_in(&needed.collection, ValueModel::Json)?;
    // A collection that does not exist yet gets the index with its first document.
    let Some(collection) = stage.core.catalog.collection(db.as_str(), col.as_str()) else { return Ok(()) };
    let existing = stage.core.catalog.indexes(collection);
    // A unique index that is being built may still fail, so it does not count for a reference on the same path.
    let serves = |index: &Arc<Index>| {
        needed.is_served_by(&index.definition)
            && (index.is_ready() || (index.is_maintained() && index.definition.unique == needed.is_unique()))
    };
    if !existing.iter().any(serves) {
        let definition = needed.definition_beside(existing.iter().map(|index| &*index.definition))?;
        indexes::create(stage, db, &col, &definition)?;
    }
    Ok(())
}

/// Creates the indexes that rules need on an empty collection, which may have been dropped and recreated.
pub(super) fn create_needed_indexes(stage: &mut Stage<'_>, db: &DatabaseName, col: &CollectionName) -> Result<()> {
    if !stage.core.has(replay::RULES_HOLD) || col.is_reserved() {
        return Ok(());
    }
    let all = rules_of(stage, db.as_str());
    stage.budget.charge(all.iter().map(|rules| rules.size() * NEEDED_STEPS).sum())?;
    for needed in all.iter().flat_map(|rules| rules.needed_by(col.as_str())) {
        let collection = stage.core.catalog.collection(db.as_str(), col.as_str());
        let indexes = collection.map(|collection| stage.core.catalog.indexes(collection));
        let is_served = |index: &Arc<Index>| index.is_ready() && needed.is_served_by(&index.definition);
        let indexes = indexes.unwrap_or_default();
        if !indexes.iter().any(is_served) {
            let definition = needed.definition_beside(indexes.iter().map(|index| &*index.definition))?;
            indexes::create(stage, db, col, &definition)?;
        }
    }
    Ok(())
}
