//! Serializable updates and deletes by filter.
//!
//! The matching documents are read and their new versions are computed outside the state machine. One command then writes
//! all of them, on the condition that the same documents still match. After a conflict the update waits for a lease and
//! starts again.
//! Most updates of a single document need none of this, because `apply` evaluates them (`update_one`).

use std::collections::HashSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::Position;

use super::activity::contention_log::Delay;
use super::activity::subject::Subject;
use super::activity::tracker::Tracked;
use super::contention::statements::Retries;
use super::context::{Context, Namespace};
use super::documents::fresh_id;
use super::shared::{Service, blocking};
use super::transactional_update::Statement;
use super::update_slices::{PendingPart, WritePosition};
use super::update_spec::{UpdateResult, UpdateSpec};
use super::{access, rules, transactions};
use crate::dialect::Change;
use crate::query::{Budget, Database};

use super::update_one;
use crate::document::size::DocumentLimit;
use crate::document::update::UpdateTime;
use crate::document::{Collate, CollectionName, DatabaseName, Document, DocumentId, Filter, Sort};
use crate::error::{Cause, Error, Result};
use crate::feature;
use crate::limits;
use crate::query::Cursor;
use crate::query::logical::{FindProjection, Scan};
use crate::query::memory::Consumer;
use crate::query::source::Found;
use crate::state::Image;
use crate::state::{self, Action, Changes, ChangesLimit, Command, Op, Search, State, Write};

/// Changes that are looked through at once.
const STEP: ChangesLimit = ChangesLimit { records: 1024, bytes: 1 << 20 };
/// The size of one part of a split write if an index may have an entry for each word or field.
const DENSELY_INDEXED_BYTES: usize = 1 << 20;

pub(super) fn check_count(count: usize) -> Result<()> {
    if count <= limits::BULK_DOCUMENTS {
        return Ok(());
    }
    let limit = limits::BULK_DOCUMENTS;
    let message = format!(
        "the statement affects more than {limit} documents, the limit of one atomic write: split it, for example by ranges of _id"
    );
    Err(Error::too_large(message).with("limit", limit as u64))
}

/// Others have written documents that are meant, too.
fn overtaken(rev: u64) -> Error {
    Error::conflict("another client wrote a matching document concurrently").because(Cause::RevisionMismatch, rev)
}

/// Changes or deletes one document, and returns one version of it with a projection.
///
/// # Errors
/// Those of the update.
pub async fn find_and_modify(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
    (image, fields): (Image, &FindProjection),
) -> Result<UpdateResult> {
    let mut filter = spec.modification.condition.filter().clone();
    if fields.has_metadata() {
        return Err(Error::bad_request("a projection with $meta is not supported when a document is modified"));
    }
    if fields.has_positional() && image == Image::After {
        return Err(Error::bad_request("the positional projection $ cannot return the new document: use $elemMatch"));
    }
    // A projection that selects no element must fail before the write, and `apply` does not evaluate it.
    let spec = UpdateSpec { is_declined: spec.is_declined || fields.has_positional(), ..spec };
    let own_collation = spec.modification.condition.collation.clone();
    let mut result =
        run(service, context, namespace.clone(), UpdateSpec { image: Some(image), fields: fields.clone(), ..spec })
            .await?;
    if result.document.is_none() && (result.matched > 0 || (result.written > 0 && image == Image::After)) {
        let message = "an earlier attempt of this request was applied in the transaction, and its result was not stored: read the document";
        return Err(Error::conflict(message).with("applied", true));
    }
    let (mut fields, state) = (fields.clone(), service.cluster.state()?);
    let collation = own_collation.unwrap_or_else(|| state.collation(&namespace.0, namespace.1.as_str()));
    fields.collate(&collation);
    filter.collate(&collation);
    result.document = result.document.take().map(|document| fields.apply(document, &filter)).transpose()?;
    Ok(result)
}

/// Updates or deletes the documents that `spec` selects, atomically.
pub(super) async fn run(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
) -> Result<UpdateResult> {
    run_part(service, context, namespace, spec, &mut None).await
}

/// The first part that needs a search registers `operation`, so that one kill stops all later parts.
pub(super) async fn run_part(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    mut spec: UpdateSpec,
    operation: &mut Option<Arc<Tracked>>,
) -> Result<UpdateResult> {
    access::check_write(&context.principal, &db, &col)?;
    if let Some(result) = update_one::run(service, context, (&db, &col), &mut spec).await? {
        return Ok(result);
    }
    let spec = Arc::new(spec);
    let operation = operation
        .get_or_insert_with(|| service.activity.register(context, &db, Subject::Modify(col.clone(), spec.clone())));
    let result = read_and_propose(service, context, (db, col), spec, operation).boxed().await;
    operation.end(result.as_ref().err());
    result.inspect(|result| operation.add_returned(result.matched))
}

async fn read_and_propose(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    spec: Arc<UpdateSpec>,
    operation: &Arc<Tracked>,
) -> Result<UpdateResult> {
    if let Some(entered) = operation.switch.unless_killed(pin!(transactions::enter(service, context))).await? {
        let tracked = operation.clone();
        let (now_ms, budget, limit) = (
            service.cluster.time_ms(),
            search_budget(service, context, operation),
            service.document_limit(context, spec.model)?,
        );
        let (index, task, key) = (entered.pin.index().unwrap_or(0), spec.clone(), context.key()?);
        let done = blocking(move || {
            let session = entered.session();
            let time = session.update_time(now_ms);
            let statement = Statement { session: &session, namespace: &(db, col), time, budget: &budget, limit };

            let (mut rows, mut document) = (None, None);
            let (matched, written) = session.once(key.as_ref(), || {
                let applied = tracked.run(&budget, || statement.run(&task))?;
                rows = Some(applied.rows);
                document = applied.document;
                Ok((applied.matched, applied.written))
            })?;
            Ok(UpdateResult { rows, document, ..UpdateResult::new(matched, &written, index) })
        });
        return done.await;
    }
    if spec.modification.condition.has_subqueries() {
        // The command below validates only the collection that it writes.
        return Err(Error::bad_request(
            "a subquery in UPDATE or DELETE requires a transaction, which validates its reads: begin one first",
        ));
    }

    let context = &mut context.clone();
    let mut retries = Retries::new(service, &db, &col);
    loop {
        match attempt(service, context, (&db, &col), &spec, operation, &mut retries).await {
            Err(error) if error.has_cause(Cause::RevisionMismatch) => operation.set_queued(),
            done => return done,
        }

        let queued = Instant::now();
        let turn = operation.switch.unless_killed(pin!(retries.wait_for_turn(&context.call))).await;
        operation.add_delay(Delay { conflicts: 1, waited: queued.elapsed() });
        turn?;
    }
}

/// Reads the documents and writes the new ones; a conflict with the detail `rev` where others were quicker.
async fn attempt(
    service: &Service,
    context: &mut Context,
    (db, col): (&DatabaseName, &CollectionName),
    spec: &Arc<UpdateSpec>,
    operation: &Arc<Tracked>,
    retries: &mut Retries<'_>,
) -> Result<UpdateResult> {
    operation.set_queued();
    // The barrier of the first attempt makes every later read of this request linearizable.
    let is_current = retries.has_lease();
    let admission = async {
        if !is_current {
            service.wait_until_readable(context).await?;
        }
        service.scan_permit(context.call.left()).await
    };
    let turn = operation.switch.unless_killed(pin!(admission)).await?;
    let tracked = operation.clone();
    let (state, now_ms, budget) =
        (service.cluster.state()?, service.cluster.time_ms(), search_budget(service, context, operation));
    let (place, task, limit) = ((db.clone(), col.clone()), spec.clone(), service.document_limit(context, spec.model)?);
    let gathered = blocking(move || {
        let _turn = turn;
        let pin = state.pin();
        if let Some(actual) = state.value_model_at(&place.0, &pin).filter(|actual| *actual != task.model) {
            return Err(actual.mismatch(place.0.as_str()));
        }
        let seen = state.collection_at(&place.0, place.1.as_str(), &pin);
        let rev_of = |id: &str| {
            let found = seen.document_with_rev(id).map_err(|e| Error::internal(e.to_string()))?;
            Ok(found.map_or(0, |(rev, _)| rev))
        };
        let database = Database::at(state.clone(), place.0.clone(), pin.clone(), task.model);
        let task = task.collated(database.source(place.1.as_str()).collation());
        let mut gathered = tracked.run(&budget, || {
            task.gather(
                database,
                &rev_of,
                &place,
                UpdateTime::at(now_ms, pin.rev(), state.feature_level()),
                budget.clone(),
                limit,
            )
        })?;
        if state.feature_level() >= feature::TRANSACTIONS {
            gathered.add_checks();
        }
        let search = task.search(&state, &place, &gathered, pin.rev())?;
        tracked.switch.check()?;
        Ok((gathered, search))
    });
    let key = context.key()?;
    let started = Instant::now();
    let gathered = gathered.await;
    if retries.may_take_long() {
        context.discount_search(service, started.elapsed());
    }

    let (Gathered { matched, mut writes, positions, rows, document, has_more, .. }, search) = match gathered {
        Ok(gathered) => gathered,
        // A repeat of what was done gets its answer, whatever the documents are like since.
        Err(error) => return earlier_result(service, context).await?.ok_or(error),
    };
    // With a key it is the log that says whether this was done before, and found something then.
    if writes.is_empty() && key.is_none() {
        let index = service.cluster.state()?.applied().index.unwrap_or(0);
        return Ok(UpdateResult { rows: Some(rows), document, ..UpdateResult::new(matched, &[], index) });
    }
    operation.set_committing();
    if spec.may_slice && (has_more || spec.after.is_some()) && search.is_none() && !retries.has_lease() {
        // The statement is not atomic, so the unchanged documents need no checks.
        writes.truncate(positions.len());
        rules::prepare_new(service, &context.call, &writes).await?;
        let pending = Some(Box::new(PendingPart { matched, writes, positions }));
        return Ok(UpdateResult { pending, document, ..UpdateResult::new(0, &[], 0) });
    }

    // Under a lease the `amend` succeeds, whereas a declined `modify` would use the lease up.
    if !retries.has_lease()
        && let (1, [write]) = (matched, &writes[..])
        && let Some(result) = update_one::run_found(service, context, spec, write, search.as_ref()).await?
    {
        return Ok(result);
    }
    rules::prepare_new(service, &context.call, &writes).await?;
    let is_stored = key.is_some() && service.cluster.state()?.feature_level() >= feature::MODIFY;
    let op = Op::Amend { matched, writes, search, returned: document.clone().filter(|_| is_stored) };
    let command = Command { request: key, op };

    let done = retries.propose(&context.call, &command).await?;
    operation.add_delay(Delay { conflicts: 0, waited: done.waited });
    if done.outcome.result.is_err() && spec.has_stable_targets(matched) {
        retries.expect_same_targets(&command);
    }

    let is_retry = done.outcome.replayed;
    let result = UpdateResult::of_outcome(done.outcome, done.index)?;
    Ok(if is_retry { result } else { UpdateResult { rows: Some(rows), document, ..result } })
}

fn search_budget(service: &Service, context: &Context, operation: &Tracked) -> Budget {
    let deadline = context.search_deadline(service);
    let switch = operation.switch.clone();
    Budget::new(&service.query_memory, move || match Instant::now() > deadline {
        true => Err(Error::timeout(
            "the search for matching documents timed out; nothing was written: create an index for the condition, or allow more time with timeout=",
        )),
        false => switch.check(),
    })
}

#[derive(Default)]
pub(super) struct Gathered {
    pub matched: u64,
    pub writes: Vec<Write>,
    /// The positions of the changed documents, if the writes may be committed in slices.
    positions: Vec<WritePosition>,
    /// The stored size of the documents in `writes`.
    stored_bytes: u64,
    /// A check for each document that matches and stays the same, with its size.
    pub unchanged: Vec<(Write, u64)>,
    /// The rows of `RETURNING`.
    pub rows: Vec<Bytes>,
    /// See [`UpdateResult::document`].
    pub document: Option<Bytes>,
    /// Whether further documents match, and are left to the next command.
    has_more: bool,
}

impl Gathered {
    fn split_after(self, last: &Cursor, sort: &Sort) -> Self {
        let token = last.token(&Filter::all(sort.model()), sort);
        Gathered { document: Some(format!("\"{token}\"").into()), has_more: true, ..self }
    }

    /// Makes the writes conditional on the unchanged documents too, as far as one command may read them: they are counted
    /// in the response. Without writes there is nothing to add, because the update takes effect at the revision it read.
    fn add_checks(&mut self) {
        if self.writes.is_empty() {
            return;
        }
        for (check, bytes) in self.unchanged.drain(..) {
            if self.stored_bytes + bytes <= state::MAX_TOUCHED_BYTES {
                self.stored_bytes += bytes;
                self.writes.push(check);
            }
        }
    }
}

impl UpdateSpec {
    /// Finds the documents, and makes the writes of them. Blocks.
    pub(super) fn gather(
        &self,
        database: Database,
        rev_of: &dyn Fn(&str) -> Result<u64>,
        (db, col): &(DatabaseName, CollectionName),
        time: UpdateTime,
        budget: Budget,
        document_limit: DocumentLimit,
    ) -> Result<Gathered> {
        let max_bytes = document_limit.max_bytes;
        let parse = |new: &Bytes, old: Option<&[u8]>| {
            document_limit.check(new, old).and_then(|()| Document::parse_unlimited(new, self.model))
        };
        let source = database.source(col.as_str());
        let is_densely_indexed = source
            .indexes()
            .iter()
            .any(|index| index.definition.keys.is_empty() && index.definition.vector().is_none());
        let part = self.part.map(|part| if is_densely_indexed { part.within(DENSELY_INDEXED_BYTES) } else { part });
        source.options().map_or(Ok(()), |options| options.check_stored(col.as_str()))?;
        let executor = Arc::new(database).executor(budget.clone());
        let (mut gathered, mut bytes) = (Gathered::default(), 0);
        // The cap lets the reservation delay a statement, but not fail it. `RETURNING` reserves memory itself.
        let max_reserved = if self.returning.is_some() { 0 } else { budget.max_required_bytes() / 4 };
        let mut memory = budget.reservation(Consumer::Named("the update"));
        let editor = self.editor()?;
        let condition = &*self.modification.prepared_condition(col, &executor)?;
        let sort = &self.modification.sort;
        let cursor_of = |found: &Found| Cursor::in_source(&*source, found, sort);
        let scan =
            Scan { after: self.after.clone(), reads: self.reads(condition), ..self.modification.scan(col, condition) };
        // The previous match, if the update may be split after it.
        let mut last: Option<Found> = None;
        for found in executor.scan(&scan)? {
            let found = found?;
            if !condition.holds(&found.body)? {
                continue;
            }
            let part_bytes = bytes.max(gathered.stored_bytes as usize);
            let is_full = part.is_some_and(|part| part.is_full(gathered.matched as usize, part_bytes));
            if let Some(last) = last.as_ref().filter(|_| is_full) {
                return Ok(gathered.split_after(&cursor_of(last)?, sort));
            }
            check_count(gathered.matched as usize + 1)?;
            let id = DocumentId::parse(&found.id)?;
            let rev = rev_of(&found.id)?;
            let time = time.after(gathered.matched + 1);
            let changed = editor.as_ref().map(|editor| editor.apply_matched(&found.body, condition.filter(), time));
            let changed = changed.transpose()?.map(Bytes::from);
            if let Some(returning) = &self.returning {
                gathered.rows.push(returning.row(changed.as_ref().unwrap_or(&found.body), &budget)?);
            }
            gathered.document = match self.image {
                Some(Image::After) => changed.clone(),
                image => image.map(|_| found.body.clone()),
            };
            let is_replacement = matches!(self.modification.change, Some(Change::Replacement(_)));
            let action = match changed {
                None => Action::Delete { id },
                Some(body) if body == found.body => Action::Check { id },
                Some(body) => {
                    Action::updating(parse(&body, Some(&found.body))?.with_id(id)?, is_replacement, self.model)
                }
            };
            let write = Write { db: db.clone(), col: col.clone(), action, condition: Some(state::Condition::Rev(rev)) };
            if matches!(write.action, Action::Check { .. }) {
                gathered.unchanged.push((write, found.body.len() as u64));
            } else {
                bytes += write.action.document().map_or(64, Bytes::len);
                if bytes > max_bytes && !gathered.writes.is_empty() {
                    if let Some(last) = &last {
                        return Ok(gathered.split_after(&cursor_of(last)?, sort));
                    }
                    let message = format!(
                        "the changed documents exceed {max_bytes} bytes, the limit of one atomic write: split the statement, for example by ranges of _id"
                    );
                    return Err(Error::too_large(message));
                }
                memory.grow(bytes.min(max_reserved) - memory.bytes())?;
                gathered.stored_bytes += found.body.len() as u64;
                gathered.writes.push(write);
                if self.may_slice {
                    gathered
                        .positions
                        .push(WritePosition { cursor: cursor_of(&found)?, matched: gathered.matched + 1 });
                }
            }
            gathered.matched += 1;
            if !self.modification.is_many {
                break;
            }
            last = part.is_some().then_some(found);
        }
        if gathered.matched == 0
            && self.modification.is_upsert
            && let Some(editor) = &editor
        {
            let body = editor.upserted(condition.filter(), time.after(1))?;
            let document = parse(&body.into(), None)?.with_own_id(fresh_id)?;
            if source.document(document.id.as_str())?.is_some() {
                return Err(state::upsert_conflict(&document, self.model));
            }
            gathered.document = (self.image == Some(Image::After)).then(|| document.json.clone());
            let condition = Some(state::Condition::Absent);
            gathered.writes.push(Write { db: db.clone(), col: col.clone(), action: Action::Save(document), condition });
        }
        if let Some(document) = gathered
            .document
            .clone()
            .filter(|_| document_limit.max_bson_bytes.is_some() || self.fields.has_positional())
        {
            document_limit.check_returned(&self.fields.apply(document, condition.filter())?)?;
        }
        Ok(gathered)
    }

    /// What was searched for, where further documents like that would be changed too. What others have written since `rev`, while
    /// the documents were read, is looked at here: so little is left for when they are written, and all else waits.
    fn search(
        &self,
        state: &State,
        (db, col): &(DatabaseName, CollectionName),
        gathered: &Gathered,
        rev: u64,
    ) -> Result<Option<Search>> {
        let is_split = self.after.is_some() || gathered.has_more;
        let is_for_all = (self.modification.is_many && !is_split) || gathered.matched == 0;
        // With a sort, a document that was written meanwhile may come before the one that was found.
        if (!is_for_all
            && self.modification.sort.parts.is_empty()
            && (is_split || !self.modification.condition.filter().has_near()))
            || gathered.writes.is_empty()
            || state.feature_level() < feature::SEARCHES
        {
            return Ok(None);
        }
        let filter = self.modification.condition.filter();
        // `$text` and `$near` need their index.
        let without_search = filter.has_search().then(|| filter.replicable(state.feature_level()));
        let may_match = |body: &Bytes| without_search.as_ref().unwrap_or(filter).matches(body).unwrap_or(true);
        let known: HashSet<&str> = gathered.writes.iter().map(|write| write.action.id().as_str()).collect();
        let (mut position, upto) = (Position::after(rev), state.applied().rev);
        while position < Position::after(upto) {
            let is_here = |other_db: &str, other_col: &str| other_db == db.as_str() && other_col == col.as_str();
            let step = state.changes(position, upto, is_here, STEP).map_err(|e| Error::internal(e.to_string()))?;
            let Changes::Run { changes, through } = step else { return Err(overtaken(rev)) };
            for changed in changes {
                let is_missing = match (&changed.change, &changed.doc) {
                    (state::Change::Saved { id }, Some(body)) => !known.contains(id.as_str()) && may_match(body),
                    (state::Change::Renamed { .. }, _) => true,
                    _ => false,
                };
                if is_missing {
                    return Err(overtaken(changed.position.rev));
                }
            }
            position = through;
        }
        Ok(Some(Search::at_level(upto, filter, state.feature_level())))
    }
}

/// The result of an earlier attempt of the same request, if one was applied.
async fn earlier_result(service: &Service, context: &Context) -> Result<Option<UpdateResult>> {
    let outcome = service.earlier_outcome(context).await?;
    let state = service.cluster.state()?;
    outcome
        .map(|outcome| (state.index_of(outcome.rev), outcome))
        .map(|(index, outcome)| UpdateResult::of_outcome(outcome, index))
        .transpose()
}
