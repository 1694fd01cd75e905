//! Translates an update of a single document into a `modify` command, if `apply` can evaluate it.

use std::borrow::Cow;

use bytes::Bytes;

use super::update_spec::UpdateSpec;
use crate::dialect::Change;
use crate::document::budget::steps::StepBudget;
use crate::document::expression::Expression;
use crate::document::libraries;
use crate::document::value::size::DocumentLimit;
use crate::document::value::zero_names;
use crate::document::{Collate, Collation, CollectionName, DatabaseName, DocumentId, Environment, Filter, json};
use crate::query;
use crate::query::logical::Scan;
use crate::service::budgets::parsing::{ParseCost, off_runtime};
use crate::service::shared::Service;
use crate::state::{Access, Edit, Extension, Image, Modify, RULES, State};

/// The inputs of the translation.
pub(in crate::service) struct ModifyBuilder<'a> {
    pub service: &'a Service,
    pub state: &'a State,
    pub db: &'a DatabaseName,
    pub col: &'a CollectionName,
    pub spec: &'a UpdateSpec,
    pub limit: DocumentLimit,
    /// Whether a search on this node has just found a match.
    pub expects_match: bool,
}

impl ModifyBuilder<'_> {
    /// The command. `found` is the result of a search on this node; without it, `apply` searches.
    pub fn build(&self, found: Option<Access>) -> Option<Modify> {
        let ModifyBuilder { service, state, db, col, spec, limit, .. } = *self;
        let modification = &spec.modification;
        let condition = &modification.condition;

        // New rules need their indexes first.
        if condition.has_subqueries() || col.as_str() == RULES {
            return None;
        }

        let default = state.collation(db, col.as_str());
        let collation = condition.collation.as_ref().unwrap_or(&default);
        let has_simple_collation = collation.is_simple() && default.is_simple();
        let is_basic = self.is_basic(has_simple_collation);
        if !is_basic && (condition.filter().has_search() || condition.filter().has_regex()) {
            return None;
        }

        let mut filter = Cow::Borrowed(condition.filter());
        let planned_collation = if is_basic { Collation::SIMPLE } else { collation };
        if !planned_collation.is_simple() {
            filter.to_mut().collate(planned_collation);
        }
        let rule = MatchRule::of(spec, has_simple_collation);
        let access = found.or_else(|| self.access(&filter, planned_collation, rule))?;

        let update = if modification.change.is_some() { Some(spec.edit(&limit)?) } else { None };
        let (filter, extension) = if is_basic && access.is_basic() {
            (filter.to_json(), None)
        } else {
            let (filter, extension) = self.extend(&filter, collation)?;
            (filter, Some(Box::new(extension)))
        };
        if modification.is_upsert && has_special_names(&filter, &limit) {
            return None;
        }

        let row_image = if update.is_some() { Image::After } else { Image::Before };
        Some(Modify {
            db: db.clone(),
            col: col.clone(),
            model: spec.model,
            filter: filter.into(),
            access,
            update,
            upsert_id: modification
                .is_upsert
                .then(|| DocumentId::generate(spec.model, service.environment()))
                .transpose()
                .ok()?,
            returns: if spec.returning.is_some() { Some(row_image) } else { spec.image },
            max_bson_bytes: limit.max_bson_bytes,
            extension,
        })
    }

    fn is_sql(&self) -> bool {
        let modification = &self.spec.modification;
        !modification.condition.is_plain() || matches!(modification.change, Some(Change::Assignments(_)))
    }

    /// Whether the filter, the change and the result need no [`Extension`].
    fn is_basic(&self, has_simple_collation: bool) -> bool {
        let modification = &self.spec.modification;
        let Some(filter) = modification.condition.exact_filter() else { return false };

        self.spec.returning.is_none()
            && !matches!(modification.change, Some(Change::Pipeline(_)))
            && !filter.has_local_condition()
            && !filter.has_expression()
            && (has_simple_collation || !self.spec.compares_strings())
    }

    #[allow(
        clippy::disallowed_methods,
        reason = "only the plan depends on these documents, and `apply` finds the result"
    )]
    fn access(&self, filter: &Filter, collation: &Collation, rule: MatchRule) -> Option<Access> {
        let ModifyBuilder { state, db, col, spec, .. } = *self;
        let modification = &spec.modification;

        // Under a collation, a string may equal ids that are stored anywhere.
        if collation.is_simple() {
            if let Some(id) = filter.only_id() {
                return Some(Access::Id(id.into()));
            }
            if let Some((first, second)) = filter.either_id().filter(|_| self.is_sql()) {
                return Some(Access::EitherId(first.into(), second.into()));
            }
        }

        let source = query::Pinned::new(state.collection_at(db, col.as_str(), &state.approximate_pin()), spec.model);
        let plan = |is_ordered, size| {
            let mut scan = Scan { limit: None, ..modification.scan(col, &modification.condition) };
            if !collation.is_simple() {
                scan.filter = filter.clone().into();
                scan.sort.collate(collation);
            }

            let mut search = query::Search::new(&source, scan, is_ordered, size);
            search.expects_match = self.expects_match;
            if modification.is_many { search.by_id() } else { search.access(|probe| off_runtime(probe)) }
        };

        if rule == MatchRule::FirstInIndexOrder
            && let Some(access) = plan(false, None)
        {
            return Some(access);
        }
        plan(true, Some(state.stats(db, col)))
    }

    /// The filter as JSON, and the extension that completes it.
    fn extend(&self, filter: &Filter, collation: &Collation) -> Option<(Vec<u8>, Extension)> {
        let modification = &self.spec.modification;
        let encode = |expression: &Expression| expression.encode().map(|form| form.to_string());

        // An expression in the projection must fail before the write.
        if self.spec.fields.is_computed() {
            return None;
        }

        let (logged, is_exact) = filter.logged(self.limit.feature_level);
        let condition = if is_exact && modification.condition.exact_filter().is_some() {
            None
        } else {
            Some(encode(modification.condition.sql_expression()?)?)
        };

        let mut environment = Environment { now_ms: logged.environment.now_ms, ..Environment::of(collation) };
        if let Some(Change::Pipeline(stages)) = &modification.change {
            environment.now_ms.get_or_insert_with(|| self.service.environment().clock.now_ms());
            if json::names(stages).any(|name| name == "$rand") {
                environment.seed = Some(self.service.environment().random.u64());
            }
        }

        let columns = self.spec.returning.iter().flat_map(|returning| returning.expressions());
        let extension = Extension {
            environment,
            has_own_collation: modification.condition.collation.is_some(),
            condition,
            columns: columns.map(encode).collect::<Option<_>>()?,
            max_bytes: self.limit.max_bytes,
        };
        Some((logged.json.into_bytes(), extension))
    }
}

impl UpdateSpec {
    /// The change as a command carries it; `None` for a delete, or if `apply` cannot evaluate it. The environment of a
    /// pipeline needs a time and a seed.
    pub(in crate::service) fn edit(&self, limit: &DocumentLimit) -> Option<Edit> {
        let level = limit.feature_level;
        let change = self.modification.change.as_ref()?;
        let update = self.editor().ok()?.filter(|update| update.is_replicable())?;

        match change {
            Change::Assignments(_) => {
                let json = update.encode_computed()?;
                // `apply` does not check field names for zero bytes.
                (!json.windows(6).any(|escape| escape == br"\u0000")).then(|| Edit::Computed(json.into()))
            }
            Change::Pipeline(stages) => {
                // The parser knows the operators and limits of the level.
                let edit = Edit::Pipeline(Bytes::copy_from_slice(stages));
                let parse = || edit.parse(&Environment::default(), level, self.model, &StepBudget::at_level(level));
                ParseCost::of_change(change).run(|| libraries::is_replicable(|| parse().is_ok())).then_some(edit)
            }
            _ => {
                let (update, array_filters) = change.as_operators()?;
                if has_special_names(update, limit) || has_special_names(array_filters, limit) {
                    return None;
                }
                Some(Edit::Update(Bytes::copy_from_slice(update), Bytes::copy_from_slice(array_filters)))
            }
        }
    }
}

/// Whether a part of an update has field names that `apply` does not check.
fn has_special_names(part: &[u8], limit: &DocumentLimit) -> bool {
    limit.needs_bson_names() && zero_names::may_add(limit.model.value(part))
}

/// Selects the document that an update or delete of one document changes if several match.
///
/// Programs see this choice, so it is released behaviour. It must not follow changes of the log's encoding, or of the
/// set of statements that `apply` can evaluate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MatchRule {
    /// The document that `findOne` returns for the same filter and sort.
    FirstInQueryOrder,
    /// The first match in one index, if an index serves the filter. Otherwise the first in query order.
    FirstInIndexOrder,
}

impl MatchRule {
    /// Index order applies to exactly the statements for which 0.3.0 uses it. For example, with an index on `k` and the
    /// documents `{_id: 1, k: 2}` and `{_id: 2, k: 1}`, the filter `{k: {$gte: 0}}` selects 2 for `$set`, but 1 for a
    /// pipeline.
    fn of(spec: &UpdateSpec, has_simple_collation: bool) -> MatchRule {
        let modification = &spec.modification;
        if !spec.model.is_bson() || !modification.sort.parts.is_empty() {
            return MatchRule::FirstInQueryOrder;
        }

        let filter = modification.condition.exact_filter();
        let has_plain_filter = filter.is_some_and(|filter| !filter.has_local_condition() && !filter.has_expression());
        let has_plain_change = spec.returning.is_none() && !matches!(modification.change, Some(Change::Pipeline(_)));
        let is_collated = !has_simple_collation && spec.compares_strings();

        if has_plain_filter && has_plain_change && !is_collated {
            MatchRule::FirstInIndexOrder
        } else {
            MatchRule::FirstInQueryOrder
        }
    }
}
