//! The path of a query: frame, snapshot, quota and deadline around a function that reads one revision.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use jettra_client::wire::ErrorCode;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::rows::{QueryResult, ReadPosition};
use super::sources;
use crate::document::ValueModel;
use crate::document::value::compose::ArrayWriter;
use crate::document::vector::Scoring;
use crate::error::{Error, Result};
use crate::limits;
use crate::query::exec::Executor;
use crate::query::logical::{Plan, Scan};
use crate::query::source::Items;
use crate::query::views::Reporter;
use crate::query::{self, Budget, Database};
use crate::service::access::Grant;
use crate::service::activity::subject::Subject;
use crate::service::activity::tracker::Tracked;
use crate::service::budgets::quotas::QuotaPermit;
use crate::service::budgets::work::READ_COPIES;
use crate::service::catalog::system_views;
use crate::service::context::{Context, Namespace};
use crate::service::frame::{Barrier, Documents, Extent, Need, Reading};
use crate::service::query::snapshots::{NEWEST, Snapshots};
use crate::service::shared::{Service, internal};
use crate::service::stream::{MAX_BUFFERED_BYTES, Output, Sink, StreamError};
use crate::state::{Pin, State};
use crate::transaction::Session;

/// Results are buffered up to this size before the response starts, so that most failures become error responses.
pub const BUFFERED_BYTES: usize = 1 << 20;

/// The part of a result that precedes its bytes: the log index and the cursor of the next page, or an error.
pub type Head = Result<(Option<u64>, Option<String>)>;

/// Writes a result on a query thread.
pub type Producer = Box<dyn FnOnce(&mut Sink<Head>, &View) -> Result<(), QueryError> + Send>;

/// The data that a query reads.
pub struct Scope {
    /// The database, and the collection that a snapshot or an overlay refers to.
    pub namespace: Namespace,
    /// The revision to read; the newest by default.
    pub at: Option<u64>,
    /// Whether the query reads a whole collection, and so gets a longer default timeout.
    pub is_full_scan: bool,
    /// Whether the result reveals nothing of the documents, so that the user need not be allowed to read them.
    pub is_inspection: bool,
    /// Whether the query reads the documents of only the collection or view of `namespace`. An inspection is subject to
    /// the quarantine only with this.
    pub is_one_collection: bool,
    /// The value model in which the query was parsed, if that matters.
    pub model: Option<ValueModel>,
    /// The revision and the budget of a suspended query that continues.
    pub resumed: Option<(Pin, Budget)>,
    /// All collections and views that the query names, if it uses only their documents. It then skips unapplied writes to
    /// others, so its pin may be older than the position of its result.
    pub sources: Option<Vec<String>>,
}

impl Scope {
    pub fn new(namespace: Namespace) -> Self {
        Scope {
            namespace,
            at: None,
            is_full_scan: false,
            is_inspection: false,
            is_one_collection: false,
            model: None,
            resumed: None,
            sources: None,
        }
    }

    /// The scope of a query that was parsed in `model`.
    pub fn parsed_in(model: ValueModel, namespace: Namespace) -> Self {
        Scope { model: Some(model), ..Scope::new(namespace) }
    }
}

/// One revision of a database, open for a query.
pub struct View {
    pub database: Arc<Database>,
    /// Stops the query at its deadline, or when its client is gone or no longer authorized.
    pub executor: Executor,
    pub pin: Pin,
    pub operation: Arc<Tracked>,
}

impl View {
    /// The head of a result that has no next page.
    pub fn head(&self) -> Head {
        Ok((self.pin.index(), None))
    }

    /// Counts the documents of a scan.
    pub fn count(&self, scan: &Scan) -> Result<u64> {
        if self.database.is_view(&scan.collection) {
            return self.executor.scan(scan)?.try_fold(0, |count, found| found.map(|_| count + 1));
        }
        query::count(&self.database.source(&scan.collection), scan, &self.executor.budget)
    }

    /// Runs a plan, and returns its access paths and statistics as JSON.
    pub fn explain(&self, plan: Plan) -> Result<Vec<u8>> {
        query::explain_plan(&self.database, &self.executor.budget, self.pin.rev(), plan)
    }

    /// Runs a plan and writes its rows.
    pub fn write_plan(&self, sink: &mut Sink<Head>, plan: Plan) -> Result<(), QueryError> {
        self.write_rows(sink, query::exec::run(plan, &self.executor)?, None)
    }

    /// Collects the rows of an inline run as a JSON array. A result that must be streamed abandons the run.
    pub fn collect_rows(&self, rows: Items<Bytes>) -> Result<Bytes> {
        let mut collected = Vec::with_capacity(rows.size_hint().0);
        let mut bytes = b"[]".len();
        for row in rows {
            let row = row?;
            bytes += row.len() + 1;
            if bytes > MAX_BUFFERED_BYTES {
                self.executor.budget.require_thread()?;
            }
            collected.push(row);
        }
        self.operation.add_returned(collected.len() as u64);

        let mut json = Vec::with_capacity(bytes);
        let mut array = ArrayWriter::new(&mut json);
        for row in &collected {
            array.push(&row[..]);
        }
        array.end();
        Ok(json.into())
    }

    /// Writes rows as a JSON array. `next` is the token of the next page.
    pub fn write_rows(
        &self,
        sink: &mut Sink<Head>,
        rows: Items<Bytes>,
        mut next: Option<String>,
    ) -> Result<(), QueryError> {
        let mut buffer = BytesMut::new();
        buffer.put_u8(b'[');
        let (known_rows, _) = rows.size_hint();
        for (n, row) in rows.enumerate() {
            let row = row?;
            if n > 0 {
                buffer.put_u8(b',');
            } else {
                // Rows of one result are usually alike, and growing the buffer would copy it.
                buffer.reserve(known_rows.saturating_mul(row.len() + row.len() / 8 + 1).min(MAX_BUFFERED_BYTES));
            }
            buffer.put_slice(&row);
            self.operation.add_returned(1);
            if sink.has_started() || buffer.len() > BUFFERED_BYTES {
                sink.start(Ok((self.pin.index(), next.take())));
                sink.write(|out| out.put(buffer.split()))?;
            }
        }
        buffer.put_u8(b']');
        Ok(sink.complete(Ok((self.pin.index(), next)), buffer)?)
    }
}

/// The reason that a query produced no result, or only a part of it.
pub enum QueryError {
    /// Returned to the client if the response has not started; otherwise the response is aborted.
    Failed(Error),
    Stream(StreamError),
}

impl From<Error> for QueryError {
    fn from(error: Error) -> Self {
        QueryError::Failed(error)
    }
}

impl From<StreamError> for QueryError {
    fn from(error: StreamError) -> Self {
        QueryError::Stream(error)
    }
}

/// Runs `produce` on one revision of a database, on a thread that may block, and returns the output that it writes.
pub async fn stream(
    service: &Service,
    context: &Context,
    scope: Scope,
    subject: Subject,
    produce: impl FnOnce(&mut Sink<Head>, &View) -> Result<(), QueryError> + Send + 'static,
) -> Result<QueryResult<Output>> {
    admit(service, context, scope, subject).await?.stream(produce).await
}

/// Like [`stream`], for a small result that is returned as a value.
pub async fn compute<T: Send + 'static>(
    service: &Service,
    context: &Context,
    scope: Scope,
    subject: Subject,
    compute: impl FnOnce(&View, &Executor) -> Result<T> + Send + 'static,
) -> Result<QueryResult<T>> {
    admit(service, context, scope, subject).await?.compute(move |view| compute(view, &view.executor)).await
}

/// Checks the access, and waits for the revision and for the user's quota.
pub async fn admit<'a>(
    service: &'a Service,
    context: &Context,
    scope: Scope,
    subject: Subject,
) -> Result<Admitted<'a>> {
    let (db, col) = &scope.namespace;
    let need = if scope.is_inspection { Need::Inspect(db, Some(col)) } else { Need::Read(db, Some(col)) };
    let reading = service.read(context, need).await?;

    let operation = service.activity.register(context, &scope.namespace.0, subject);
    let admission = pin!(Admitted::wait(service, context, reading, scope, operation.clone()));
    operation.switch.unless_killed(admission).await.inspect_err(|error| operation.end(Some(error)))
}

/// A query that may start.
pub struct Admitted<'a> {
    service: &'a Service,
    opener: Box<Opener>,
    /// The budget of a suspended query that continues.
    resumed: Option<Budget>,
    deadline: Instant,
    /// An index that the result reflects even if its snapshot is older.
    reflected: u64,
}

impl<'a> Admitted<'a> {
    async fn wait(
        service: &'a Service,
        context: &Context,
        reading: Reading<'_>,
        scope: Scope,
        operation: Arc<Tracked>,
    ) -> Result<Self> {
        let Scope { namespace, at, is_full_scan, model, resumed, sources, is_inspection, is_one_collection } = scope;
        let db = &namespace.0;
        let extent = match &sources {
            // A cursor cannot move to another node, and was checked when it was opened.
            _ if resumed.is_some() || (is_inspection && !is_one_collection) => Extent::Exempt,
            Some(names) => Extent::Collections(db, names),
            None if is_one_collection || db.is_system() => Extent::Collection(db, namespace.1.as_str()),
            None => Extent::Unknown,
        };
        let reach = |pin: &Pin| sources::resolve(pin, db, sources.clone()?);
        let has_footprint = at.is_none() && sources.is_some();
        let barrier = if resumed.is_some() {
            Barrier::Passed
        } else if has_footprint {
            Barrier::Footprint(&reach)
        } else {
            Barrier::Requested
        };
        let (mut documents, session) = reading.visible_documents(extent, barrier).await?;
        let reflected = if has_footprint { documents.index } else { 0 };

        if let Some(rev) = at.filter(|_| session.is_none() && resumed.is_none()) {
            reading.wait_for_revision(rev).await?;
            documents = reading.documents(extent, Barrier::Passed).await?;
        }

        let deadline = context.deadline.of_query(&context.call, is_full_scan);
        let quota = service.quotas.queries.acquire(&context.principal, 1, admission_time(deadline)).await?;

        // In a transaction, its own revision and the newest one both mean the transaction's view.
        let at = at.filter(|rev| session.as_ref().is_none_or(|session| session.pin.rev() != *rev && *rev != NEWEST));
        let (held, resumed) = resumed.unzip();
        let opener = Box::new(Opener {
            documents,
            overlay: service.cluster.status.renderer.overlay(&namespace.0, &namespace.1)?,
            reporter: super::statistics::reporter(service, context, &namespace.0),
            namespace,
            at: at.map(|rev| (rev, service.snapshots.clone(), context.principal.name.to_string())),
            held,
            session,
            model,
            grant: Grant::of(&context.principal),
            scoring: if service.config.mongo_vector_scores { Scoring::MongoDb } else { Scoring::Native },
            operation,
            quota,
        });
        Ok(Admitted { service, opener, resumed, deadline, reflected })
    }

    /// Runs a query with short steps on this thread, as [`Service::try_inline`] describes.
    pub fn try_inline<T>(&self, query: impl FnOnce(&View) -> Result<T>) -> Option<Result<QueryResult<T>>> {
        debug_assert!(self.resumed.is_none(), "a cursor cannot start again");
        let Opener { documents, operation, at, session, .. } = &*self.opener;
        if at.is_some() || session.as_ref().is_some_and(|session| !session.is_small()) {
            return None;
        }

        let positioned = |view: &View| -> Result<QueryResult<T>> {
            let position = position(documents, view.pin.index(), self.reflected);
            Ok(QueryResult { value: query(view)?, position, next: None })
        };
        let result = self
            .service
            .try_inline(operation, documents, self.deadline, |budget| self.opener.run(budget, positioned))?;
        operation.end(result.as_ref().err());
        Some(result)
    }

    /// Runs `compute` on a thread that may block.
    pub async fn compute<T: Send + 'static>(
        self,
        compute: impl FnOnce(&View) -> Result<T> + Send + 'static,
    ) -> Result<QueryResult<T>> {
        let (sender, mut receiver) = oneshot::channel();
        let result = self.stream(move |sink, view| {
            sender.send(compute(view)?).ok();
            Ok(sink.complete(view.head(), BytesMut::new())?)
        });
        result.await?.try_map(|_| receiver.try_recv().map_err(internal))
    }

    /// Runs `produce` on a thread that may block, and returns the output that it writes.
    pub async fn stream(
        self,
        produce: impl FnOnce(&mut Sink<Head>, &View) -> Result<(), QueryError> + Send + 'static,
    ) -> Result<QueryResult<Output>> {
        let operation = self.opener.operation.clone();
        let mut query = Box::pin(self.run_in_pool(Box::new(produce)));
        operation.switch.unless_killed(query.as_mut()).await.inspect_err(|error| operation.end(Some(error)))
    }

    async fn run_in_pool(self, produce: Producer) -> Result<QueryResult<Output>> {
        let Admitted { service, mut opener, resumed, deadline, reflected } = self;
        let new_snapshot = matches!(opener.at, Some((NEWEST, ..))).then(|| opener.namespace.clone());
        let pool = service.query_memory.clone();
        let has_space = disk_check(service);

        let (db, col) = &opener.namespace;
        let bytes = service.document_memory(db, col, READ_COPIES);
        let documents = service.reserve_work(bytes, admission_time(deadline)).await?;

        let job = move |sink: &mut Sink<Head>| {
            let is_wanted = sink.cancellation_check(deadline);
            let is_authorized = opener.grant.clone().periodic_check(State::clone(&opener.documents));
            let switch = opener.operation.switch.clone();
            let check = move || {
                switch.check()?;
                is_wanted()?;
                is_authorized()?;
                has_space()
            };
            let budget = match resumed {
                Some(budget) => {
                    budget.resume(check);
                    budget
                }
                None => Budget::new(&pool, check),
            };

            sink.attach(budget.clone(), opener.quota.take(), documents);

            let result = opener.run(budget.clone(), |view| produce(sink, view));
            opener.documents.note_document_bytes(
                &opener.namespace.0,
                &opener.namespace.1,
                budget.largest_document_bytes(),
            );
            conclude(sink, &opener.operation, result)
        };
        let (head, output) = service.stream(admission_time(deadline), job).await?;
        let (index, next) = head?;

        let position = position(&service.cluster.state()?, index, reflected);
        if let Some((db, col)) = new_snapshot.filter(|_| next.is_none())
            && let Some(ReadPosition { rev: Some(rev), .. }) = position
        {
            service.snapshots.release((&db, &col), rev);
        }
        Ok(QueryResult { value: output, position, next })
    }
}

/// The position of a result whose snapshot has the log index `pinned`.
fn position(state: &State, pinned: Option<u64>, reflected: u64) -> Option<ReadPosition> {
    let index = pinned?.max(reflected);
    Some(ReadPosition { index, rev: Some(state.rev_of(index)) })
}

fn admission_time(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now()).min(limits::SCAN)
}

/// A check that ends a long query while the disk is full, because its snapshot keeps dropped data from being freed.
fn disk_check(service: &Service) -> impl Fn() -> Result<()> + use<> {
    let cluster = service.cluster.clone();
    let started = Instant::now();
    move || {
        if cluster.disk.is_full() && started.elapsed() > limits::SCAN {
            let message = "the query was ended because this node's disk is full: free space, or use another node";
            return Err(Error::new(ErrorCode::StorageFull, message));
        }
        Ok(())
    }
}

/// Records how a query ended, and passes its error to the client if the response has not started.
fn conclude(sink: &mut Sink<Head>, operation: &Tracked, result: Result<(), QueryError>) -> Result<(), StreamError> {
    match &result {
        Ok(()) => operation.end(None),
        Err(QueryError::Failed(error)) if !sink.is_disconnected() => operation.end(Some(error)),
        Err(QueryError::Stream(StreamError::Failed(why))) => operation.end(Some(&internal(why))),
        Err(_) => {}
    }
    match result {
        Err(QueryError::Failed(error)) if !sink.has_started() => {
            sink.start(Err(error));
            Ok(())
        }
        Err(QueryError::Failed(error)) => Err(error.into()),
        Err(QueryError::Stream(error)) => Err(error),
        Ok(()) => Ok(()),
    }
}

/// Opens the [`View`] of a query on the thread that runs it.
struct Opener {
    documents: Documents,
    namespace: Namespace,
    /// Replaces stored documents of the namespace's collection, by id.
    overlay: HashMap<String, Bytes>,
    /// The revision that the client has named, the snapshots that may have it, and the user.
    at: Option<(u64, Snapshots, String)>,
    /// The revision of a suspended query.
    held: Option<Pin>,
    session: Option<Session>,
    /// The value model in which the query was parsed.
    model: Option<ValueModel>,
    grant: Grant,
    reporter: Option<Arc<Reporter>>,
    scoring: Scoring,
    operation: Arc<Tracked>,
    quota: QuotaPermit,
}

impl Opener {
    fn run<T, E: From<Error>>(&self, budget: Budget, query: impl FnOnce(&View) -> Result<T, E>) -> Result<T, E> {
        let view = self.open(budget)?;
        let _core = self.documents.occupy_core();
        self.operation.run(&view.executor.budget, || query(&view))
    }

    /// Opens the newest revision, that of a snapshot or a cursor, or the view of a transaction.
    fn open(&self, budget: Budget) -> Result<View> {
        let (db, col) = &self.namespace;
        let pin = match (&self.session, &self.at) {
            (_, Some((rev, snapshots, user))) => snapshots.at(&self.documents, (db, col), *rev, user)?,
            (Some(session), None) => session.pin.clone(),
            (None, None) => self.held.clone().unwrap_or_else(|| self.documents.pin()),
        };

        let model = self.documents.value_model_at(db, &pin).or(self.model);
        let model = model.or_else(|| self.documents.value_model(db)).unwrap_or(ValueModel::Json);
        if self.model.is_some_and(|expected| expected != model) {
            return Err(model.mismatch(db.as_str()));
        }
        // Another database may have been renamed to this name since the access check.
        self.grant.check(&self.documents)?;

        let database = self.database(&pin, model)?.with_reporter(self.reporter.clone());
        let database = Arc::new(database.with_scoring(self.scoring));
        Ok(View { executor: database.executor(budget), database, pin, operation: self.operation.clone() })
    }

    fn database(&self, pin: &Pin, model: ValueModel) -> Result<Database> {
        let (db, col) = &self.namespace;
        // Another revision contains none of the transaction's writes and never changes, so it is not part of the read set.
        if let Some(session) = self.session.as_ref().filter(|_| self.at.is_none() && self.overlay.is_empty()) {
            return Ok(session.database(db.clone(), model));
        }

        let database = self.documents.database(db.clone(), pin.clone(), model);
        let database = system_views::add_to(database, db.clone(), pin.clone());
        if self.overlay.is_empty() {
            return Ok(database);
        }
        Ok(database.with(col.as_str(), Arc::new(self.documents.overlaid((db, col), &self.overlay, pin, model)?)))
    }
}
