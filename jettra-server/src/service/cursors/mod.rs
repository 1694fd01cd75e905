//! Cursors: the result of a query in batches, all from one revision.
//!
//! A cursor holds a pin and a position, but no thread. A find continues after its last document. A pipeline cannot be
//! resumed, so its rows are read ahead within a memory budget; when they run out, it runs again and skips those it returned.

mod registry;

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

pub use self::registry::Registry;
use super::query::rows::project_match;
use super::query::view::{self, Scope, View};
use super::response_budget::{BudgetPermit, ResponseBudget};
use super::{Context, Namespace, Service, access, documents};
use crate::dialect::Find;
use crate::document::ValueModel;
use crate::error::{Error, Result};
use crate::limits;
use crate::query::aggregate::Pipeline;
use crate::query::{self as engine, Budget};
use crate::state::Pin;

/// A batch ends with the row that reaches this size.
const BATCH_BYTES: usize = 1 << 20;
/// The rows that one run of a pipeline reads ahead.
const READ_AHEAD_BYTES: usize = 8 << 20;
/// The memory that a row takes in addition to its bytes.
const ROW_OVERHEAD: usize = 48;

/// The detail of the error for a cursor that is not open.
pub const CURSOR_ID: &str = "cursorId";

/// A node's cursors.
pub(super) struct Cursors {
    open: Registry<Cursor>,
    read_ahead: ResponseBudget,
}

impl Default for Cursors {
    fn default() -> Self {
        Cursors { open: Registry::default(), read_ahead: ResponseBudget::new(limits::CURSOR_BYTES) }
    }
}

impl Cursors {
    pub fn expire(&self, is_disk_full: bool) {
        self.open.expire(is_disk_full);
    }
}

/// The rows of a cursor.
pub enum Rows {
    Find(Box<Find>),
    Aggregate(Pipeline),
}

/// A query, parsed in the value model of its database.
pub struct Query {
    pub namespace: Namespace,
    pub model: ValueModel,
    pub rows: Rows,
}

/// Receives the rows of a batch as JSON. It returns false to leave a row for the next batch, but never for the first.
pub type RowSink<'a> = &'a mut (dyn FnMut(&[u8], ValueModel) -> Result<bool> + Send);

struct Cursor {
    query: Arc<Query>,
    transaction: Option<String>,
    /// `None` before the first batch, and in a transaction, which has its own.
    pin: Option<Pin>,
    position: Position,
    buffer: VecDeque<Bytes>,
    _memory: Option<BudgetPermit>,
}

/// How far a query has been read, including the buffered rows.
#[derive(Clone, Default)]
struct Position {
    rows: usize,
    last: Option<engine::Cursor>,
    is_at_end: bool,
}

/// Runs a query and passes up to `size` rows to `sink`. Returns the cursor that has the others, unless `is_single_batch`.
///
/// # Errors
/// Those of the query, and `busy` if too many cursors are open.
pub async fn open(
    service: &Service,
    context: &Context,
    query: Query,
    size: usize,
    is_single_batch: bool,
    sink: RowSink<'_>,
) -> Result<Option<i64>> {
    let model = query.model;
    if let Rows::Find(find) = &query.rows
        && (size > 0 && find.skip == 0 && context.transaction.is_none())
        && let Some(id) = model.scope(|| find.filter.only_id())
    {
        let found = documents::get(service, context, query.namespace.clone(), id).await?.document;
        let row =
            model.scope(|| found.map(|found| project_match(&find.fields, &find.filter, found.body)).transpose())?;
        row.map(|row| sink(&row, model)).transpose()?;
        return Ok(None);
    }
    let mut cursor = Cursor {
        query: Arc::new(query),
        transaction: context.transaction.clone(),
        pin: None,
        position: Position::default(),
        buffer: VecDeque::new(),
        _memory: None,
    };
    let mut taken = cursor.next_rows(service, context, size, sink).await?;
    // The only batch gets as many rows as the sink takes.
    while is_single_batch && taken < size {
        match cursor.next_rows(service, context, size - taken, sink).await? {
            0 => break,
            more => taken += more,
        }
    }
    let stays_open = !is_single_batch && !cursor.is_exhausted();
    stays_open.then(|| service.cursors.open.insert(&context.principal, cursor)).transpose()
}

/// Passes up to `size` more rows to `sink`. The cursor is closed at its end, and after an error of its query.
///
/// # Errors
/// `not_found`, with the detail [`CURSOR_ID`], if this user has no such cursor.
pub async fn more(
    service: &Service,
    context: &Context,
    id: i64,
    size: usize,
    sink: RowSink<'_>,
) -> Result<Option<i64>> {
    let unknown = || {
        Error::not_found(format!("cursor {id} is not open on this node: it has ended or expired; run the query again"))
            .with(CURSOR_ID, id)
    };
    let cursor = service.cursors.open.get(&context.principal, id).ok_or_else(unknown)?;
    let mut cursor = cursor.try_lock().map_err(|_| Error::busy(format!("cursor {id} is in use by another request")))?;
    access::check_read(&context.principal, &cursor.query.namespace.0)?;
    if cursor.transaction != context.transaction {
        return Err(Error::bad_request(format!(
            "cursor {id} must be read in the transaction that opened it, and in no other"
        )));
    }
    let rows = cursor.next_rows(service, context, size, sink).await;
    let stays_open = rows.is_ok() && !cursor.is_exhausted();
    if !stays_open {
        close(service, context, id);
    }
    rows.map(|_| stays_open.then_some(id))
}

/// Closes a cursor of this user, and returns whether it was open.
pub fn close(service: &Service, context: &Context, id: i64) -> bool {
    service.cursors.open.remove(&context.principal, id)
}

impl Cursor {
    fn is_exhausted(&self) -> bool {
        self.position.is_at_end && self.buffer.is_empty()
    }

    async fn next_rows(
        &mut self,
        service: &Service,
        context: &Context,
        size: usize,
        sink: RowSink<'_>,
    ) -> Result<usize> {
        if self.buffer.is_empty() && !self.position.is_at_end {
            let (query, mut position) = (self.query.clone(), self.position.clone());
            let scope = Scope { pin: self.pin.clone(), ..Scope::parsed_in(query.model, query.namespace.clone()) };
            let read = view::compute(service, context, scope, move |view, budget| {
                Ok((query.read(view, budget, &mut position, size)?, position, view.pin.clone()))
            });
            let (rows, position, pin) = read.await?.value;
            (self.buffer, self.position, self.pin) = (rows, position, self.transaction.is_none().then_some(pin));
        }
        let (mut rows, mut bytes) = (0, 0);
        while let Some(row) = self.buffer.front().filter(|_| rows < size && bytes < BATCH_BYTES)
            && sink(row, self.query.model)?
        {
            (rows, bytes) = (rows + 1, bytes + row.len());
            self.buffer.pop_front();
        }
        self._memory = None;
        if !self.buffer.is_empty() {
            self._memory =
                service.cursors.read_ahead.try_acquire(self.buffer.iter().map(|row| row.len() + ROW_OVERHEAD).sum());
            if self._memory.is_none() {
                // The query finds its place again by counting rows.
                self.position = Position { rows: self.position.rows - self.buffer.len(), ..Position::default() };
                self.buffer = VecDeque::new();
            }
        }
        Ok(rows)
    }
}

impl Query {
    /// Reads the rows after `position`, and advances it.
    fn read(&self, view: &View, budget: &Budget<'_>, position: &mut Position, size: usize) -> Result<VecDeque<Bytes>> {
        let (mut rows, mut bytes, collection) = (VecDeque::new(), 0, self.namespace.1.as_str());
        position.is_at_end = true;
        match &self.rows {
            Rows::Find(find) => {
                // One document beyond the batch shows whether there are more.
                let left = find.limit.map_or(usize::MAX, |limit| limit - position.rows);
                let after = position.last.take();
                let query = engine::Find {
                    offset: if after.is_none() { find.skip.saturating_add(position.rows) } else { 0 },
                    limit: Some(left.min(size.saturating_add(1))),
                    after: after.as_ref(),
                    ..engine::Find::of(&find.filter, &find.sort)
                };
                let mut last = None;
                for found in engine::find(view.database.source(collection), &query, budget)? {
                    let found = found?;
                    if rows.len() == size || bytes >= BATCH_BYTES {
                        position.is_at_end = false;
                        break;
                    }
                    let row = project_match(&find.fields, &find.filter, found.body.clone())?;
                    bytes += row.len() + ROW_OVERHEAD;
                    rows.push_back(row);
                    last = Some(found);
                }
                position.last = last.map(|last| engine::Cursor::of(&last, &find.sort)).or(after);
            }
            Rows::Aggregate(pipeline) => {
                for (n, row) in pipeline.run(collection, &view.database, budget)?.enumerate() {
                    let row = row?;
                    if bytes >= READ_AHEAD_BYTES {
                        position.is_at_end = false;
                        break;
                    }
                    if n >= position.rows {
                        bytes += row.len() + ROW_OVERHEAD;
                        rows.push_back(row);
                    }
                }
            }
        }
        position.rows += rows.len();
        Ok(rows)
    }
}
