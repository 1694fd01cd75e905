//! Binds a whole statement, and binds a query again when the documents can decide its names.

use std::sync::Arc;

use sqlparser::ast::{self, DescribeAlias, Statement as Tree};

use super::context::Context;
use super::counters::Counters;
use super::input::Input;
use super::names::{Documents, Findings, Resolver};
use super::query::Builder;
use super::syntax::{self, Grammar, Syntax};
use super::{index, insert, modify};
use crate::dialect::action::{Action, Catalog, Environment, Parsed};
use crate::dialect::checks::{AliasDecisions, Checker, Checks, Confirmations, Proofs};
use crate::dialect::operation::Statement;
use crate::dialect::select::{FieldFinder, Rebind, Select};
use crate::error::{Error, Result};

/// A statement and its arguments. `parameters` are compact JSON.
#[derive(Clone, Copy)]
struct Source<'a> {
    text: &'a str,
    parameters: &'a [Vec<u8>],
    way: Grammar,
    environment: Environment,
}

/// Parses and binds one statement.
///
/// # Errors
/// `bad_request`, with line and column. Valid SQL that is not supported is named.
pub(in crate::dialect) fn parse(
    text: &str,
    parameters: &[Vec<u8>],
    way: Grammar,
    environment: Environment,
    catalog: Catalog<'_>,
) -> Result<Parsed> {
    let source = Source { text, parameters, way, environment };
    let (mut bound, findings) = source.bind(catalog, None)?;
    if let (Ok(statement), true) = (&mut bound, findings.is_provisional) {
        let text = QueryText {
            text: text.to_owned(),
            parameters: parameters.to_vec(),
            way,
            environment,
            aliases: catalog.aliases.cloned(),
            checker: catalog.checker.cloned(),
        };
        select_in(statement)?.text = Some(Arc::new(text));
    }

    let value = match bound {
        // Even an error may be the result of a provisional reading.
        _ if !findings.undecided.is_empty() => Action::NeedsAliases(findings.undecided.into_iter().collect()),
        // `SELECT COUNT(*) AS Team … GROUP BY team` must also run while the collection is empty.
        Err(error) if catalog.aliases.is_some_and(|decisions| !decisions.is_empty()) => {
            return parse(text, parameters, way, environment, Catalog { aliases: None, ..catalog }).map_err(|_| error);
        }
        bound => bound?.into(),
    };
    Ok(Parsed { value, loses_types: false, checks: findings.checks })
}

impl Source<'_> {
    /// The outer error is one of syntax. The findings are valid after the inner one too.
    fn bind(self, catalog: Catalog<'_>, finder: Option<&FieldFinder<'_>>) -> Result<(Result<Statement>, Findings)> {
        let Syntax { tree, findings: misread } = syntax::parse(self.text, self.way)?;
        let documents = match finder {
            Some(finder) => Documents::Available(finder),
            None if is_query(&tree) => Documents::Later,
            None => Documents::Unused,
        };

        let checker = catalog.checker.filter(|checker| checker.is_strict);
        let confirmations = checker.map(|_| Confirmations::of_statement(self.text));
        let input = &Input::new(self.text, self.way, self.environment, catalog.constants, confirmations.as_ref());
        let names = Resolver::new(input, documents, catalog.aliases);
        let mut context = Context { input, counters: Counters::new(input, self.parameters), names };
        misread.into_iter().for_each(|finding| context.names.report(finding));

        let statement = bind(&tree, self.way, &mut context);
        let mut statement =
            statement.and_then(|statement| context.counters.check_parameters_used().map(|()| statement));
        let mut findings = context.names.into_findings();

        // A provisional binding is checked when it is final.
        if let (Ok(statement), Some(checker), false) = (&mut statement, checker, findings.is_provisional) {
            let references = std::mem::take(&mut findings.references);
            let confirmations = confirmations.clone().unwrap_or_default();
            findings.checks = Checks::attach(statement, references, confirmations, checker, self.environment.model);
        }
        Ok((statement, findings))
    }
}

/// A query that is bound again when it is planned.
#[derive(Debug)]
struct QueryText {
    text: String,
    parameters: Vec<Vec<u8>>,
    way: Grammar,
    environment: Environment,
    aliases: Option<AliasDecisions>,
    checker: Option<Checker>,
}

impl Rebind for QueryText {
    fn bind(&self, finder: &FieldFinder<'_>) -> Result<Select> {
        let source =
            Source { text: &self.text, parameters: &self.parameters, way: self.way, environment: self.environment };
        let catalog = Catalog { aliases: self.aliases.as_ref(), checker: self.checker.as_ref(), ..Catalog::default() };

        let (statement, _) = source.bind(catalog, Some(finder))?;
        select_in(&mut statement?).map(|select| select.clone())
    }

    fn proofs(&self) -> Option<&Proofs> {
        self.checker.as_ref().map(|checker| &*checker.proofs)
    }
}

fn is_query(tree: &Tree) -> bool {
    match tree {
        Tree::Explain { statement, .. } => matches!(**statement, Tree::Query(_)),
        other => matches!(other, Tree::Query(_)),
    }
}

fn select_in(statement: &mut Statement) -> Result<&mut Select> {
    match statement {
        Statement::Select(select) => Ok(select),
        Statement::Explain(explained) => select_in(explained),
        _ => Err(Error::internal("a statement that writes was bound provisionally")),
    }
}

fn select(query: &ast::Query, way: Grammar, context: &mut Context<'_>) -> Result<Statement> {
    let mut builder = Builder::new(context);
    let bound = builder.query(query, way, None)?;
    Ok(Statement::Select(Box::new(builder.statement(bound))))
}

fn bind(tree: &Tree, way: Grammar, context: &mut Context<'_>) -> Result<Statement> {
    let input = context.input;
    match tree {
        Tree::Query(query) => select(query, way, context),
        Tree::Explain { describe_alias, analyze, verbose, query_plan, estimate, statement, format, options } => {
            let is_plain = *describe_alias == DescribeAlias::Explain
                && !(*analyze || *verbose || *query_plan || *estimate)
                && format.is_none()
                && options.is_none();
            let has_plan = match &**statement {
                Tree::Insert(insert) => insert::has_query(insert),
                other => matches!(other, Tree::Query(_) | Tree::Update(_) | Tree::Delete(_)),
            };
            input.reject(&[
                (!is_plain, "this form of EXPLAIN", "use EXPLAIN SELECT …, which runs the query"),
                (!has_plan, "EXPLAIN of this statement", "explain a SELECT, UPDATE or DELETE"),
            ])?;
            Ok(Statement::Explain(Box::new(bind(statement, way, context)?)))
        }
        Tree::Insert(insert) => insert::bind(insert, context),
        Tree::Update(update) => modify::update(update, context),
        Tree::Delete(delete) => modify::delete(delete, context),
        Tree::CreateIndex(create) => index::create(create, context),
        Tree::Drop { object_type, if_exists: _, names, cascade, restrict, purge, temporary, table } => {
            let is_plain = !(*cascade || *restrict || *purge || *temporary);
            input.reject(&[(!is_plain, "this form of DROP", "use DROP INDEX name ON c")])?;
            index::drop(*object_type, names, table.as_ref(), context)
        }
        _ => Err(input.unsupported("this statement", "")),
    }
}
