//! Cursors: the result of a query in batches, all from one revision.
//!
//! A cursor is a suspended query. It ends with its last row, an error, its transaction or its session, and when a
//! snapshot replaces the store that it reads.

pub mod batches;
pub(super) mod cursor;
pub(super) mod expiry;
pub(super) mod registry;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use self::cursor::{Cursor, Rest};
pub use self::registry::{IdleCursor, Registry};
use super::activity::subject::Subject;
use super::activity::tracker::Tracked;
use super::context::Context;
use super::query::rows::{QueryResult, ReadPosition};
use super::query::view::{self, Scope, View};
use super::sessions::SessionSet;
use super::shared::Service;
use super::{access, documents};
use crate::document::Collation;
use crate::document::ValueModel;
use crate::error::{Cause, Error, Result};
use crate::limits;
use crate::query::exec::Resumable;
use crate::query::logical::{Input, Operator, Plan};

/// A batch ends with the row that reaches this size.
const BATCH_BYTES: usize = 1 << 20;
/// After its first batch a cursor reads at least this much at a time, so that tiny batches need no thread.
const READ_AHEAD_BYTES: usize = 32 << 10;
/// The memory that a row takes in addition to its bytes.
const ROW_OVERHEAD: usize = 48;

/// The request for the first rows of a cursor.
pub struct FirstBatch<'a> {
    pub size: usize,
    /// Whether the other rows are discarded.
    pub is_single_batch: bool,
    pub sink: RowSink<'a>,
}

/// Receives the rows of a batch as JSON. It returns false to leave a row for the next batch, but never for the first.
pub type RowSink<'a> = &'a mut (dyn FnMut(&[u8], ValueModel) -> Result<bool> + Send);

type BuildPlan = Box<dyn FnOnce(&View) -> Result<Plan> + Send>;

/// The source of a query's plan.
pub(super) enum Planner {
    Ready(Box<Plan>),
    /// Builds the plan on a query thread. SQL runs its subqueries there.
    Deferred(BuildPlan),
}

impl Planner {
    pub(super) fn into_plan(self, view: &View) -> Result<Plan> {
        match self {
            Planner::Ready(plan) => Ok(*plan),
            Planner::Deferred(build) => build(view),
        }
    }
}

/// A query that has not started.
struct Query {
    scope: Scope,
    subject: Subject,
    plan: Planner,
    max_batch_delay: Option<Duration>,
}

/// How much of a query to read at once.
#[derive(Clone, Copy)]
struct BatchLimit {
    rows: usize,
    bytes: usize,
    read_ahead_bytes: usize,
    max_delay: Option<Duration>,
    /// Whether the remaining rows are discarded.
    is_last: bool,
    /// Spilling such a cursor would add all of its rows to the read set, so it has priority for memory.
    is_in_transaction: bool,
}

/// Runs a query and passes up to `size` rows to `sink`. Returns the cursor that has the others, unless `is_single_batch`.
///
/// # Errors
/// Those of the query, and `busy` if too many cursors are open.
pub(super) async fn open(
    service: &Service,
    context: &Context,
    scope: Scope,
    plan: Plan,
    subject: Subject,
    batch: FirstBatch<'_>,
) -> Result<QueryResult<Option<i64>>> {
    let namespace = &scope.namespace;
    let model = plan.pipeline.model;
    if let Input::Scan(scan) = &plan.input
        && (batch.size > 0 && scan.offset == 0 && context.transaction.is_none())
        && plan
            .pipeline
            .stages
            .iter()
            .all(|stage| matches!(&stage.operator, Operator::Project(fields, _) if !fields.is_computed()))
        && scan.collation.as_ref().is_none_or(Collation::is_simple)
        && scan.bounds.is_none()
        && namespace.1.as_str() != super::catalog::system_views::NAME
        && let Some(id) = scan.filter.only_id()
    {
        let lookup = documents::get_stored(service, context, namespace.clone(), id).await?;
        // The catalog is current only after the read. That read has waited only for this id, so the query on a view or
        // under a collation must wait again below.
        let state = service.cluster.state()?;
        let options = state.collection_options(&namespace.0, namespace.1.as_str());
        if options.is_none_or(|options| options.view.is_none() && options.collation.is_simple()) {
            service.activity.indexes.count_primary(&state, (&namespace.0, &namespace.1));
            if let Some(found) = lookup.document {
                (batch.sink)(&plan.pipeline.transform(found.body)?, model)?;
            }
            let position = Some(ReadPosition { index: lookup.index, rev: None });
            return Ok(QueryResult { value: None, position, next: None });
        }
    }

    let query = Query { scope, subject, plan: Planner::Ready(Box::new(plan)), max_batch_delay: None };
    start(service, context, query, batch).await
}

async fn start(
    service: &Service,
    context: &Context,
    Query { scope, subject, plan, max_batch_delay }: Query,
    FirstBatch { size, is_single_batch, sink }: FirstBatch<'_>,
) -> Result<QueryResult<Option<i64>>> {
    // The only batch may fill a whole reply.
    let bytes = if is_single_batch { 2 * service.config.max_body_bytes } else { BATCH_BYTES };
    let limit = BatchLimit {
        rows: size,
        bytes,
        read_ahead_bytes: 0,
        max_delay: max_batch_delay,
        is_last: is_single_batch,
        is_in_transaction: context.transaction.is_some(),
    };
    let batch_timeout = context.deadline.chosen_work_time().map(|left| left.max(limits::QUERY));

    let namespace = scope.namespace.clone();
    let transaction = context.transaction.clone();
    let first_batch = move |plan: Plan, view: &View| -> Result<Cursor> {
        // In a transaction, a second scan would see the writes since the first.
        let may_seek = transaction.is_none() && !limit.is_last;
        let query = Box::new(Resumable::start(plan, &view.executor, may_seek.then_some(&view.database))?);
        let (buffer, rest) = read(query, limit, &view.operation)?;
        Ok(Cursor {
            namespace: namespace.clone(),
            model: view.database.model(),
            transaction: transaction.clone(),
            pin: view.pin.clone(),
            batch_timeout,
            max_batch_delay,
            batches: 0,
            buffer,
            rest,
        })
    };

    let query = view::admit(service, context, scope, subject).await?;
    let inline = match &plan {
        Planner::Ready(plan) if plan.has_short_steps() => query.try_inline(|view| first_batch(Plan::clone(plan), view)),
        _ => None,
    };
    let started = match inline {
        Some(started) => started,
        None => query.compute(move |view| first_batch(plan.into_plan(view)?, view)).await,
    };

    started?.try_map(|mut cursor| {
        cursor.deliver(size, sink)?;
        let stays_open = !is_single_batch && !cursor.is_exhausted();
        stays_open.then(|| service.cursors.insert(context, cursor, &service.environment().random)).transpose()
    })
}

/// Passes up to `size` more rows to `sink`. The cursor is closed at its end, and after an error of its query.
///
/// # Errors
/// `not_found`, with the cause `UnknownCursor`, if this user has no such cursor.
pub async fn more(
    service: &Service,
    context: &Context,
    id: i64,
    size: usize,
    sink: RowSink<'_>,
) -> Result<Option<i64>> {
    advance(service, context, id, None, size, sink).await
}

/// Like [`more`]. `received` is the number of batches that the client has, if it counts them.
async fn advance(
    service: &Service,
    context: &Context,
    id: i64,
    received: Option<u64>,
    size: usize,
    sink: RowSink<'_>,
) -> Result<Option<i64>> {
    let unknown = || {
        Error::not_found(format!("cursor {id} is not open on this node: it has ended or expired; run the query again"))
            .because(Cause::UnknownCursor, id)
    };
    let cursor = service.cursors.get(&context.principal, id).ok_or_else(unknown)?;
    let mut cursor = cursor.try_lock().map_err(|_| Error::busy(format!("cursor {id} is in use by another request")))?;
    access::check_read(&context.principal, &cursor.namespace.0)?;
    if cursor.transaction != context.transaction {
        return Err(Error::bad_request(format!(
            "cursor {id} must be read in the transaction that opened it, and in no other"
        )));
    }
    if received.is_some_and(|received| received != cursor.batches) {
        let message = format!("cursor {id} is at another batch, so a response was lost: run the query again");
        return Err(Error::not_found(message));
    }

    let filled =
        if matches!(cursor.rest, Rest::Lost) { Err(unknown()) } else { cursor.fill(service, context, size).await };
    let delivered = filled.and_then(|()| cursor.deliver(size, sink));
    let stays_open = delivered.is_ok() && !cursor.is_exhausted();
    if !stays_open {
        close(service, context, id);
    }
    // The detail tells a client that a retry is useless, whatever the code.
    delivered.map(|()| stays_open.then_some(id)).map_err(|error| error.with("cursorClosed", true))
}

/// Closes a cursor of this user, and returns whether it was open.
pub fn close(service: &Service, context: &Context, id: i64) -> bool {
    service.cursors.remove(&context.principal, id)
}

/// Closes the cursors of sessions.
pub fn close_sessions(service: &Service, sessions: &SessionSet) {
    service.cursors.remove_sessions(sessions);
}

/// The idle cursors of all users on this node.
pub fn idle(service: &Service) -> Vec<IdleCursor> {
    service.cursors.idle(|cursor| format!("{}.{}", cursor.namespace.0, cursor.namespace.1))
}

/// The number of cursors that are open on this node.
pub fn count(service: &Service) -> usize {
    service.cursors.count()
}

impl Cursor {
    fn is_exhausted(&mut self) -> bool {
        // A suspended query has already computed its next row.
        self.buffer.is_empty()
            && match &mut self.rest {
                Rest::Suspended(query, _) => !query.has_next(),
                Rest::Lost => false,
                Rest::None => true,
            }
    }

    /// Continues the query, unless the buffer has a whole batch.
    async fn fill(&mut self, service: &Service, context: &Context, size: usize) -> Result<()> {
        let buffered: usize = self.buffer.iter().take(size).map(Bytes::len).sum();
        if self.buffer.len() >= size || buffered >= BATCH_BYTES || matches!(self.rest, Rest::None) {
            return Ok(());
        }
        let Rest::Suspended(query, description) = std::mem::replace(&mut self.rest, Rest::Lost) else { return Ok(()) };
        // In a transaction, rows that the client may never ask for would widen the read set.
        let read_ahead_bytes = if self.transaction.is_some() || query.is_compact() { 0 } else { READ_AHEAD_BYTES };
        let limit = BatchLimit {
            rows: size - self.buffer.len(),
            bytes: BATCH_BYTES,
            read_ahead_bytes,
            max_delay: self.max_batch_delay,
            is_last: false,
            is_in_transaction: self.transaction.is_some(),
        };
        let scope = Scope {
            resumed: Some((self.pin.clone(), query.budget().clone())),
            is_full_scan: true,
            ..Scope::new(self.namespace.clone())
        };
        let subject = Subject::GetMore(description);
        let mut context = context.clone();
        if let Some(timeout) = self.batch_timeout {
            context.deadline = context.deadline.with_work_until(Instant::now() + timeout);
        }
        let batch =
            view::compute(service, &context, scope, subject, move |view, _| read(query, limit, &view.operation));
        let (rows, rest) = batch.await?.value;
        self.buffer.extend(rows);
        self.rest = rest;
        Ok(())
    }

    fn deliver(&mut self, size: usize, sink: RowSink<'_>) -> Result<()> {
        for _ in 0..size {
            match self.buffer.front() {
                Some(row) if sink(row, self.model)? => drop(self.buffer.pop_front()),
                _ => break,
            }
        }
        self.batches += 1;
        self.buffer.shrink_to(READ_AHEAD_BYTES / ROW_OVERHEAD);
        Ok(())
    }
}

/// Reads a batch and suspends the query. Blocks.
fn read(mut query: Box<Resumable>, limit: BatchLimit, operation: &Tracked) -> Result<(VecDeque<Bytes>, Rest)> {
    let (mut rows, mut ahead, mut bytes) = (VecDeque::new(), Vec::new(), 0);
    let mut first_row_at = None;
    while (rows.len() < limit.rows && bytes < limit.bytes) || bytes < limit.read_ahead_bytes {
        let Some(row) = query.next().transpose()? else { break };
        let is_in_batch = rows.len() < limit.rows
            && (rows.is_empty() || limit.is_last || query.is_compact() || row.len() < limit.bytes);
        operation.add_returned(1);
        bytes += row.len() + ROW_OVERHEAD;
        if is_in_batch {
            rows.push_back(row)
        } else {
            ahead.push(row)
        }

        if limit.max_delay.is_some_and(|delay| first_row_at.get_or_insert_with(Instant::now).elapsed() > delay) {
            break;
        }
    }
    if limit.is_last || (ahead.is_empty() && !query.has_next()) {
        return Ok((rows, Rest::None));
    }
    query.suspend(&mut ahead, limit.is_in_transaction)?;
    rows.extend(ahead);
    Ok((rows, Rest::Suspended(query, operation.description().clone())))
}
