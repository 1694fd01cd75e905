//! Runs a command: finds its handler, builds the service's context from the generic arguments, and completes the reply.

use std::sync::atomic::Ordering;

use bson::RawBsonRef;
use jettra_client::wire::ErrorCode;
use smol_str::SmolStr;
use tokio::time::Instant;

use super::audit;
use super::client::{Channel, Client};
use super::cluster_time::ClusterTime;
use super::commands::{self, Command, Kind};
use super::counters::Class;
use super::encode::Writer;
use super::failure::{self, Cause, Effect, Recovery, fail, unsupported};
use super::fields::{Fields, GENERIC, integer};
use super::first_write;
use super::frame::{MAX_DOCUMENTS, Message};
use super::memory::{self, RawBody};
use super::request::{Reply, Request};
use super::server::Server;
use super::sessions::{Session, session_id};
use crate::auth::{Principal, is_user_changed};
use crate::cluster::{AssumedModels, Call};
use crate::dialect::command::time_limit;
use crate::document::ValueModel;
use crate::document::extended::Typed;
use crate::document::parsing::context::cut;
use crate::error::{self, Error, Result};
use crate::service::budgets::write_queue::{Applicant, Pass};
use crate::service::frame::Deadline;
use crate::service::{Context, ReadLevel, ReadOptions, Service, access, transactions};
use crate::sys::memory::Charge;
use crate::{limits, transaction};

/// Writes the times of a reply. The signature is empty, because the node ignores the cluster times that clients send.
fn write_times(out: &mut Writer, operation: ClusterTime, latest: ClusterTime) {
    out.document("$clusterTime");
    out.scalar("clusterTime", latest.max(operation).typed());
    out.document("signature");
    out.scalar("hash", Typed::Binary { subtype: 0, bytes: [0; 20].as_slice().into() });
    out.scalar("keyId", Typed::Long(0));
    out.end();
    out.end();
    out.scalar("operationTime", operation.typed());
}

/// What is known about a command for its reply, whether it succeeds or not.
struct Progress {
    command: &'static str,
    recovery: Recovery,
    /// What a failure at this point leaves behind, unless the error itself reports a partial write.
    effect: Effect,
    transaction: Option<String>,
    /// Empty until the client is authenticated.
    user: SmolStr,
}

impl Progress {
    fn new() -> Self {
        Progress {
            command: "unknown",
            recovery: Recovery::None,
            effect: Effect::None,
            transaction: None,
            user: SmolStr::default(),
        }
    }
}

/// Whether a command only reads, so that it can be canceled at any point.
pub fn is_query(message: &Message<'_>) -> bool {
    let command = message.body.iter().next().and_then(|field| commands::find(field.ok()?.0.as_str()));
    message.wants_reply && command.is_some_and(|command| command.kind == Kind::Read || command.name == "explain")
}

/// Runs a command and returns its reply as BSON.
pub async fn execute(server: &Server, client: &Client, message: &Message<'_>, raw: Option<RawBody<'_>>) -> Vec<u8> {
    let fields = match Fields::of(message.body) {
        Ok(fields) => fields,
        Err(error) => return failure::reply(&error, "", Recovery::None, Effect::None).finish(),
    };
    let started = Instant::now();
    let mut progress = Progress::new();
    let (mut body, index, is_complete, result) = match run(server, client, message, raw, &fields, &mut progress).await {
        Ok(Reply { mut body, index, has_write_errors, .. }) => {
            audit::command(&server.service.cluster, client, &progress.user, &fields, None);
            body.scalar("ok", Typed::Double(1.0));
            (body, index, !has_write_errors, "ok")
        }
        Err(error) => {
            server.counters.failures.add(1);
            let effect = if error.has_cause(error::Cause::PartlyApplied) { Effect::Possible } else { progress.effect };
            let local = &server.service.cluster.local;
            let mut error = local.explain_own_wait(local.retryable_if_corrupt(error));
            if is_user_changed(&error) {
                let (service, limit) = (&server.service, server.service.config.request_timeout);
                let explained =
                    Box::pin(service.auth.error_for_changed_user(&error, limit, client.principal(service))).await;
                error = explained;
            }
            audit::command(&server.service.cluster, client, &progress.user, &fields, Some(&error));

            let text = |value: Option<RawBsonRef<'_>>| cut(value.and_then(RawBsonRef::as_str).unwrap_or_default());
            let namespace = format!("{}.{}", text(fields.get("$db")), text(fields.first().map(|(_, value)| value)));
            (failure::reply(&error, &namespace, progress.recovery, effect), 0, false, Cause::of(&error).name())
        }
    };
    if let Some(consensus) = server.service.cluster.running() {
        // A change stream that starts at the time of a write must include it. Other replies may reflect anything applied.
        let latest = ClusterTime::recent(&consensus.state(), index.max(consensus.applied_index()));
        let own =
            if is_complete && index > 0 { ClusterTime::of_entry(&server.service, index).await.ok() } else { None };
        write_times(&mut body, own.unwrap_or(latest), latest);
    }
    if let Some(id) = progress.transaction.filter(|_| client.replica_set(server).is_none()) {
        body.document("recoveryToken");
        body.string("transaction", &id);
        body.end();
    }
    server.counters.export(progress.command, result, started.elapsed());
    body.finish()
}

/// Runs a command whose caller renders the reply or the error.
pub async fn run_unframed(
    server: &Server,
    client: &Client,
    message: &Message<'_>,
    fields: &Fields<'_>,
) -> Result<Reply> {
    let mut progress = Progress::new();
    run(server, client, message, None, fields, &mut progress).await
}

async fn run(
    server: &Server,
    client: &Client,
    message: &Message<'_>,
    raw: Option<RawBody<'_>>,
    fields: &Fields<'_>,
    progress: &mut Progress,
) -> Result<Reply> {
    let name = fields.first().map_or("", |(name, _)| name);
    let command = commands::find(name)
        .ok_or_else(|| fail(Cause::COMMAND_NOT_FOUND, format!("no such command: '{}'", cut(name))))?;
    if message.is_legacy && command.kind != Kind::Public {
        return Err(unsupported("OP_QUERY for a command outside the handshake"));
    }
    let session = Session::parse(fields)?;
    let is_transaction = session.as_ref().is_some_and(|session| session.is_transaction);
    progress.command = command.name;
    progress.recovery = match command.kind {
        Kind::EndTransaction if command.name == "commitTransaction" => Recovery::Commit,
        Kind::EndTransaction => Recovery::RetryWrite,
        _ if is_transaction => Recovery::RetryTransaction,
        Kind::Write if session.is_some() => Recovery::RetryWrite,
        // The write that opened the connection fails with the error of the handshake, and drivers add no label to it.
        Kind::Public => Recovery::RetryWrite,
        _ if command.name == "getMore" => Recovery::ResumeStream,
        _ => Recovery::None,
    };
    if progress.recovery == Recovery::RetryTransaction {
        // A failed statement aborts its transaction.
        progress.effect = Effect::Possible;
    }
    let service = &server.service;
    // Covers `hello` and the buffered rows of a cursor, which need no state.
    service.cluster.local.check_not_fenced()?;
    service.cluster.local.upgrade.wait_until_complete(service.config.request_timeout).await?;
    if command.kind == Kind::Public && service.auth.is_protected_mode() {
        // The owner of a socket can be identified only while it is open, and a client may close right after a write with `w: 0`.
        client.origin.check_owner().await.ok();
    }
    let principal = if command.kind == Kind::Public { Principal::nobody() } else { client.principal(service).await? };
    progress.user = principal.name.as_str().into();
    if !command.accepts_any_field() {
        check_options(command, fields)?;
    }
    if let Some((name, _)) =
        message.sequences.iter().find(|(name, _)| command.options.first() != Some(name) || command.kind != Kind::Write)
    {
        return Err(unsupported(format_args!("the document sequence {}", cut(name))));
    }
    let mut context = context(server, client, (command, fields), principal, is_transaction)?;
    if let Channel::Statement(statement) = &client.channel {
        inherit(&mut context, statement, command, fields)?;
    }
    // No client waits for such a query, so a disconnect cannot end it.
    if !message.wants_reply && command.kind != Kind::Write {
        context.deadline.shorten_work(Instant::now() + limits::SCAN);
    }

    match (&session, command.kind) {
        (Some(session), Kind::Read | Kind::Write) if is_transaction => {
            let hints = || first_write::identify(fields, message);
            let has_session_key = client.replica_set(server).is_some();
            context.transaction =
                Some(server.transactions.enter(service, &context, client.id, session, has_session_key, hints).await?);
            progress.transaction.clone_from(&context.transaction);
        }
        (Some(session), Kind::Write) => {
            server.transactions.check_number(&context, session)?;
            context.idempotency_key = Ok(Some(session.key(&context.principal)));
        }
        (Some(_), Kind::EndTransaction) | (None, _) => {}
        (Some(_), _) if is_transaction => {
            return Err(fail(Cause::NOT_IN_TRANSACTION, format!("{} cannot run in a transaction", command.name)));
        }
        (Some(_), _) => return Err(fail(Cause::INVALID_OPTIONS, format!("{} is not a retryable write", command.name))),
    }
    if command.kind != Kind::Public
        && let Some(lsid) = fields.document("lsid")?
    {
        server.sessions.record(&progress.user, lsid);
    }

    let admitted = admit(service, client, &mut context, command, fields, message, raw).await;
    let request = Request { server, service, client, context, session: session.as_ref(), fields, message };
    let result = match admitted {
        Ok(_held) => {
            if may_fail_after_effect(command, fields) {
                progress.effect = Effect::Possible;
            }
            run_counted(command, &request).await
        }
        Err(error) => Err(error),
    };
    if let Ok(Reply { cursor: Some(id), .. }) = &result
        && client.is_load_balanced.load(Ordering::Relaxed)
    {
        *client.pinned_cursor.lock() = Some((*id, Box::new(request.context.clone())));
    }
    // A failed statement leaves its transaction open, and its error keeps the service's code.
    if matches!(client.channel, Channel::Statement(_)) {
        return result;
    }
    if let Some(id) =
        request.context.transaction.as_ref().filter(|_| !result.as_ref().is_ok_and(|reply| !reply.has_write_errors))
    {
        transactions::abandon(service, &request.context, id).await;
    }
    result.map_err(|error| name_time_limit(service, &request.context, error))
}

/// Whether the handler of a command can change something, and then fail with an error that does not report it.
fn may_fail_after_effect(command: &Command, fields: &Fields<'_>) -> bool {
    match command.name {
        // A failure closes the cursor.
        "getMore" => true,
        "aggregate" => has_output_stage(fields),
        "explain" | "listCollections" | "listDatabases" | "listIndexes" => false,
        "collStats" | "dataSize" | "dbHash" | "dbStats" => false,
        _ => !matches!(command.kind, Kind::Read | Kind::Write),
    }
}

/// Whether a pipeline ends with a stage that writes.
fn has_output_stage(fields: &Fields<'_>) -> bool {
    let Some(stages) = fields.get("pipeline").and_then(RawBsonRef::as_array) else { return false };
    let last = stages.into_iter().map_while(Result::ok).last().and_then(RawBsonRef::as_document);
    last.is_some_and(|stage| ["$out", "$merge"].into_iter().any(|name| matches!(stage.get(name), Ok(Some(_)))))
}

/// Waits for the turn of a write, and for the memory of any decoded command.
async fn admit<'a>(
    service: &'a Service,
    client: &Client,
    context: &mut Context,
    command: &Command,
    fields: &Fields<'_>,
    message: &Message<'_>,
    raw: Option<RawBody<'_>>,
) -> Result<(Option<Charge>, Option<Pass<'a>>)> {
    // A nested command is a part of an administrative one.
    let is_nested = raw.is_none() && matches!(client.channel, Channel::Connection(_));
    let RawBody { bytes, permit } = raw.unwrap_or_default();
    if command.kind != Kind::Write || is_nested {
        return Ok((memory::reserve_growth(service, bytes).await?, None));
    }

    let operations = count_operations(command, fields, message);
    let applicant = Applicant {
        db: fields.get("$db").and_then(RawBsonRef::as_str).unwrap_or_default(),
        bytes: bytes.len(),
        growth_bytes: memory::growth_bytes(bytes),
        operations,
        is_unacknowledged: is_unacknowledged(fields, message),
        permit,
    };
    context.submitter.get_or_insert_with(|| client.submitter.clone());
    let (charge, pass) = service.admit_write(context, applicant).await?;
    Ok((Some(charge), pass))
}

/// Whether a write has `w: 0`. Drivers also ask for no reply then.
fn is_unacknowledged(fields: &Fields<'_>, message: &Message<'_>) -> bool {
    let members = fields.get("writeConcern").and_then(|concern| concern.as_document()?.get("w").ok()?);
    !message.wants_reply || members.and_then(integer) == Some(0)
}

/// The documents or statements of a write.
fn count_operations(command: &Command, fields: &Fields<'_>, message: &Message<'_>) -> usize {
    let inline = command.options.first().and_then(|name| fields.get(name)?.as_array());
    let sequences = message.sequences.iter().map(|(_, documents)| documents.len());
    inline.map_or(sequences.sum(), |array| array.into_iter().take(MAX_DOCUMENTS).map_while(Result::ok).count())
}

/// Reports the end of `maxTimeMS` or of its default with the code that drivers do not retry.
fn name_time_limit(service: &Service, context: &Context, error: Error) -> Error {
    let has_expired = context.deadline.is_work_overdue();
    let is_time_limit = match Cause::of(&error) {
        Cause::TIMEOUT => context.deadline.is_chosen() || has_expired,
        // A driver would take this for a change of the leader.
        Cause::NO_LEADER => error.code() == ErrorCode::NoLeader && has_expired && service.cluster.has_leader(),
        _ => false,
    };
    if !is_time_limit {
        return error;
    }

    let default = if context.deadline.is_chosen() { "" } else { " (its default is the node's MongoMaxTimeMs)" };
    // Programs match on MongoDB's words.
    fail(Cause::MAX_TIME_EXPIRED, format!("operation exceeded time limit{default}: {}", error.message()))
}

/// Calls the handler, and updates the counters.
async fn run_counted(command: &Command, request: &Request<'_>) -> Result<Reply> {
    let (counters, fields) = (&request.server.counters, request.fields);
    counters.count(command.name, || count_operations(command, fields, request.message));
    let class = match command.kind {
        Kind::Read => Class::Read,
        Kind::Write => Class::Write,
        _ => Class::Command,
    };
    if command.kind == Kind::Read && request.names_oplog() {
        Box::pin(request.reject_missing_oplog()).await?;
    }
    if let Some(uuid) = fields.get("collectionUUID").filter(|_| command.options.contains(&"collectionUUID")) {
        Box::pin(commands::check_collection_uuid(request, command.name, uuid)).await?;
    }

    let is_timed = command.kind != Kind::Public && !(command.name == "getMore" && awaits_data(request));
    let (started, _active) = (Instant::now(), counters.active[class as usize].enter());
    let reply = request.service.with_current_models(&request.context, || (command.run)(request)).await?;

    if is_timed {
        let collection = match command.name {
            "getMore" => fields.get("collection"),
            _ => fields.first().map(|(_, name)| name),
        };
        let namespace = fields.get("$db").and_then(RawBsonRef::as_str).zip(collection.and_then(RawBsonRef::as_str));
        counters.record_latency(command.name, namespace, class, started.elapsed());
    }
    Ok(reply)
}

/// Whether a `getMore` continues a change stream or a tailable cursor, whose idle time is not latency.
fn awaits_data(request: &Request<'_>) -> bool {
    let Some(id) = request.fields.first().and_then(|(_, id)| id.as_i64()) else { return false };
    let principal = &request.context.principal;
    request.server.streams.get(principal, id).is_some() || request.server.tails.get(principal, id).is_some()
}

/// Rejects the unknown arguments of a command, and of the command that it explains.
fn check_options(command: &Command, fields: &Fields<'_>) -> Result<()> {
    let Some((name, target)) = fields.first() else { return Ok(()) };
    fields.check_known(command.name, |field| {
        field == name || GENERIC.contains(&field) || command.options.contains(&field)
    })?;
    let Some(explained) = target.as_document().filter(|_| command.name == "explain") else { return Ok(()) };
    let explained = Fields::of(explained)?;
    match explained.first().and_then(|(name, _)| commands::find(name)) {
        Some(inner) if inner.name != "explain" && !commands::is_explained_leniently(inner.name) => {
            check_options(inner, &explained)
        }
        _ => Ok(()),
    }
}

fn context(
    server: &Server,
    client: &Client,
    (command, fields): (&Command, &Fields<'_>),
    principal: Principal,
    is_transaction: bool,
) -> Result<Context> {
    // For `getMore`, the limit is the time to wait for changes.
    let limit = time_limit(fields)?.filter(|_| command.name != "getMore");
    let config = &server.service.config;
    let max_work = if is_transaction { transaction::MAX_LIFETIME } else { limits::UNLIMITED };
    let default_limit = Some(config.mongo_max_time).filter(|limit| !limit.is_zero());
    let work_time = limit.or(default_limit).unwrap_or(max_work).min(max_work);
    let timeout = limit.map_or(config.request_timeout, |limit| limit.min(limits::TIMEOUT));

    // The client's own limit includes the wait for memory, but not the upload.
    let start = if limit.is_some() { *client.received.lock() } else { Instant::now() };
    let call = Call {
        principal: principal.name.clone(),
        by: principal.by(),
        deadline: start + timeout,
        forward: true,
        id: String::new(),
        address: Some(client.origin.address),
        is_step: false,
        may_split: false,
        audit: None,
        transaction_tag: None,
        lease: None,
        term: None,
        bypasses_validation: fields.is_set("bypassDocumentValidation") == Ok(true)
            && may_bypass_validation(&principal, command, fields),
        models: AssumedModels::with_default(ValueModel::Bson),
    };
    check_read_arguments(fields)?;
    let read_options = if command.kind == Kind::Read && !is_transaction {
        read_options(server, fields)?
    } else {
        ReadOptions::default()
    };
    Ok(Context {
        principal,
        call,
        deadline: Deadline::new(limit.is_some()).with_work_until(start + work_time),
        submitter: None,
        turn: None,
        transaction: None,
        session: fields.document("lsid")?.map(session_id),
        read_options: Ok(read_options),
        idempotency_key: Ok(None),
        max_bson_bytes: Some(server.max_document_bytes()),
    })
}

/// For other users the option has no effect, since they could not remove the validator either.
fn may_bypass_validation(principal: &Principal, command: &Command, fields: &Fields<'_>) -> bool {
    // A pipeline may write to another database, which the service checks.
    command.name == "aggregate"
        || fields.get("$db").and_then(RawBsonRef::as_str).is_some_and(|db| principal.can(access::CHANGE_SCHEMA, db))
}

/// Applies the options of the request that carried a command as mongosh text.
fn inherit(context: &mut Context, statement: &Context, command: &Command, fields: &Fields<'_>) -> Result<()> {
    if statement.transaction.is_some() && !matches!(command.kind, Kind::Read | Kind::Write | Kind::Public) {
        return Err(fail(Cause::NOT_IN_TRANSACTION, format!("{} cannot run in a transaction", command.name)));
    }
    context.transaction.clone_from(&statement.transaction);
    context.submitter.clone_from(&statement.submitter);
    context.idempotency_key = statement.key();
    context.call.id.clone_from(&statement.call.id);
    context.call.forward = statement.call.forward;
    if fields.get("readConcern").is_none() {
        context.read_options.clone_from(&statement.read_options);
    }

    if statement.deadline.is_chosen() {
        context.deadline.choose(&mut context.call, statement.call.deadline);
    }
    Ok(())
}

/// Rejects an unknown read concern or read preference, also for a command whose result does not depend on it.
fn check_read_arguments(fields: &Fields<'_>) -> Result<()> {
    const LEVELS: [&str; 5] = ["local", "available", "majority", "linearizable", "snapshot"];
    const MODES: [&str; 5] = ["primary", "primaryPreferred", "secondary", "secondaryPreferred", "nearest"];
    fields
        .nested("readConcern")?
        .check_known("readConcern", |name| matches!(name, "level" | "afterClusterTime" | "provenance"))?;
    for (argument, field, known) in [("readConcern", "level", LEVELS), ("$readPreference", "mode", MODES)] {
        if let Some(unknown) = fields.nested(argument)?.text(field)?.filter(|value| !known.contains(value)) {
            let message = format!("{argument}.{field} must be one of {}, not '{}'", known.join(", "), cut(unknown));
            return Err(fail(Cause::FAILED_TO_PARSE, message));
        }
    }
    Ok(())
}

/// A read is linearizable unless the client prefers a secondary.
fn read_options(server: &Server, fields: &Fields<'_>) -> Result<ReadOptions> {
    let concern = fields.nested("readConcern")?;
    let level = concern.text("level")?;
    if level == Some("snapshot") {
        return Err(unsupported("the read concern snapshot outside a transaction"));
    }
    let mode = fields.nested("$readPreference")?.text("mode")?;
    if !matches!(mode, Some("secondary" | "secondaryPreferred" | "nearest")) || level == Some("linearizable") {
        return Ok(ReadOptions::default());
    }
    let applied = server.service.cluster.consensus()?.applied_index();
    Ok(ReadOptions {
        level: ReadLevel::Local,
        min_index: concern.get("afterClusterTime").map(ClusterTime::parse).transpose()?.map(|time| time.index(applied)),
        max_lag: None,
    })
}
