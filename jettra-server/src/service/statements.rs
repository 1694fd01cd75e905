//! Executes a statement in SQL, JQL or mongosh syntax.

use std::borrow::Cow;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::{Effect, ErrorCode};
use serde_json::value::RawValue;
use tokio::time::Instant;

use super::activity::subject::Subject;
use super::budgets::constants::{Constants, Probe};
use super::budgets::write_queue::Applicant;
use super::catalog::indexes;
use super::context::Context;
pub use super::execute::WriteSummary;
use super::execute::{Delivery, Outcome, execute};
use super::frame::Need;
use super::query::rows::{QueryResult, ReadPosition};
use super::query::view::{self, Scope};
use super::relay::{self, Operation, Owner, RelayedStatement};
use super::shared::Service;
use super::stream::Output;
use super::{access, checks};
use crate::dialect::ConstantBudget;
use crate::dialect::checks::{AliasCandidate, AliasDecisions, Checker};
use crate::dialect::{
    self, Action, Catalog, Converted, DatabaseCommand, Environment, Parsed, ResultColumn, Settings, Statement,
};
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::service::budgets::parsing::ParseCost;
use crate::state::CLUSTERNODES;
use crate::sys::memory::{Charge, Class};

/// The result of a statement.
pub enum StatementResult {
    /// A JSON array.
    Rows(QueryResult<Output>),
    /// One JSON value: a document, `null`, or a query plan.
    Value(QueryResult<Output>),
    Count(QueryResult<u64>),
    Write(WriteSummary),
}

/// The outcome of [`run`].
pub enum Execution {
    Done {
        result: Converted<StatementResult>,
        /// The columns of the rows, if they were requested and the statement determines them.
        columns: Option<Vec<ResultColumn>>,
        /// The effect of a write.
        effect: Option<Box<Effect>>,
    },
    /// The statement is a database command, which the caller must run.
    Delegated(DatabaseCommand),
}

/// The options of one statement. With any but the defaults, a transaction must belong to this node.
#[derive(Clone, Copy, Default)]
pub struct Options {
    pub layout: Layout,
    /// Whether SQL runs even if the data contradicts it.
    pub skips_checks: bool,
    pub wants_columns: bool,
}

/// The form of the rows of a result.
#[derive(Clone, Copy, Default)]
pub enum Layout {
    #[default]
    Json,
    /// The first of several batches of this size.
    Batches(usize),
    /// `is_raw` leaves formulas unescaped.
    Csv { is_raw: bool },
}

impl Layout {
    fn delivery(self, statement: &Statement) -> Result<Delivery<'static>> {
        Ok(match self {
            Layout::Json => Delivery::Whole,
            Layout::Batches(size) => Delivery::Batches { size, at: None },
            Layout::Csv { is_raw } if matches!(statement, Statement::Select(_) | Statement::Returning(..)) => {
                Delivery::Csv { is_raw }
            }
            Layout::Csv { .. } => return Err(needs_rows()),
        })
    }
}

fn needs_rows() -> Error {
    Error::bad_request("format=csv requires SELECT, FIND or a write with RETURNING; nothing was run")
}

/// A statement that has not been parsed.
pub(super) struct Source {
    pub db: DatabaseName,
    pub text: String,
    pub parameters: Vec<Box<RawValue>>,
    pub cost: ParseCost,
    /// The time of the statement, if it is not the present.
    pub now_ms: Option<u64>,
    pub skips_checks: bool,
}

/// What the parser has requested about the database.
#[derive(Clone, Copy, Default)]
struct Facts<'a> {
    indexes: Option<&'a dialect::command::Indexes>,
    aliases: Option<&'a AliasDecisions>,
    checker: Option<&'a Checker>,
}

impl Source {
    /// A statement in `db`, unless it selects another database.
    pub fn new(db: DatabaseName, text: String, parameters: Vec<Box<RawValue>>) -> Result<Source> {
        let cost = ParseCost::of_statement(&text, parameters.iter().map(|json| json.get()));
        let sibling = cost.run(|| dialect::sibling_database(&text))?;
        Ok(Source { db: sibling.unwrap_or(db), text, parameters, cost, now_ms: None, skips_checks: false })
    }

    /// Parses the statement. The charge covers its constants.
    async fn parse(
        &self,
        service: &Service,
        context: &Context,
        model: ValueModel,
        facts: Facts<'_>,
    ) -> Result<(Parsed, Option<Charge>)> {
        {
            let probe = Probe::default();
            let parsed = self.parse_within(service, model, facts, &probe);
            if !probe.has_stopped.get() {
                return Ok((parsed?, None));
            }
        }

        access::check_any(&context.principal, &self.db)?;
        let deadline = context.deadline.of_work(&context.call);
        let parse = async move {
            let mut charge = None;
            loop {
                let attempt = service.evaluate(deadline, move |_| {
                    let constants = Constants::new(service, deadline, charge);
                    let parsed = self.parse_within(service, model, facts, &constants);
                    match constants.lacked_bytes() {
                        Some(bytes) => Ok(ControlFlow::Continue(bytes)),
                        None => Ok(ControlFlow::Break((parsed?, constants.into_charge()))),
                    }
                });
                let bytes = match attempt.await? {
                    ControlFlow::Continue(bytes) => bytes,
                    ControlFlow::Break(parsed) => return Ok(parsed),
                };

                let time_left = deadline.saturating_duration_since(tokio::time::Instant::now());
                charge = Some(service.memory().acquire(Class::Constants, bytes, time_left).await?);
            }
        };
        parse.boxed().await
    }

    fn parse_within(
        &self,
        service: &Service,
        model: ValueModel,
        Facts { indexes, aliases, checker }: Facts<'_>,
        constants: &dyn ConstantBudget,
    ) -> Result<Parsed> {
        let environment = Environment { now_ms: self.now_ms.unwrap_or_else(|| service.cluster.time_ms()), model };
        let catalog = Catalog { database: self.db.as_str(), indexes, aliases, checker, constants: Some(constants) };
        self.cost.run(|| dialect::parse_in(&self.text, &self.parameters, environment, catalog))
    }

    /// Parses the statement, and again with each fact that the parser requests. The parser limits its requests.
    pub async fn resolve(
        &self,
        service: &Service,
        context: &Context,
        model: ValueModel,
    ) -> Result<(Parsed, Option<Charge>)> {
        // The documents of `_system` are partly computed, so no evidence about them lasts.
        let is_system = self.db.is_system();
        let checker = Checker {
            db: self.db.clone(),
            proofs: if is_system { Arc::default() } else { service.proofs.clone() },
            is_strict: !self.skips_checks && !is_system,
            may_read: context.principal.can(access::READ, self.db.as_str()),
        };

        let mut hinted = None;
        let mut decisions = AliasDecisions::new();
        loop {
            let facts = Facts { indexes: hinted.as_ref(), aliases: Some(&decisions), checker: Some(&checker) };
            let (parsed, constants) = self.parse(service, context, model, facts).await?;
            match parsed.value {
                Action::NeedsIndexes(collection) if hinted.is_none() => {
                    let namespace = (self.db.clone(), collection);
                    hinted = Some(indexes::for_hints(service, context, &namespace).boxed().await?);
                }
                Action::NeedsAliases(candidates) => {
                    debug_assert!(candidates.iter().any(|candidate| !decisions.contains_key(candidate)));
                    decisions.extend(decide_aliases(service, context, &checker, model, candidates).boxed().await?);
                }
                _ => return Ok((parsed, constants)),
            }
        }
    }
}

/// Searches for the fields with the permission, the consistency and the transaction of the statement.
async fn decide_aliases(
    service: &Service,
    context: &Context,
    checker: &Checker,
    model: ValueModel,
    candidates: Vec<AliasCandidate>,
) -> Result<AliasDecisions> {
    // A `SELECT` may read any collection, and this is the only one with an overlay.
    let namespace = (checker.db.clone(), CollectionName::parse(CLUSTERNODES)?);
    let scope = Scope { is_full_scan: true, ..Scope::parsed_in(model, namespace) };

    let proofs = checker.proofs.clone();
    let decided = view::compute(service, context, scope, Subject::Other("select"), move |view, executor| {
        let mut decisions = AliasDecisions::new();
        for candidate in candidates {
            let means_alias = candidate.means_alias(&view.database, &executor.budget, &proofs)?;
            decisions.insert(candidate, means_alias);
        }
        Ok(decisions)
    });
    Ok(decided.await?.value)
}

/// Parses `text`, binds `parameters` to its placeholders, and executes it on a database.
pub async fn run(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    text: String,
    parameters: Vec<Box<RawValue>>,
    options: Options,
) -> Result<Execution> {
    let source = Source { skips_checks: options.skips_checks, ..Source::new(db, text, parameters)? };
    let cost = source.cost;
    if let Some(owner) = relay::owner(service, context) {
        service.write(context, Need::Relayed(&source.db))?;
        return run_on_owner(service, context, &owner, source).boxed().await;
    }

    let model = service.model(context, &source.db).await.unwrap_or(ValueModel::Json);
    let _permit = service.admit_parse(cost, context.call.left()).await?;
    let (parsed, _constants) = source.resolve(service, context, model).await?;

    let mut columns = None;
    let mut effect = None;
    let value = match parsed.value {
        Action::Operation(statement, settings) => {
            let mut context = with_settings(context, written_database(&statement, &source.db), settings);
            // Only its parser can tell that a statement writes.
            let mut _admitted = None;
            if writes_documents(&statement) {
                let applicant = Applicant { db: source.db.as_str(), operations: 1, ..Applicant::default() };
                let admitted = service.admit_write(context.to_mut(), applicant).await;
                _admitted = Some(admitted.map_err(|error| name_time_limit(error, settings.time_limit))?);
            }

            columns = options.wants_columns.then(|| statement.columns()).flatten();
            let delivery = options.layout.delivery(&statement)?;
            if !parsed.checks.is_empty() {
                checks::verify(service, &context, (&source.db, model), &statement, &parsed.checks).boxed().await?;
            }

            let outcome = execute(service, &context, (source.db.clone(), model), *statement, delivery).await;
            let outcome = outcome.map_err(|error| name_time_limit(error, settings.time_limit))?;
            effect = outcome.effect().map(Box::new);
            result_of(outcome).map_err(|error| name_time_limit(error, settings.time_limit))?
        }
        _ if matches!(options.layout, Layout::Csv { .. }) => return Err(needs_rows()),
        Action::Constant(json) => {
            let constant = QueryResult { value: Output::Complete(json.into()), position: None, next: None };
            StatementResult::Value(constant)
        }
        Action::Command(command) => return Ok(Execution::Delegated(command)),
        Action::NeedsIndexes(_) | Action::NeedsAliases(_) => return Err(Error::internal("a name was not resolved")),
    };
    Ok(Execution::Done { result: Converted { value, loses_types: parsed.loses_types }, columns, effect })
}

/// The columns that [`run`] would return, if the statement determines them. Nothing is executed.
pub async fn columns(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    text: String,
    parameters: Vec<Box<RawValue>>,
) -> Result<Option<Vec<ResultColumn>>> {
    context.principal.check(access::INSPECT, db.as_str())?;
    let cost = ParseCost::of_statement(&text, parameters.iter().map(|json| json.get()));
    let source = Source { db, text, parameters, cost, now_ms: None, skips_checks: false };

    let model = service.model(context, &source.db).await.unwrap_or(ValueModel::Json);
    let _permit = service.admit_parse(cost, context.call.left()).await?;
    let Action::Operation(statement, _) = source.parse(service, context, model, Facts::default()).await?.0.value else {
        return Ok(None);
    };
    Ok(statement.columns())
}

/// The output of a pipeline is written by a job, which has its own pace.
fn writes_documents(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::Insert { .. }
            | Statement::InsertSelect(_)
            | Statement::Replace { .. }
            | Statement::Returning(..)
            | Statement::Modify { .. }
            | Statement::FindAndModify { .. }
            | Statement::Bulk { .. }
    )
}

/// A pipeline may write to another database than its own.
fn written_database<'a>(statement: &'a Statement, own: &'a DatabaseName) -> &'a DatabaseName {
    let Statement::Aggregate { pipeline, .. } = statement else { return own };
    pipeline.target.as_ref().and_then(|target| target.db.as_ref()).unwrap_or(own)
}

pub(super) fn with_settings<'a>(context: &'a Context, db: &DatabaseName, settings: Settings) -> Cow<'a, Context> {
    let mut context = Cow::Borrowed(context);
    if let Some(limit) = settings.time_limit {
        let Context { deadline, call, .. } = context.to_mut();
        deadline.choose(call, Instant::now() + limit.min(limits::TIMEOUT));
    }
    // For other users the option has no effect, since they could not remove the validator either.
    if settings.bypasses_validation && context.principal.can(access::CHANGE_SCHEMA, db.as_str()) {
        context.to_mut().call.bypasses_validation = true;
    }
    context
}

/// Adds the statement's own time limit to a timeout, so that clients do not retry it.
pub fn name_time_limit(error: Error, limit: Option<Duration>) -> Error {
    let Some(limit) = limit.filter(|_| error.code() == ErrorCode::Timeout) else { return error };
    let ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);

    let mut body = error.into_body();
    body.error.message += &format!(" (the statement sets maxTimeMS to {ms})");
    Error::from(body).with("maxTimeMS", ms)
}

async fn run_on_owner(service: &Service, context: &Context, owner: &Owner, source: Source) -> Result<Execution> {
    // The owner's response has no field for conversions or commands. The owner reports any error.
    let model = service.cluster.state()?.value_model(&source.db).unwrap_or(ValueModel::Json);
    let permit = service.admit_parse(source.cost, context.call.left()).await?;
    let loses_types = match source.parse(service, context, model, Facts::default()).await.map(|(parsed, _)| parsed) {
        Ok(Parsed { value: Action::Command(command), .. }) => return Ok(Execution::Delegated(command)),
        parsed => parsed.is_ok_and(|parsed| parsed.loses_types),
    };
    drop(permit);

    let operation =
        Operation::Statement { db: source.db.to_string(), text: source.text, parameters: source.parameters };
    let mut response = owner.call::<RelayedStatement>(service, context, operation).await?;
    // An owner that runs 0.7.0 sends no effect.
    let effect = response.effect.take().or_else(|| response.write.as_ref().map(|summary| Box::new(summary.effect())));
    let value = match response {
        RelayedStatement { rows: Some(rows), .. } => StatementResult::Rows(rows.map(relay::output_of)),
        RelayedStatement { value: Some(value), .. } => StatementResult::Value(value.map(relay::output_of)),
        RelayedStatement { count: Some(count), .. } => StatementResult::Count(count),
        RelayedStatement { write: Some(summary), .. } => StatementResult::Write(summary),
        _ => return Err(Outcome::unexpected()),
    };
    Ok(Execution::Done { result: Converted { value, loses_types }, columns: None, effect })
}

fn result_of(outcome: Outcome) -> Result<StatementResult> {
    Ok(match outcome {
        Outcome::Rows(rows) | Outcome::Returned(rows, _) => StatementResult::Rows(rows),
        Outcome::Value(value) => StatementResult::Value(value),
        Outcome::Count(count) => StatementResult::Count(count),
        Outcome::Modified(result) => StatementResult::Value(QueryResult {
            value: Output::Complete(result.document.unwrap_or(Bytes::from_static(b"null"))),
            position: Some(ReadPosition { index: result.index, rev: None }),
            next: None,
        }),
        Outcome::Bulk(result) => StatementResult::Write(WriteSummary::Bulk(result.into_summary()?)),
        Outcome::Write(summary) => StatementResult::Write(summary),
        Outcome::Cursor(_) => return Err(Outcome::unexpected()),
    })
}

/// Converts a value in mongosh text to JSON in the model of a database. See [`dialect::parse_value`].
pub async fn parse_value(
    service: &Service,
    context: &Context,
    db: &DatabaseName,
    text: &str,
    is_query: bool,
) -> Result<Converted<Vec<u8>>> {
    // The caller may store the result, so the model must be current.
    service.read_catalog(context, Need::Database(access::INSPECT, db)).await?;
    let model = service.local_model(context, db).unwrap_or(ValueModel::Json);
    let cost = ParseCost { bytes: text.len(), patterns: 0 };
    let _permit = service.admit_parse(cost, context.call.left()).await?;
    cost.run(|| dialect::parse_value(text, is_query, service.cluster.time_ms(), model))
}
