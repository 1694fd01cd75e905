//! An update or a delete inside a transaction. Where possible it depends only on the fields that it uses, and its
//! operators are deferred to the commit.

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;

use super::update_spec::UpdateSpec;
use super::update_writes::{Execution, Gathered};
use crate::dialect::{Change, Condition};
use crate::document::path::set::PathSet;
use crate::document::update::{Update, UpdateTime};
use crate::document::value::size::DocumentLimit;
use crate::document::{Collation, Environment};
use crate::error::Result;
use crate::query::Budget;
use crate::service::budgets::parsing::ParseCost;
use crate::service::context::Namespace;
use crate::state::{self, DeferredUpdate, Edit, StatementContext, Write, WriteResult};
use crate::transaction::{Operators, Session};

/// One execution of an update in a transaction.
pub(in crate::service) struct Statement<'a> {
    pub session: &'a Session,
    pub namespace: &'a Namespace,
    pub time: UpdateTime,
    pub budget: &'a Budget,
    pub limit: DocumentLimit,
}

/// The effect of a statement on its transaction.
pub(in crate::service) struct Applied {
    pub matched: u64,
    pub written: Vec<WriteResult>,
    /// The rows of `RETURNING`.
    pub rows: Vec<Bytes>,
    /// The requested version of a single document, before its projection.
    pub document: Option<Bytes>,
}

impl Applied {
    fn new(gathered: Gathered, written: Vec<WriteResult>) -> Applied {
        Applied { matched: gathered.matched, written, rows: gathered.rows, document: gathered.document }
    }
}

/// The ids of the matched documents, each with its position from 1 on.
type Matches = BTreeMap<String, u64>;

impl Statement<'_> {
    /// Finds the documents and adds their new versions to the transaction. Blocks.
    pub fn run(&self, spec: &UpdateSpec) -> Result<Applied> {
        let Statement { session, namespace, time, budget, limit } = *self;
        let database = session.database(namespace.0.clone(), spec.model);
        let collation = spec.modification.collation(|| database.source(namespace.1.as_str()).collation());
        let spec = spec.collated(collation.clone());
        let gather = |rev_of: &dyn Fn(&str) -> Result<u64>| -> Result<Gathered> {
            let execution = Execution { time, budget, limit, environment: &session.environment };
            let gathered = spec.gather(database, rev_of, namespace, execution)?;

            // An inline run cannot start again after its first write, so nothing below uses the budget.
            if budget.is_abandoned() || !session.is_short(&gathered.writes) {
                budget.require_thread()?;
            }
            Ok(gathered)
        };

        let update = spec.editor().ok().flatten().filter(|update| !update.is_replacement());
        let edit = update.as_ref().and_then(|update| self.edit(&spec, update));
        let (Some(update), Some(edit)) = (update, edit) else {
            let gathered = gather(&|id| Ok(session.document(namespace, id)?.map_or(0, |(rev, _)| rev)))?;
            return session.write(&gathered.writes).map(|written| Applied::new(gathered, written));
        };

        // Reading a revision would make the transaction depend on the whole document.
        let matches = RefCell::new(Matches::new());
        let gathered = gather(&|id| {
            let position = matches.borrow().len() as u64 + 1;
            matches.borrow_mut().insert(id.to_owned(), position);
            Ok(0)
        });
        let matches = matches.into_inner();

        let context = self.context(&spec, &update, &collation);
        let result = gathered.and_then(|gathered| self.write_deferred(gathered, &matches, &update, &edit, &context));
        if result.is_err() && !budget.is_abandoned() {
            // The client learns from the error, which any field may have caused.
            matches.keys().try_for_each(|id| session.document(namespace, id).map(drop))?;
        }
        result
    }

    /// The change as a commit carries it; `None` if the commit must carry the new versions.
    fn edit(&self, spec: &UpdateSpec, update: &Update) -> Option<Edit> {
        if !self.session.defers_updates(self.namespace) {
            return None;
        }
        let Some(Change::Pipeline(stages)) = &spec.modification.change else { return spec.edit(&self.limit) };

        // It is parsed again only for a large document, by the trial that precedes every deferred update.
        update.is_replicable().then(|| Edit::Pipeline(Bytes::copy_from_slice(stages)))
    }

    fn context(&self, spec: &UpdateSpec, update: &Update, collation: &Collation) -> StatementContext {
        let filter = spec.modification.condition.filter();
        let collation = if update.compares_values() { collation } else { Collation::SIMPLE };
        StatementContext {
            time: self.time,
            environment: Environment { now_ms: update.now_ms(), ..Environment::of(collation) },
            filter: update.needs_filter().then(|| filter.logged(self.limit.feature_level).0),
            max_bson_bytes: self.limit.max_bson_bytes,
        }
    }

    fn write_deferred(
        &self,
        mut gathered: Gathered,
        matches: &Matches,
        update: &Update,
        edit: &Edit,
        context: &StatementContext,
    ) -> Result<Applied> {
        // These documents are not written, so the update must still leave them unchanged at the commit.
        for (check, _) in &gathered.unchanged {
            self.session.depend_on(self.namespace, check.action.id().as_str(), &update.paths())?;
        }

        for write in &mut gathered.writes {
            write.condition.take_if(|condition| matches!(condition, state::Condition::Rev(_)));
        }
        let operators_of = |write: &Write| {
            let time = self.time.after(*matches.get(write.action.id().as_str())?);
            let context = Box::new(StatementContext { time, ..context.clone() });
            Some(Operators { parsed: update, logged: DeferredUpdate::Operators(edit.clone(), context) })
        };
        self.session.write_updates(&gathered.writes, operators_of).map(|written| Applied::new(gathered, written))
    }
}

impl UpdateSpec {
    /// Whether it may run [inline](crate::service::budgets::inline): it evaluates no expression or pattern, and changes one document.
    pub(in crate::service) fn has_short_steps(&self) -> bool {
        let condition = &self.modification.condition;
        let is_short =
            |change: &Change| matches!(change, Change::Operators(_)) && ParseCost::of_change(change).is_small();

        !self.modification.is_many
            && self.returning.is_none()
            && self.fields.is_plain()
            && condition.is_plain()
            && condition.filter().has_short_steps()
            && self.modification.change.as_ref().is_none_or(is_short)
            && !self.editor.iter().flatten().any(|update| update.compares_values())
    }

    /// The paths that the statement tests or returns. `condition` is its own, with the subqueries resolved.
    pub(in crate::service) fn reads(&self, condition: &Condition) -> PathSet {
        let mut paths = condition.reads();
        if let Some(returning) = &self.returning {
            paths.add(&returning.reads());
        }
        if self.image.is_some() {
            paths.add(&self.fields.reads());
        }
        paths
    }
}
