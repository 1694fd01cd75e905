//! Transactions, and writes that belong together.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::{ErrorCode, StatusAnswer};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::answer::Answer;
use super::documents::{fresh_id, told, writable, write};
use super::relay;
use super::request::Request;
use super::{Access, App, Route, route};
use crate::auth::{Principal, Role};
use crate::cluster::Consistency;
use crate::document::names::shown;
use crate::document::{CollectionName, DatabaseName, Document, DocumentId, MergePatch};
use crate::error::{Error, Result};
use crate::limits;
use crate::planted::{self, Bug};
use crate::raft::refuses;
use crate::state::{Action, Command, Condition, MemberDoc, Op, Write};
use crate::transaction::{self, Commit, Entered, is_on, key};

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/batch" of "db", Access::Role(Role::WriteReader), Write, ["tx?"], "writes documents of any collections, all or none", batch),
    route!(POST "/api/tx/begin", Access::Role(Role::Reader), Write, [], "begins a transaction", begin),
    route!(POST "/api/tx/commit", Access::Role(Role::Reader), Write, ["txID"], "carries a transaction out, if nothing that it read has changed", commit),
    route!(POST "/api/tx/rollback", Access::Role(Role::Reader), Write, ["txID"], "ends a transaction without a trace", rollback),
];

/// How often a node looks which transactions have taken too long.
const LOOK: Duration = Duration::from_secs(2);

/// Ends transactions whose time is over.
pub async fn tidy(app: Arc<App>) {
    let mut tick = tokio::time::interval(LOOK);
    loop {
        tick.tick().await;
        app.transactions.tidy(app.cluster.is_disk_full(), |by| app.cluster.check_right(Some(by)).is_ok());
        metrics::gauge!("jettra_transactions").set(app.transactions.count() as f64);
    }
}

impl Request {
    /// The transaction that it says to belong to.
    fn transaction_id(&self) -> Option<&str> {
        self.query.get("tx").or_else(|| self.query.get("txID")).filter(|id| !id.is_empty())
    }

    /// The transaction that it belongs to, for itself.
    ///
    /// # Errors
    /// `not_found` where it has ended: nothing may be done outside it then.
    pub(super) async fn transaction(&self, app: &App) -> Result<Option<Entered>> {
        let Some(id) = self.query.get("tx").filter(|id| !id.is_empty()) else { return Ok(None) };
        if self.query.get("consistency").is_some_and(|consistency| consistency != "linearizable") {
            return Err(Error::bad_request("consistency: what a transaction reads is linearizable"));
        }
        if let Some(name) = ["min_index", "max_lag"].into_iter().find(|name| self.query.get(name).is_some()) {
            let message = format!("{name}: a transaction reads at the revision of its beginning: leave it out");
            return Err(Error::bad_request(message));
        }
        let transaction = app.transactions.find(id, self.call.by.as_ref())?;
        app.transactions.check_room()?;
        if transaction.rev() < app.cluster.state()?.oldest_change_position().unwrap_or(0) {
            app.transactions.end(id, "what it reads is not kept any more");
            return Err(Error::new(
                ErrorCode::Compacted,
                "what this transaction reads is not kept any more, since so much was written: begin a new one",
            ));
        }
        let entered = tokio::time::timeout(self.call.left(), transaction.enter()).await;
        entered.map(Some).map_err(|_| under_way())
    }

    /// Has the node answer that holds the transaction, where that is another one.
    ///
    /// # Errors
    /// `not_found` where there is no such node any more; `unavailable` where it does not answer.
    pub(super) async fn elsewhere(&self, app: &App) -> Result<Option<Answer>> {
        let Some(id) = self.transaction_id() else { return Ok(None) };
        let Some(consensus) = app.cluster.running().filter(|consensus| !is_on(id, consensus.id())) else {
            return Ok(None);
        };
        let member = consensus.state().members().into_iter().find(|member| is_on(id, member.raft_id));
        let Some(member) = member else { return Ok(None) };
        // In a box, or each request would carry the room for it.
        Box::pin(self.relayed(app, id, &member)).await
    }

    /// What `member` answers, which holds the transaction `id`.
    async fn relayed(&self, app: &App, id: &str, member: &MemberDoc) -> Result<Option<Answer>> {
        let gone = || transaction::not_found(id, &format!("it ended with {}", member.id));
        match relay::to(app, member, self).await {
            Ok(answer) => Ok(Some(answer)),
            // What was committed is known to all; what is not known of it is still to come, unless its node has gone.
            Err(error) if self.path == "/api/tx/commit" => {
                let has_gone =
                    matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Timeout) && refuses(&member.url).await;
                match committed(app, self, id, has_gone).await {
                    Ok(None) if has_gone => Err(gone()),
                    Ok(None) => Err(error),
                    Err(e) if matches!(e.code(), ErrorCode::NoLeader | ErrorCode::Unavailable | ErrorCode::Timeout) => {
                        Err(error)
                    }
                    decided => decided,
                }
            }
            // It has gone with its node, and nothing was written before a commit.
            Err(error) if matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Timeout) => {
                if !refuses(&member.url).await {
                    return Err(error);
                }
                match self.path.as_str() {
                    "/api/tx/rollback" => rolled_back_unless_committed(app, self, id).await.map(Some),
                    _ => Err(gone()),
                }
            }
            Err(error) => Err(error),
        }
    }
}

fn rolled_back() -> StatusAnswer {
    StatusAnswer { status: "rolledback".to_owned(), rev: None }
}

async fn begin(app: &Arc<App>, request: Request) -> Result<Answer> {
    app.cluster.ready_to_read(&request.call, Consistency::Linearizable, None).await?;
    let consensus = app.cluster.consensus()?;
    let state = consensus.state();
    let begun = tokio::task::spawn_blocking({
        let (app, by) = (app.clone(), request.call.by.clone());
        move || app.transactions.begin(state, by, consensus.id(), app.cluster.time_ms())
    });
    let begun = begun.await.map_err(|e| Error::internal(e.to_string()))??;
    let expires = app.cluster.time_ms() + transaction::LONGEST.as_millis() as u64;
    Answer::json(&json!({ "txID": begun.id, "rev": begun.rev(), "expires": expires }))
}

async fn commit(app: &Arc<App>, request: Request) -> Result<Answer> {
    let id = request.query.required("txID")?.to_owned();
    let transaction = match app.transactions.find(&id, request.call.by.as_ref()) {
        Ok(transaction) => transaction,
        Err(error) => match app.transactions.read_at(&id) {
            Some(rev) => return answer_committed(rev, None),
            None => return committed(app, &request, &id, true).await?.ok_or(error),
        },
    };
    let command = tokio::time::timeout(request.call.left(), transaction.commit()).await.map_err(|_| under_way())??;
    let command = match command {
        Commit::Read(rev) => {
            app.transactions.end_read(&id, rev);
            return answer_committed(rev, None);
        }
        Commit::Write(command) if planted::has(Bug::ValidateBeforeApply) => validated_here(app, &command)?.into(),
        Commit::Write(command) => command,
        Commit::Retry(command) => {
            // Without the record of an earlier attempt, the log would apply the command a second time.
            if may_be_forgotten(app, &id).await? {
                outcome(app, &request, &id, false).await?;
            }
            command
        }
    };
    // Where nobody knows what became of it, it stays, and can be committed again.
    let done = app.cluster.write(&request.call, &command).await?;
    match done.outcome.result {
        Ok(_) => {
            app.transactions.end_written(&id, done.outcome.rev);
            answer_committed(done.outcome.rev, Some(done.index))
        }
        // The right that it was asked by has ended, or was not known yet.
        Err(error) if error.detail(crate::state::CHANGED).is_some() => Err(error),
        Err(error) => {
            app.transactions.end_undone(&id, format!("it was not committed: {}", error.message()));
            Err(error)
        }
    }
}

/// [`Bug::ValidateBeforeApply`]: a commit without what it has read of collections that are still the same on this node.
fn validated_here(app: &App, command: &Command) -> Result<Command> {
    let (state, mut command) = (app.cluster.state()?, command.clone());
    if let Op::Commit { reads, .. } = &mut command.op {
        reads.retain(|read| state.stats(&read.db, &read.col).mark() != read.seen.mark);
    }
    Ok(command)
}

fn answer_committed(rev: u64, index: Option<u64>) -> Result<Answer> {
    let answer = Answer::json(&StatusAnswer { status: "committed".to_owned(), rev: Some(rev) })?;
    Ok(index.into_iter().fold(answer, Answer::index))
}

fn under_way() -> Error {
    Error::busy("another request of this transaction is under way: wait for it")
}

/// The answer for a transaction that is not open any more. That of one which was committed must not look undone.
async fn rolled_back_unless_committed(app: &App, request: &Request, id: &str) -> Result<Answer> {
    // One that has only read has left nothing; nor has one whose commit was refused.
    let outcome = if app.transactions.has_written_nothing(id) { None } else { outcome(app, request, id, true).await? };
    match outcome {
        Some(Ok(rev)) => {
            let message = format!("transaction {} was committed at revision {rev}: what it wrote stays", shown(id));
            Err(Error::conflict(message).with("rev", rev))
        }
        _ => Answer::json(&rolled_back()),
    }
}

/// The revision of the transaction's commit, or its error; `None` if there was no commit. If it `ends` with this, a commit that is
/// still in flight will not be applied.
///
/// # Errors
/// `timeout` if there is no record of a commit, and one may have been evicted.
async fn outcome(app: &App, request: &Request, id: &str, ends: bool) -> Result<Option<Result<u64>>> {
    let by = request.call.by.as_ref();
    if let Some(rev) = app.transactions.written_at(id, by) {
        return Ok(Some(Ok(rev)));
    }
    let recorded = async || {
        app.cluster.ready_to_read(&request.call, Consistency::Linearizable, None).await?;
        let (key, now_ms) = (key(id, by), app.cluster.time_ms());
        let outcome = super::documents::read(app, move |state| state.outcome_of(&key, now_ms)).await?;
        Ok::<_, Error>(outcome.map(|outcome| outcome.result.map(|_| outcome.rev)))
    };
    let mut outcome = recorded().await?;
    if outcome.is_some() || app.transactions.has_written_nothing(id) || uuid::Uuid::parse_str(id).is_err() {
        return Ok(outcome);
    }
    if ends {
        // What its node had sent before it ended is carried out before this, or never: its key is another request's then.
        let nothing = Op::Commit { since: 0, reads: Vec::new(), writes: Vec::new() };
        app.cluster.write(&request.call, &Command { request: Some(transaction::end_key(id, by)), op: nothing }).await?;
        outcome = recorded().await?;
    }
    if outcome.is_none() && may_be_forgotten(app, id).await? {
        let message = format!(
            "transaction {} may or may not have been committed: its outcome is no longer recorded; read the documents that it wrote",
            shown(id)
        );
        return Err(Error::timeout(message));
    }
    Ok(outcome)
}

/// Whether the record of the transaction's commit, if there was one, may have expired or been evicted.
async fn may_be_forgotten(app: &App, id: &str) -> Result<bool> {
    let state = app.cluster.state()?;
    let now_ms = app.cluster.time_ms().max(state.time_ms());
    let begun_ms = transaction::begun_ms(id);
    if begun_ms.is_some_and(|begun_ms| begun_ms.saturating_add(state.settings().request_ms) <= now_ms) {
        return Ok(true);
    }
    // For an id of an earlier release, assume the oldest commit that may still be retried.
    let since_ms = begun_ms.unwrap_or(now_ms.saturating_sub(transaction::REMEMBERED.as_millis() as u64));
    super::documents::read(app, move |state| state.may_have_evicted_requests(since_ms, begun_ms.is_some())).await
}

/// What became of a transaction that was committed before, wherever; see [`outcome`].
async fn committed(app: &App, request: &Request, id: &str, ends: bool) -> Result<Option<Answer>> {
    outcome(app, request, id, ends).await?.map(|rev| answer_committed(rev?, None)).transpose()
}

async fn rollback(app: &Arc<App>, request: Request) -> Result<Answer> {
    let id = request.query.required("txID")?;
    if let Ok(transaction) = app.transactions.find(id, request.call.by.as_ref()) {
        let is_rolled_back = tokio::time::timeout(request.call.left(), transaction.roll_back()).await;
        if !is_rolled_back.map_err(|_| under_way())? {
            return Err(Error::conflict(format!(
                "transaction {} is being committed, and may have been: ask for that again to know it",
                shown(id)
            )));
        }
        app.transactions.end_undone(id, "it was rolled back");
        return Answer::json(&rolled_back());
    }
    rolled_back_unless_committed(app, &request, id).await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Batch {
    operations: Vec<Operation>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Operation {
    op: String,
    db: String,
    col: String,
    id: Option<String>,
    doc: Option<Box<RawValue>>,
    if_rev: Option<u64>,
    if_absent: Option<bool>,
}

async fn batch(app: &Arc<App>, request: Request) -> Result<Answer> {
    let batch: Batch = request.json()?;
    let most = limits::BULK_DOCUMENTS;
    if batch.operations.len() > most {
        let message = format!("{} operations, and {most} are the most: send several batches", batch.operations.len());
        return Err(Error::too_large(message).with("limit", most as u64));
    }
    let writes = batch.operations.into_iter().enumerate().map(|(n, operation)| {
        let write = operation.write(&request.principal, app.config.max_body_bytes);
        write.map_err(|e| Error::new(e.code(), format!("operation {n}: {}", e.message())).with("operation", n as u64))
    });
    let writes = writes.collect::<Result<Vec<_>>>()?;
    if writes.is_empty() {
        return Err(Error::bad_request("operations: there is none"));
    }
    let is_one = writes.len() == 1;
    let done = write(app, &request, Op::Batch(writes)).await.map_err(|error| match error.code() {
        ErrorCode::Conflict | ErrorCode::ValidationFailed | ErrorCode::NotFound | ErrorCode::TooLarge
            if is_one && error.detail("operation").is_none() =>
        {
            error.with("operation", 0)
        }
        _ => error,
    })?;
    let results: Vec<_> = done.results.iter().map(|result| json!({ "id": result.id, "rev": result.rev })).collect();
    let answer = Answer::json(&json!({ "rev": done.rev, "results": results }))?;
    Ok(told(answer.index(done.index), &done.made))
}

impl Operation {
    fn write(self, principal: &Principal, most_bytes: usize) -> Result<Write> {
        let (db, col) = (DatabaseName::parse(&self.db)?, CollectionName::parse(&self.col)?);
        writable(principal, &db, &col)?;
        let condition = match (self.if_rev, self.if_absent) {
            (Some(_), Some(true)) => return Err(Error::bad_request("give if_rev or if_absent, not both")),
            (Some(rev), _) => Some(Condition::Rev(rev)),
            (None, Some(true)) => Some(Condition::Absent),
            (None, _) => None,
        };
        let id = self.id.as_deref().map(DocumentId::parse).transpose()?;
        let named = |id: Option<DocumentId>| {
            id.ok_or_else(|| Error::bad_request(format!("{} needs the id of a document", self.op)))
        };
        let json = || {
            let raw = self.doc.as_ref().ok_or_else(|| Error::bad_request(format!("{} needs a doc", self.op)))?;
            Ok::<_, Error>(Bytes::copy_from_slice(raw.get().as_bytes()))
        };
        let action = match self.op.as_str() {
            "save" => {
                let document = Document::parse(&json()?, most_bytes)?;
                Action::Save(match id {
                    Some(id) => document.with_id(id)?,
                    None => document.with_own_id(fresh_id)?,
                })
            }
            "replace" => Action::Save(Document::parse(&json()?, most_bytes)?.with_id(named(id)?)?),
            "patch" => {
                let id = named(id)?;
                Action::Update { patch: MergePatch::parse(&json()?, &id)?, id }
            }
            "delete" => Action::Delete { id: named(id)? },
            "check" if condition.is_none() => {
                return Err(Error::bad_request("check needs if_rev or if_absent: what is to be so?"));
            }
            "check" => Action::Check { id: named(id)? },
            other => {
                let other = crate::document::names::shown(other);
                return Err(Error::bad_request(format!("op: {other} is none of save, replace, patch, delete, check")));
            }
        };
        if matches!(action, Action::Delete { .. } | Action::Check { .. }) && self.doc.is_some() {
            return Err(Error::bad_request(format!("{} takes no doc", self.op)));
        }
        Ok(Write { db, col, action, condition })
    }
}
