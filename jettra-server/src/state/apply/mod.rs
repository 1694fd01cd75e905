//! Executes commands, with one file per family.
//!
//! Each function stages its writes and returns an answer or an error. An error discards the writes of that command.

mod amend;
mod audit;
mod capped;
mod catalog;
mod change_detail;
mod cleanup;
mod clock;
mod cluster;
mod commit;
mod documents;
mod erasure;
mod eviction;
mod expiry;
mod history;
mod index_builds;
mod index_bulk;
mod index_changes;
mod indexes;
mod journal;
pub(super) mod leaderships;
mod membership;
mod modify;
mod namespaces;
mod options;
mod passwords;
mod placement;
mod requests;
mod restore_limits;
mod rule_changes;
mod rules;
pub(super) mod salvage;
mod schema_events;
mod sequence;
mod session_record;
mod size_limits;
mod skip;
#[cfg(debug_assertions)]
mod tripwire;
mod users;
mod view_levels;
mod window_lock;

use bytes::Bytes;

use super::command::{Command, CommandError, Head, Op};
use super::model::{ApplyError, CommandResult, Envelope, Halt, Issued, Outcome, Payload, system};
use super::stage::Stage;
use crate::error::{Cause, Error};

pub(super) use cluster::raise_feature_level;
pub(super) use cluster::{change_settings, clear_backup_schedule};
pub use documents::MAX_TOUCHED_BYTES;
pub(super) use membership::only_members;
pub(super) use modify::Program;
pub use modify::upsert_conflict;
pub(super) use requests::{outcome_of, redacted};
pub use sequence::is_operation_error;
pub(super) use size_limits::{MAX_DEFINITION_BYTES, rule_sizes};
#[cfg(debug_assertions)]
pub use tripwire::set_apply_hook;
pub(super) use users::{check_caller, take_users};

/// A longer command is not a small write, however few documents it has.
const MAX_SMALL_WRITE_BYTES: usize = 256 << 10;
/// Steps to look up one key in the store.
const LOOKUP_STEPS: u64 = 2_000;
/// Steps assumed for a command whose work is not counted. An allowance below this keeps such commands off async threads.
pub const UNMETERED_STEPS: u64 = 1 << 21;

/// Applies the entry that the stage has begun; the caller commits what it stages.
pub(super) fn entry(stage: &mut Stage<'_>, index: u64, payload: &Payload<'_>) -> Result<Outcome, Halt> {
    Ok(match payload {
        Payload::Blank | Payload::Leadership(_) => {
            if let Payload::Leadership(leadership) = payload {
                leaderships::begin(stage, *leadership)?;
            }
            #[cfg(feature = "planted-bugs")]
            crate::planted::inject!(ForgetARequest => stage.meta.forgotten_before = stage.rev);
            Outcome::of(stage.rev, Ok(CommandResult::None))
        }
        Payload::Command(bytes) => command(stage, index, bytes)?,
        Payload::Skipped(command) => skip::entry(stage, index, *command)?,
        Payload::Membership { members, raw } => {
            membership::follow(stage, members)?;
            stage.meta.membership = Some(Bytes::copy_from_slice(raw));
            Outcome::of(stage.rev, Ok(CommandResult::None))
        }
    })
}

fn command(stage: &mut Stage<'_>, index: u64, bytes: &Bytes) -> Result<Outcome, Halt> {
    let refuse = |what: String| Halt::Command { index, what };
    let (command, head) = decode(bytes).map_err(|error| refuse(error.to_string()))?;
    let time_ms = head.time_ms.ok_or_else(|| refuse("it has no time".to_owned()))?;
    if let Err(deferred) = stage.budget.charge(base_steps(&command.op)) {
        return Ok(Outcome::of(stage.rev, Err(deferred)));
    }
    stage.meta.time_ms = stage.meta.time_ms.max(time_ms);
    stage.clock_ms = Some(time_ms);
    let writes_documents = base_steps(&command.op) == 0 || matches!(command.op, Op::Sequence { .. });
    if writes_documents && stage.core.has(crate::replay::ENTRY_MEMORY) {
        stage.memory.allowance = Some(head.memory);
    }
    if bytes.len() <= MAX_SMALL_WRITE_BYTES && command.is_small_write() {
        stage.small_write_ms = stage.meta.time_ms;
    }

    let outcome = match &command {
        Command { request: None, op: Op::Sequence { commands, is_ordered } } => {
            sequence::sequence(stage, &head, commands, *is_ordered)
        }
        command => run_once(stage, &head, command),
    }?;
    clock::record(stage)?;
    Ok(outcome)
}

fn decode(bytes: &Bytes) -> Result<(Command, Head), CommandError> {
    #[cfg(debug_assertions)]
    tripwire::pass("decode", bytes);
    Command::decode(bytes)
}

/// Runs a command, unless its request key has an outcome already.
fn run_once(stage: &mut Stage<'_>, head: &Head, command: &Command) -> Result<Outcome, Halt> {
    match &command.request {
        Some(request) => requests::once(stage, request, head, &command.op),
        None => run_for(stage, head, &command.op).map(|(outcome, _)| outcome),
    }
}

/// The steps that a command is charged up front. Commands on the catalog and the cluster are not charged as they go, so they
/// count as [`UNMETERED_STEPS`].
fn base_steps(op: &Op) -> u64 {
    match op {
        Op::Write(_)
        | Op::Batch(_)
        | Op::UnorderedBatch(_)
        | Op::InsertSlice { .. }
        | Op::Amend { .. }
        | Op::Modify(_)
        | Op::Commit { .. }
        | Op::Load { .. } => 0,
        Op::TokenIssue { .. } | Op::TokenRenew { .. } | Op::Audit(_) => LOOKUP_STEPS,
        _ => UNMETERED_STEPS,
    }
}

/// Charges for reading a stored document.
fn charge_read(stage: &Stage<'_>, document: Option<&Envelope>) -> Result<(), Error> {
    stage.budget.charge(LOOKUP_STEPS + document.and_then(Envelope::body).map_or(0, |body| body.len() as u64 / 8))
}

/// Runs an operation if the caller's credentials and value models are still valid. Also returns whether the outcome is
/// final, and so must be stored for retries.
fn run_for(stage: &mut Stage<'_>, head: &Head, op: &Op) -> Result<(Outcome, bool), Halt> {
    if stage.is_skipped {
        return Ok((Outcome::of(stage.rev, Err(skip::error())), true));
    }
    #[cfg(debug_assertions)]
    tripwire::pass("execute", op);

    let by = head.by.as_ref();
    if let Some(by) = by
        && let Err(error) = users::check_caller(&stage.core.users, by, |token| stage.live(system::TOKENS, token))?
    {
        return Ok((Outcome::of(stage.rev, Err(error)), false));
    }
    if let Err(mismatch) = head.models.check(|db| stage.core.catalog.model(db)) {
        // The node prepares the request again under the same key. A transaction cannot be prepared again.
        return Ok((Outcome::of(stage.rev, Err(mismatch)), matches!(op, Op::Commit { .. })));
    }
    stage.default_model = head.models.default;
    stage.bypasses_validation = head.bypasses_validation;
    stage.caller = users::restricted_roles(stage, by);
    stage.is_restore = restore_limits::is_restore(stage, head, op);

    stage.transaction_tag.clone_from(&head.transaction_tag);
    let outcome = match &head.audit {
        Some(entry) => audit::run(stage, op, entry)?,
        None => run(stage, op)?,
    };
    debug_assert!(
        outcome.result.is_ok() || head.audit.is_some() || !stage.has_pending_writes(),
        "a failed command writes nothing but its audit entry"
    );

    // After these conflicts the node reads again and proposes a new command under the same key.
    let is_decided = match (op, &outcome.result) {
        (_, Err(error)) if error.has_cause(Cause::NeedsMemory) => false,
        (Op::Amend { .. } | Op::SetUser { .. }, Err(error)) => !error.has_cause(Cause::RevisionMismatch),
        (Op::Modify(_), Err(error)) => !error.has_cause(Cause::Declined),
        (Op::InsertSlice { .. }, Err(_)) => false,
        _ => true,
    };
    Ok((outcome, is_decided))
}

/// Runs an operation, and discards its writes if it fails.
pub(super) fn run(stage: &mut Stage<'_>, op: &Op) -> Result<Outcome, Halt> {
    let result = match op {
        Op::Write(write) => documents::writes(stage, std::slice::from_ref(write)),
        Op::Batch(writes) => documents::writes(stage, writes),
        Op::UnorderedBatch(writes) => sequence::unordered_batch(stage, writes),
        Op::InsertSlice { writes, step_len, skips_rejected, returns_ids } => {
            sequence::insert_slice(stage, writes, *step_len, *skips_rejected, *returns_ids)
        }
        Op::Amend { matched, writes, search, returned } => {
            amend::amend(stage, *matched, writes, search.as_ref(), returned.as_ref())
        }
        Op::Modify(modify) => modify::modify(stage, modify),
        Op::Sequence { .. } => Err(Error::internal("only the commands of a sequence can have request keys").into()),
        Op::Commit { since, reads, writes } => commit::commit(stage, *since, reads, writes),
        Op::Load { db, col, documents } => documents::load(stage, db, col, documents),
        Op::CreateDatabase { name, engine, model } => catalog::create_database(stage, name, engine.as_deref(), *model),
        Op::AlterDatabase { name, insertion_order } => catalog::alter_database(stage, name, *insertion_order),
        Op::DeleteDatabase { name } => catalog::delete_database(stage, name),
        Op::RenameDatabase { from, to, replaces } => catalog::rename_database(stage, from, to, *replaces),
        Op::FinishRestore { staging, fingerprint, only_new } => {
            catalog::finish_restore(stage, staging, fingerprint, *only_new)
        }
        Op::CreateCollection { db, name } => catalog::create_collection(stage, db, name),
        Op::DeleteCollection { db, name } => catalog::delete_collection(stage, db, name),
        Op::Collection { db, name, action } => options::run(stage, (db, name), action),
        Op::RenameCollection { db, from, to } => catalog::rename_collection(stage, db, from, to),
        Op::CreateIndex { db, col, definition } => indexes::create(stage, db, col, definition),
        Op::DeleteIndex { db, col, name, by } => indexes::delete_index(stage, db, col, name, *by),
        Op::BuildIndex { collection, index } => index_builds::build(stage, *collection, *index, u64::MAX),
        Op::BuildIndexUpTo { collection, index, documents } => {
            index_builds::build(stage, *collection, *index, *documents)
        }
        Op::Expire => expiry::expire(stage, u64::MAX),
        Op::ExpireUpTo { documents } => expiry::expire(stage, *documents),
        Op::History(op) => history::run(stage, op),
        Op::ClusterInit { cluster_id, token_key, settings, feature_level } => {
            cluster::initialize(stage, cluster_id, token_key, settings, *feature_level)
        }
        Op::SetSettings(changes) => cluster::change_settings(stage, changes)
            .and_then(|answer| Ok(users::drop_unwanted_verifiers(stage).map(|()| answer)?)),
        Op::RaiseFeatureLevel { level } => cluster::raise_feature_level(stage, *level),
        Op::ClusterRegister { id, url, incarnation, description, replica } => {
            membership::register(stage, id, url, incarnation, description.as_deref(), *replica)
        }
        Op::ClusterDeregister { id } => membership::deregister(stage, id),
        Op::ClusterStop { id } => membership::stop(stage, id),
        Op::ClusterUpdateNode { nodes } => membership::update(stage, nodes),
        Op::Audit(entry) => audit::separate_entry(stage, entry),
        Op::AuditEvents(events) => audit::events(stage, events),
        Op::ClusterEvent(event) => journal::command(stage, event),
        Op::DigestCheck => {
            stage.record_digests();
            Ok(CommandResult::Done { changed: false })
        }
        Op::SetUser { user, only_if_no_admin, expected } => users::set_user(stage, user, *only_if_no_admin, *expected),
        Op::SetVerifier { name, password_hash, verifier } => {
            passwords::set_verifier(stage, name, password_hash, verifier)
        }
        Op::NotePasswordUse { name, password_id } => passwords::note_use(stage, name, password_id),
        Op::DeleteUser { name } => users::delete_user(stage, name),
        Op::TokenIssue { id, user, user_rev, issued_ms, expires_ms } => {
            users::issue_token(stage, id, user, Issued { at_ms: *issued_ms, user_rev: *user_rev }, *expires_ms)
        }
        Op::TokenRenew { id, user, expires_ms } => users::renew_token(stage, id, user, *expires_ms),
        Op::RotateTokenKey { token_key } => cluster::rotate_token_key(stage, token_key),
        Op::TokenEnd { id, user, until_ms } => users::end_token(stage, id, user, *until_ms),
    };
    conclude(stage, result)
}

/// The outcome of the current command, whose writes are discarded if it has failed.
fn conclude(stage: &mut Stage<'_>, result: Result<CommandResult, ApplyError>) -> Result<Outcome, Halt> {
    let result = match result {
        Ok(answer) => Ok(answer),
        Err(ApplyError::Answer(error)) => {
            stage.discard();
            Err(size_limits::limit_error(error, stage.core.feature_level))
        }
        Err(ApplyError::Halt(halt)) => return Err(halt),
    };
    Ok(Outcome::of(stage.rev, result))
}

fn json(doc: &impl serde::Serialize) -> Result<Bytes, ApplyError> {
    let bytes = serde_json::to_vec(doc).map_err(|error| Error::internal(format!("cannot write JSON: {error}")))?;
    Ok(bytes.into())
}
