//! Collects consecutive updates and deletes of a bulk write, and proposes them as one log entry.

use jettra_client::wire::ErrorCode;

use super::update_one;
use super::update_spec::{UpdateResult, UpdateSpec};
use crate::error::Result;
use crate::service::documents::unexpected_result;
use crate::service::frame::Writing;
use crate::service::job::slice_size;
use crate::service::{Context, Namespace, Service};
use crate::state::{Access, Command, CommandResult, Edit, Modify, Op, is_operation_error};

/// The statements of one entry.
const MAX_STATEMENTS: usize = 1_000;
/// An entry takes no further statement once it has about this size.
const MAX_BYTES: usize = 512 << 10;
/// A statement takes about as long to apply as this many inserts.
const INSERTS_PER_STATEMENT: usize = 3;
/// A scan reads this many bytes in the time in which an insert writes one.
const SCAN_SPEEDUP: u64 = 8;
/// This many statements share an entry even while other clients write, so that a slice is not taken for a small write.
const MIN_SLICE: usize = Command::MAX_SMALL_SEQUENCE + 1;

/// Statements that have not been proposed yet.
pub(in crate::service) struct UpdateSequence {
    commands: Vec<Command>,
    bytes: usize,
    /// The statements of the next entry. It shrinks when `apply` ends entries early, because their remainder is sent again.
    limit: usize,
}

/// The result of proposing an [`UpdateSequence`].
pub(in crate::service) enum SequenceOutcome {
    /// The results of the first statements, at least one. The others had no effect.
    Applied(Vec<Result<UpdateResult>>),
    /// Nothing was written, and the first statement must run by itself; see [`UpdateSpec::is_declined`].
    Stalled { is_declined: bool },
}

impl UpdateSequence {
    pub fn new() -> Self {
        UpdateSequence { commands: Vec::new(), bytes: 0, limit: MAX_STATEMENTS }
    }

    pub fn is_empty(&self) -> bool {
        self.commands.is_empty()
    }

    pub fn is_full(&self) -> bool {
        self.commands.len() >= self.limit || self.bytes >= MAX_BYTES
    }

    /// Adds a statement under the key of `context`, or returns false if it needs an entry of its own.
    pub fn add(&mut self, service: &Service, context: &Context, namespace: &Namespace, spec: &UpdateSpec) -> bool {
        let (db, col) = namespace;
        // A statement that runs by itself reports these errors in its turn.
        let (Ok(request), Ok(Some(modify))) = (context.key(), update_one::prepare(service, context, (db, col), spec))
        else {
            return false;
        };
        if may_set_timestamp(&modify) {
            return false;
        }

        // Each statement has its own key, so a retry need not find the same entries.
        if self.commands.len() + 1 == MIN_SLICE
            && let Ok(Some(statements)) = slice_len(service, namespace, &modify)
        {
            self.limit = self.limit.min(statements.max(MIN_SLICE));
        }

        self.bytes += modify.bytes();
        self.commands.push(Command { request, op: Op::Modify(Box::new(modify)) });
        true
    }

    /// Proposes the statements, and leaves the sequence empty.
    pub async fn propose(
        &mut self,
        service: &Service,
        context: &Context,
        writing: Writing,
        is_ordered: bool,
    ) -> Result<SequenceOutcome> {
        let commands = std::mem::take(&mut self.commands);
        // Each statement has its own key.
        let context = Context { idempotency_key: Ok(None), ..context.renewed(service) };
        let count = commands.len();
        let progress = match writing.propose(service, &context, Op::Sequence { commands, is_ordered }).await {
            Ok(committed) => match committed.outcome.into_result()? {
                CommandResult::Sequence(outcomes) if outcomes.is_empty() => {
                    SequenceOutcome::Stalled { is_declined: true }
                }
                CommandResult::Sequence(outcomes) => SequenceOutcome::Applied(
                    outcomes.into_iter().map(|outcome| UpdateResult::of_outcome(outcome, committed.index)).collect(),
                ),
                _ => return Err(unexpected_result(false)),
            },
            // One statement may still be accepted: it is smaller, or a delete, or has the result of an earlier attempt.
            Err(e) if is_operation_error(&e) || matches!(e.code(), ErrorCode::Busy | ErrorCode::StorageFull) => {
                SequenceOutcome::Stalled { is_declined: false }
            }
            Err(e) => return Err(e),
        };
        let applied = if let SequenceOutcome::Applied(results) = &progress { results.len() } else { 0 };
        let least = if applied == count { self.limit } else { count.div_ceil(2) };
        (self.bytes, self.limit) = (0, least.max(2 * applied).min(MAX_STATEMENTS));
        Ok(progress)
    }
}

/// The number of statements like `modify` in a slice; `None` while no small write would wait for them.
fn slice_len(service: &Service, namespace: &Namespace, modify: &Modify) -> Result<Option<usize>> {
    let Some(size) = slice_size(&service.cluster, namespace)? else { return Ok(None) };
    let stats = service.cluster.state()?.stats(&namespace.0, &namespace.1);
    let rewritten = stats.bytes / stats.count.max(1);
    let scanned = if matches!(modify.access, Access::Scan) { stats.bytes / SCAN_SPEEDUP } else { 0 };

    let bytes = modify.bytes() + (rewritten + scanned) as usize;
    Ok(Some(size.fitting(std::iter::repeat_n(bytes, size.documents() / INSERTS_PER_STATEMENT))))
}

/// The BSON timestamps of `$currentDate` are distinct only if each has its own revision.
fn may_set_timestamp(modify: &Modify) -> bool {
    let Some(Edit::Update(update, _)) = modify.update.as_ref().filter(|_| !modify.model.is_json()) else {
        return false;
    };
    modify.model.value(update).members().any(|(operator, fields)| {
        operator == "$currentDate"
            && fields.members().any(|(_, form)| form.member("$type").is_some_and(|name| name.text() == "timestamp"))
    })
}
