//! An update or a delete of any size, which the client drives with one request for each step.
//!
//! [`start`] checks the statement and changes no document. Each call of [`run`] takes the [`Token`] of the previous
//! response, and commits one of the parts into which a driver's statement is split. No node keeps anything in memory.
//!
//! A run is a session, and its steps are the numbered requests of that session. `apply` therefore commits a step once,
//! and stores the position after it with its result. A token can thus be sent again after any failure.
//!
//! - `token`: the progress of a run; `statement`: the statements that can be split

mod statement;
mod token;

use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;
use serde_json::value::RawValue;

use self::statement::Divisible;
use self::token::{StatementDigest, Token};
use super::access;
use super::context::{Context, Namespace};
use super::execute::WriteSummary;
use super::frame::Need;
use super::shared::Service;
use super::statements::{Source, name_time_limit, with_settings};
use super::updates::update_check;
use super::updates::update_parts::{self, Parts};
use super::updates::update_spec::{UpdateResult, UpdateSpec};
use crate::document::extended::id::{for_client, reads_as_json};
use crate::document::names::quote_json_truncated;
use crate::document::{DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::state::{Op, Outcome, RequestKey};

/// A statement as the client sends it with every step.
pub struct Text {
    pub db: DatabaseName,
    pub text: String,
    pub parameters: Vec<Box<RawValue>>,
}

/// The state of a run after a request.
pub struct Progress {
    /// The effect of all steps so far.
    pub summary: WriteSummary,
    /// The token of the next step; `None` after the last one.
    pub next: Option<String>,
    /// Only [`start`] reports this.
    pub loses_types: bool,
}

impl Progress {
    fn new(token: &Token, digest: &StatementDigest, index: u64) -> Progress {
        Progress { summary: summary(token, None, index), next: Some(token.encode(digest)), loses_types: false }
    }

    /// Adds the result of the token's step. `position` is the place of the next step, if one follows.
    fn after_step(
        mut token: Token,
        digest: &StatementDigest,
        part: UpdateResult,
        position: Option<String>,
    ) -> Progress {
        token.sequence += 1;
        token.matched += part.matched;
        token.modified += part.written;
        token.rev = part.rev.or(token.rev);
        token.after = position;
        Progress {
            summary: summary(&token, part.upserted, part.index),
            next: token.after.is_some().then(|| token.encode(digest)),
            loses_types: false,
        }
    }
}

fn summary(token: &Token, upserted: Option<String>, index: u64) -> WriteSummary {
    let result = UpdateResult {
        written: token.modified,
        upserted,
        rev: token.rev,
        ..UpdateResult::new(token.matched, &[], index)
    };
    if token.is_delete { WriteSummary::Deleted(result) } else { WriteSummary::Updated(result) }
}

/// Runs the checks of names and types against all matches, and returns the first token.
///
/// # Errors
/// `bad_request` if the statement cannot be split, and the errors of its checks.
pub async fn start(service: &Service, context: &Context, text: Text, skips_checks: bool) -> Result<Progress> {
    let context = &own_context(context)?;
    let now_ms = service.cluster.time_ms();
    let mut source = Source::new(text.db, text.text, text.parameters)?;
    source.now_ms = Some(now_ms);
    source.skips_checks = skips_checks;
    service.read_catalog(context, Need::AnyIn(&source.db)).await?;

    let model = service.local_model(context, &source.db).unwrap_or(ValueModel::Json);
    let _permit = service.admit_parse(source.cost, context.call.left()).await?;
    let again = Divisible::of(source.resolve(service, context, model).await?.0.value)?.constants();
    let (parsed, _constants) = source.resolve(service, context, model).await?;

    let statement = Divisible::of(parsed.value)?;
    statement.check_constants(&again)?;
    let Divisible { collection, modification, settings } = statement;
    let writing = service.write(context, Need::Change(access::WRITE, &source.db, &collection))?;

    let namespace = (source.db.clone(), collection);
    let mut token = Token {
        run: service.environment().random.hex::<12>(),
        sequence: 1,
        now_ms,
        collection: collection_id(service, &namespace)?,
        is_delete: modification.change.is_none(),
        size: update_parts::first_size(service),
        matched: 0,
        modified: 0,
        rev: None,
        after: None,
    };

    let context = &*with_settings(context, &source.db, settings);
    let spec = UpdateSpec::new(model, modification);
    let checked = update_check::run(service, context, namespace, spec).boxed().await;
    checked.map_err(|error| name_document(name_time_limit(error, settings.time_limit), model))?;

    // This creates the session, so that every step has a stored predecessor.
    let nothing = Op::Amend { matched: 0, writes: Vec::new(), search: None, returned: None };
    let committed = writing.propose(service, &numbered(service, context, &token.run, token.sequence), nothing).await?;
    committed.outcome.into_result()?;

    token.sequence += 1;
    let progress = Progress::new(&token, &StatementDigest::of(&source), committed.index);
    Ok(Progress { loses_types: parsed.loses_types, ..progress })
}

/// Runs the step of a token, or returns its result if it has run.
///
/// # Errors
/// Those of the statement. The token remains valid, unless the error has the detail `resumable: false`.
pub async fn run(service: &Service, context: &Context, text: Text, token: &str) -> Result<Progress> {
    let context = &own_context(context)?;
    let mut source = Source::new(text.db, text.text, text.parameters)?;
    access::check_any(&context.principal, &source.db)?;
    let digest = StatementDigest::of(&source);
    let mut token = Token::parse(token, &digest, update_parts::first_size(service)).map_err(not_resumable)?;
    source.now_ms = Some(token.now_ms);
    // The checks have passed, and earlier steps may have changed their evidence.
    source.skips_checks = true;

    let index = service.read_catalog(context, Need::AnyIn(&source.db)).await?.index;
    let model = service.local_model(context, &source.db).unwrap_or(ValueModel::Json);
    // A decided step is never proposed again, because its session could expire on the way.
    if let Some(outcome) = stored_outcome(service, context, &token, model).await? {
        if outcome.result.as_ref().is_err_and(|error| error.code() == ErrorCode::Compacted) {
            let cause = "this step was applied, but an erasure or a purge has removed its result";
            return Err(not_resumable(position_lost(cause, &token, model)));
        }
        let Ok(part) = UpdateResult::of_outcome(outcome, index) else {
            // The stored error would outlast its cause, so the same documents get a new number.
            token.sequence += 1;
            return Ok(Progress::new(&token, &digest, index));
        };
        let position = part.document.as_ref().map(|json| model.value(json).text().into_owned());
        token.size.grow();
        return Ok(Progress::after_step(token, &digest, part, position));
    }

    let _permit = service.admit_parse(source.cost, context.call.left()).await?;
    let (parsed, _constants) = source.resolve(service, context, model).await?;
    let Divisible { collection, modification, settings } = Divisible::of(parsed.value)?;

    let namespace = (source.db.clone(), collection);
    if collection_id(service, &namespace)? != token.collection {
        let message = format!("collection {} was created, dropped or replaced after the first step", namespace.1);
        return Err(not_resumable(Error::conflict(message)));
    }

    let spec = UpdateSpec::new(model, modification);
    let mut parts = Parts::new(service, namespace, spec, token.size)?;
    if let Some(after) = &token.after {
        parts.continue_at(after)?;
    }

    let context = numbered(service, &with_settings(context, &source.db, settings), &token.run, token.sequence);
    let mut applied = None;
    let has_more = parts.run_next(service, &context, &mut |part| applied = Some(part)).boxed().await;
    let has_more = has_more.map_err(|error| name_document(name_time_limit(error, settings.time_limit), model))?;

    token.size = parts.size();
    // The part has exceeded a limit, and the next attempt is smaller.
    let Some(part) = applied else { return Ok(Progress::new(&token, &digest, index)) };

    Ok(Progress::after_step(token, &digest, part, parts.position().filter(|_| has_more)))
}

/// Repeats the failed document in the message, which is all that the shell and the web UI show.
fn name_document(error: Error, model: ValueModel) -> Error {
    let Some(id) = error.failed_document().map(|text| show_id(text, model)) else { return error };

    let mut body = error.into_body();
    body.error.message += &format!(" (in the document with the _id {id})");
    Error::from(body)
}

/// An id text as the value that a filter takes. Quotes would turn a number or an ObjectId into a string, which is another id.
fn show_id(text: &str, model: ValueModel) -> String {
    if !model.is_json() && reads_as_json(text) { text.to_owned() } else { quote_json_truncated(text) }
}

/// A step reads the newest state, and its token takes the place of the caller's idempotency key.
fn own_context(context: &Context) -> Result<Context> {
    if context.transaction.is_some() {
        return Err(statement::indivisible("a transaction is atomic", "run it outside the transaction"));
    }
    context.key()?;
    Ok(Context { idempotency_key: Ok(None), ..context.for_copying() })
}

/// The context of one request of a run's session. It acknowledges the earlier ones, so only one result is stored.
fn numbered(service: &Service, context: &Context, run: &str, sequence: u64) -> Context {
    debug_assert!(sequence > 0);
    let key = RequestKey::Session {
        principal: context.principal.name.clone(),
        session: format!("steps-{run}"),
        sequence,
        acked: sequence - 1,
        hash: String::new(),
    };
    Context { idempotency_key: Ok(Some(key)), ..context.renewed(service) }
}

/// The outcome of the token's step, if `apply` has decided it. This node must be current.
///
/// # Errors
/// `conflict` if the session can no longer tell whether the step has run.
async fn stored_outcome(
    service: &Service,
    context: &Context,
    token: &Token,
    model: ValueModel,
) -> Result<Option<Outcome>> {
    let outcome = async |sequence| service.earlier_outcome(&numbered(service, context, &token.run, sequence)).await;

    match outcome(token.sequence).await? {
        Some(stored) if stored.replayed => Ok(Some(stored)),
        Some(_) => {
            Err(not_resumable(Error::conflict("the token is outdated, because later steps have run: use the newest")))
        }
        None if outcome(token.sequence - 1).await?.is_some() => Ok(None),
        None => {
            let cause = "the token has expired, or is that of another user or cluster";
            Err(not_resumable(position_lost(cause, token, model)))
        }
    }
}

/// The error of a run that cannot continue, with the position that its token knows.
fn position_lost(cause: &str, token: &Token, model: ValueModel) -> Error {
    let last = token.last_id(model).map(|id| show_id(&for_client(&id, None, model), model));
    let last = last.map(|id| format!(", the last with the _id {id}"));
    Error::conflict(format!(
        "{cause}; the token follows {} matching documents{}, and one \
         further step may have been applied: finish with a condition that excludes the changed documents",
        token.matched,
        last.unwrap_or_default()
    ))
}

fn not_resumable(error: Error) -> Error {
    error.with("resumable", false)
}

/// A position means nothing in another collection of the same name.
fn collection_id(service: &Service, (db, col): &Namespace) -> Result<Option<u64>> {
    let state = service.cluster.state()?;
    Ok(state.collection_at(db, col.as_str(), &state.approximate_pin()).id())
}
