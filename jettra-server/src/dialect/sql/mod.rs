//! SQL: text, syntax tree (`syntax`), then a statement whose names are resolved (`binder`).
//!
//! The tree is that of `sqlparser`, which knows far more than is served here. So each structure of it is taken apart
//! whole: a clause that a later version adds does not compile until somebody has decided about it.

mod aggregate;
mod binder;
mod call;
mod expression;
mod from;
mod group;
mod index;
mod join;
mod list;
mod nesting;
mod query;
mod record;
mod resolve;
mod scope;
mod select;
mod subquery;
mod syntax;
mod temporal;
mod time_zone;
mod vector;
mod window_call;
mod window_definition;
mod with;
mod write;

use std::sync::Arc;

use sqlparser::ast::{self, DescribeAlias, Statement as Tree};

use super::diagnostics::AliasDecisions;
use super::operation::Statement;
use super::select::{FieldFinder, Query, Rebind, Select};
use super::{Action, Environment, Parsed};
use crate::dialect::Catalog;
use crate::error::{Error, Result};
use binder::{Binder, Documents};
use record::Record;

pub(super) use syntax::Way;
#[cfg(test)]
pub(super) use {aggregate::AGGREGATES, call::WINDOW_FUNCTIONS};

/// Reads one statement; `parameters` are compact JSON.
///
/// # Errors
/// `bad_request`, with line and column; what is legal SQL but not served is named.
pub(super) fn parse(
    text: &str,
    parameters: &[Vec<u8>],
    way: Way,
    environment: Environment,
    catalog: Catalog<'_>,
) -> Result<Parsed> {
    let aliases = catalog.aliases;
    let tree = syntax::parse(text, way)?;
    let mut binder = new_binder(text, parameters, way, environment, catalog);
    let mut bound = bind(&mut binder, &tree, way);
    if let (Ok(statement), true) = (&mut bound, binder.shared.is_provisional) {
        let text = QueryText {
            text: text.to_owned(),
            parameters: parameters.to_vec(),
            way,
            environment,
            aliases: aliases.cloned(),
        };
        select_in(statement)?.text = Some(Arc::new(text));
    }

    let Record { references, undecided, .. } = binder.record;
    let value = match bound {
        // Even an error may be the result of a provisional reading.
        _ if !undecided.is_empty() => Action::NeedsAliases(undecided.into_iter().collect()),
        // `SELECT COUNT(*) AS Team … GROUP BY team` must also run while the collection is empty.
        Err(error) if aliases.is_some_and(|decisions| !decisions.is_empty()) => {
            return parse(text, parameters, way, environment, Catalog { aliases: None, ..catalog }).map_err(|_| error);
        }
        bound => bound?.into(),
    };
    Ok(Parsed { value, loses_types: false, references })
}

fn new_binder<'a>(
    text: &'a str,
    parameters: &'a [Vec<u8>],
    way: Way,
    environment: Environment,
    catalog: Catalog<'a>,
) -> Binder<'a> {
    let Environment { now_ms, model, has_exact_arithmetic, .. } = environment;
    let mut binder = Binder::new(text, parameters, way == Way::Find, now_ms, model);
    binder.is_exact = has_exact_arithmetic && model.is_bson();
    binder.record.decisions = catalog.aliases;
    binder.shared.constants = catalog.constants;
    binder
}

/// The arguments of [`parse`] for a query that is bound again when it is planned.
#[derive(Debug)]
struct QueryText {
    text: String,
    parameters: Vec<Vec<u8>>,
    way: Way,
    environment: Environment,
    aliases: Option<AliasDecisions>,
}

impl Rebind for QueryText {
    fn bind(&self, finder: &FieldFinder<'_>) -> Result<Arc<Query>> {
        let tree = syntax::parse(&self.text, self.way)?;
        let catalog = Catalog { aliases: self.aliases.as_ref(), ..Catalog::default() };
        let mut binder = new_binder(&self.text, &self.parameters, self.way, self.environment, catalog);
        binder.shared.documents = Documents::Available(finder);

        let mut statement = bind(&mut binder, &tree, self.way)?;
        select_in(&mut statement).map(|select| select.query.clone())
    }
}

fn select_in(statement: &mut Statement) -> Result<&mut Select> {
    match statement {
        Statement::Select(select) => Ok(select),
        Statement::Explain(explained) => select_in(explained),
        _ => Err(Error::internal("a statement that writes was bound provisionally")),
    }
}

fn select(binder: &mut Binder<'_>, query: &ast::Query, way: Way) -> Result<Statement> {
    if matches!(binder.shared.documents, Documents::Unused) {
        binder.shared.documents = Documents::Later;
    }
    let query = Arc::new(binder.query(query, way, None)?.query);
    Ok(Statement::Select(Box::new(Select { query, text: None, model: binder.model })))
}

fn bind(binder: &mut Binder<'_>, tree: &Tree, way: Way) -> Result<Statement> {
    let statement = match tree {
        Tree::Query(query) => select(binder, query, way)?,
        Tree::Explain { describe_alias, analyze, verbose, query_plan, estimate, statement, format, options } => {
            let is_plain = *describe_alias == DescribeAlias::Explain
                && !(*analyze || *verbose || *query_plan || *estimate)
                && format.is_none()
                && options.is_none();
            binder.refuse(&[(!is_plain, "this form of EXPLAIN", "use EXPLAIN SELECT …, which runs the query")])?;
            Statement::Explain(Box::new(match &**statement {
                Tree::Query(query) => select(binder, query, way)?,
                Tree::Insert(insert) if write::has_query(insert) => binder.insert(insert)?,
                Tree::Update(update) => binder.update(update)?,
                Tree::Delete(delete) => binder.delete(delete)?,
                _ => return Err(binder.unsupported("EXPLAIN of this statement", "explain a SELECT, UPDATE or DELETE")),
            }))
        }
        Tree::Insert(insert) => binder.insert(insert)?,
        Tree::Update(update) => binder.update(update)?,
        Tree::Delete(delete) => binder.delete(delete)?,
        Tree::CreateIndex(create) => binder.create_index(create)?,
        Tree::Drop { object_type, if_exists: _, names, cascade, restrict, purge, temporary, table } => {
            binder.refuse(&[(
                *cascade || *restrict || *purge || *temporary,
                "this form of DROP",
                "use DROP INDEX name ON c",
            )])?;
            binder.drop_index(*object_type, names, table.as_ref())?
        }
        _ => return Err(binder.unsupported("this statement", "")),
    };
    binder.finish()?;
    Ok(statement)
}
