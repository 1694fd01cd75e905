//! The staging area of a restore: filled under a temporary name, verified, then renamed; dropped on any failure.

use std::collections::{BTreeMap, HashSet};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jettra_client::wire::{ErrorCode, Retention};
use tokio::runtime::Handle;

use super::cleanup;
use super::expected::Expected;
use super::options::{RestoreOptions, Restored};
use super::ordered::OrderedDocuments;
use crate::cluster::redaction::visible_index;
use crate::cluster::{AssumedModels, Call, Consistency};
use crate::document::options::CollectionOptions;
use crate::document::sort::NaturalOrder;
use crate::document::validation::rule::{Needed, Rules};
use crate::document::{CollectionName, DatabaseName, IdentifiedDocument, IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::service::bulk::bulk_load::{Loader, Mode, Report};
use crate::service::catalog::rules::create_needed_indexes;
use crate::service::frame::{Extent, Writing};
use crate::service::job::{JobWriter, step_call};
use crate::service::restore::progress::Running;
use crate::service::shared::Service;
use crate::state::{
    Action, CollectionAction, Condition, HistoryOp, IndexState, InsertPosition, Op, Outcome, RULES, RequestKey,
    Staging, StagingContents, Write,
};
use crate::storage::Order;

/// The interval at which an index build is polled.
const POLL: Duration = Duration::from_millis(20);
/// Documents between two checks that the staging area was not dropped.
const CHECK_EVERY: u64 = 1_024;

/// A document of `_rules` that was not restored.
pub(super) struct SkippedRules {
    /// The number that it was saved with.
    pub number: u64,
    pub id: String,
    pub why: String,
}

/// The result of a restore.
#[derive(Default)]
pub(super) struct Finished {
    /// The revision of the last command.
    pub rev: u64,
    pub report: Report,
    pub skipped_rules: Vec<SkippedRules>,
    /// The TTL indexes that were left out on request, as `collection.index`.
    pub ttl_left_out: Vec<String>,
}

impl From<Finished> for Restored {
    fn from(finished: Finished) -> Self {
        let mut restored = Restored {
            rev: finished.rev,
            documents: finished.report.count,
            ttl_left_out: finished.ttl_left_out,
            ..Restored::default()
        };
        for rules in finished.skipped_rules {
            restored.skip(&format!("{RULES}/{}", rules.id), &rules.why);
        }
        restored
    }
}

/// A restore in progress. All methods block.
pub(super) struct Target {
    service: Arc<Service>,
    writing: Writing,
    call: Call,
    staging: Staging,
    _running: Arc<Running>,
    expected: Expected,
    /// Indexes that were still being built: they are created after the documents, some of which they may reject.
    pub unbuilt: Vec<(CollectionName, Box<IndexDefinition>)>,
    /// The staging collection that is being loaded.
    loader: Option<(CollectionName, Loader)>,
    /// The capped collections, each with the change that sets its limits. These are set last,
    /// because a collection may exceed them until its next insert.
    capped: BTreeMap<CollectionName, String>,
    /// The collections that are capped or keep insertion order.
    ordered: HashSet<CollectionName>,
    ordered_documents: Option<OrderedDocuments>,
    /// Rules are written last, so that they do not reject documents that predate them.
    rules: Vec<(u64, IdentifiedDocument)>,
    is_cancelled: Arc<AtomicBool>,
    /// Whether documents that cannot be written are skipped; otherwise the first one fails the restore.
    pub skips: bool,
    /// The ids saved so far, if `skips` is set: a JettraDBVM backup can contain an id twice.
    ids: HashSet<(CollectionName, String)>,
    saved: u64,
    keeps_ttl: bool,
    only_new: bool,
    finished: Finished,
    /// Identifies a retry of the last step.
    key: Option<RequestKey>,
    model: ValueModel,
}

impl Target {
    /// Creates the staging area for documents of the value model `model`.
    ///
    /// # Errors
    /// `conflict` for a collection whose new database has the other model; those of a cluster write.
    pub fn begin(
        service: Arc<Service>,
        writing: Writing,
        call: Call,
        options: &RestoreOptions,
        engine: Option<String>,
        model: ValueModel,
        is_cancelled: Arc<AtomicBool>,
    ) -> Result<Target> {
        options.db.check_creatable_in(model)?;

        // Documents may predate the validator of their collection.
        let call = Call { models: AssumedModels::with_default(model), bypasses_validation: true, ..call };
        let name = cleanup::new_staging_name(&service)?;
        let staging = match &options.collection {
            Some((_, to)) => {
                to.check_creatable_in(model)?;
                Staging::Collection { db: options.db.clone(), from: CollectionName::parse(&name)?, to: to.clone() }
            }
            None => Staging::Database { from: DatabaseName::parse(&name)?, to: options.db.clone() },
        };
        let db = staging.db().clone();
        let create = match staging.collection() {
            Some(name) => {
                prepare_database(&service, writing, &call, &db, model)?;
                Op::CreateCollection { db, name: name.clone() }
            }
            None => Op::CreateDatabase { name: db, engine, model },
        };
        let mut expected = Expected::new(run(&service, writing, &call, create, None)?.rev);
        match staging.collection() {
            Some(name) => expected.add_collection(name),
            None => expected.add_standard_collections(),
        }
        Ok(Target {
            _running: service.restores.register(&call.principal, &staging),
            service,
            writing,
            call,
            staging,
            expected,
            unbuilt: Vec::new(),
            loader: None,
            capped: BTreeMap::new(),
            ordered: HashSet::new(),
            ordered_documents: None,
            rules: Vec::new(),
            is_cancelled,
            skips: false,
            ids: HashSet::new(),
            saved: 0,
            keeps_ttl: options.keeps_ttl,
            only_new: options.only_new,
            finished: Finished::default(),
            key: options.key.clone(),
            model,
        })
    }

    /// Creates the indexes that rules of the backup need: after the backup's own indexes, before its documents.
    pub fn index_for(&mut self, rules: &Rules) -> Result<()> {
        if self.staging.collection().is_some() {
            return Ok(());
        }
        rules.needed_in_turn().iter().try_for_each(|needed| self.serve(needed).map(drop))
    }

    /// Creates the indexes that the live database's rules need on a single restored collection.
    pub fn index_for_rules_there(&mut self) -> Result<()> {
        let Staging::Collection { db, to, .. } = self.staging.clone() else { return Ok(()) };
        let state = self.writing.lookup(&self.service.cluster, Extent::Collection(&db, RULES))?;
        let stored = state.collection_at(&db, RULES, &state.pin());
        for found in stored.documents(Bound::Unbounded, Bound::Unbounded, Order::Ascending) {
            let found = found.map_err(|e| Error::internal(e.to_string()))?;
            // A document from before rules were enforced may not be a rule.
            let Ok(rules) = Rules::parse(&found.body) else { continue };
            rules.needed_by(to.as_str()).iter().try_for_each(|needed| self.serve(needed).map(drop))?;
        }
        Ok(())
    }

    /// Creates an index that a rule needs, unless an existing one serves. Returns its collection and name if it is new.
    fn serve(&mut self, needed: &Needed) -> Result<Option<(CollectionName, String)>> {
        let place = self.place(&CollectionName::parse(&needed.collection)?);
        let existing = self.expected.indexes(&place).iter();
        if existing.clone().any(|index| needed.is_served_by(index)) {
            return Ok(None);
        }
        let later = self.unbuilt.iter().filter(|(col, _)| self.place(col) == place).map(|(_, index)| &**index);
        let definition = needed.definition_beside(existing.chain(later))?;
        self.index(&place, &definition)?;
        Ok(Some((place, definition.name)))
    }

    /// The staging collection for a collection of the backup.
    fn place(&self, col: &CollectionName) -> CollectionName {
        self.staging.collection().unwrap_or(col).clone()
    }

    fn run(&self, op: Op) -> Result<()> {
        run(&self.service, self.writing, &self.call, op, None).map(drop)
    }

    /// Creates an index. If TTL is left out, a TTL index is skipped, or loses only its expiry if it is unique.
    pub fn index(&mut self, col: &CollectionName, definition: &IndexDefinition) -> Result<()> {
        let mut definition = definition.settled()?;
        if !self.keeps_ttl && definition.expire_after.take().is_some() {
            self.finished.ttl_left_out.push(format!("{col}.{}", definition.name));
            if !definition.unique {
                return Ok(());
            }
        }
        let (db, col) = (self.staging.db().clone(), self.place(col));
        self.run(Op::CreateIndex { db, col: col.clone(), definition: Box::new(definition.clone()) })?;
        self.expected.add_index(&col, definition);
        Ok(())
    }

    /// Creates a collection.
    pub fn collection(&mut self, name: &CollectionName) -> Result<()> {
        let name = self.place(name);
        self.expected.add_collection(&name);
        self.run(Op::CreateCollection { db: self.staging.db().clone(), name })
    }

    /// Creates a collection with options.
    #[allow(clippy::disallowed_methods, reason = "restores are not simulated")]
    pub fn collection_with(&mut self, col: &CollectionName, options: &CollectionOptions) -> Result<()> {
        // The backup may be ahead of a cluster that is being upgraded, and a validator or view keeps its semantics.
        if let Some(level) = options.required_level() {
            Handle::current().block_on(self.service.cluster.routing.writer.check_feature_level(&self.call, level))?;
        }

        let (db, name) = (self.staging.db().clone(), self.place(col));
        let mut json = options.json().to_owned();
        if let Some((unlimited, limits)) = options.without_limits()? {
            unlimited.json().clone_into(&mut json);
            self.capped.insert(col.clone(), limits);
        }
        if options.natural_order() != NaturalOrder::ById {
            self.ordered.insert(col.clone());
            self.ordered_documents.get_or_insert_with(|| OrderedDocuments::new(&self.service.query_memory));
        }
        self.expected.add_collection(&name);
        let action = CollectionAction::Create { options: json, validator_level: options.stored_level() };
        let create = Op::Collection { db: db.clone(), name: name.clone(), action };
        if self.staging.collection().is_none() {
            return self.run(create);
        }
        // The staging collection is still empty, and some options can be given only to a new one.
        self.run(Op::DeleteCollection { db, name })?;
        self.expected.created_at = run(&self.service, self.writing, &self.call, create, None)?.rev;
        Ok(())
    }

    /// Like [`Self::save`], but a collection that keeps insertion order is sorted by `inserted`.
    pub fn save_in_order(
        &mut self,
        col: &CollectionName,
        inserted: InsertPosition,
        document: IdentifiedDocument,
    ) -> Result<()> {
        match self.ordered_documents.as_mut().filter(|_| self.ordered.contains(col)) {
            Some(documents) => documents.add(col, inserted, &document),
            None => self.save(col, 0, document),
        }
    }

    /// Sets the default of a restored database for new collections.
    pub fn set_default_order(&self, insertion_order: Option<bool>) -> Result<()> {
        if insertion_order.is_none() || self.staging.collection().is_some() {
            return Ok(());
        }
        self.run(Op::AlterDatabase { name: self.staging.db().clone(), insertion_order })
    }

    /// Limits the history of a collection.
    pub fn set_retention(&self, col: &CollectionName, retention: Retention) -> Result<()> {
        if retention == Retention::default() {
            return Ok(());
        }
        let (db, col) = (self.staging.db().to_string(), self.place(col).to_string());
        self.run(Op::History(HistoryOp::SetRetention { db, col, retention }))
    }

    fn finish_ordered(&mut self) -> Result<()> {
        let Some(documents) = self.ordered_documents.take() else { return Ok(()) };
        documents.drain(|col, document| self.save(col, 0, document))?;
        self.finish_collection()?;
        self.capped.iter().try_for_each(|(col, limits)| {
            let action = CollectionAction::Alter { changes: limits.clone(), index: None };
            self.run(Op::Collection { db: self.staging.db().clone(), name: self.place(col), action })
        })
    }

    /// Writes a document. Documents arrive grouped by collection; `number` identifies one that is skipped.
    pub fn save(&mut self, col: &CollectionName, number: u64, document: IdentifiedDocument) -> Result<()> {
        self.check_wanted()?;
        self.saved += 1;
        if self.saved.is_multiple_of(CHECK_EVERY) {
            self.check_not_recreated()?;
        }
        let place = self.place(col);
        if self.skips && !self.ids.insert((place.clone(), document.id.to_string())) {
            self.expected.add_replaced(&place);
        }
        if place.as_str() == RULES || self.restores_only_rules() {
            self.rules.push((number, document));
            return Ok(());
        }
        if self.loader.as_ref().is_none_or(|(current, _)| *current != place) {
            self.finish_collection()?;
            self.loader = Some((place.clone(), self.new_loader(&place, self.skips)));
        }
        let Some((_, loader)) = &mut self.loader else { return Ok(()) };
        loader.add(number, document)
    }

    fn new_loader(&self, place: &CollectionName, skips: bool) -> Loader {
        let place = (self.staging.db().clone(), place.clone());
        Loader::new(self.service.clone(), self.writing, self.call.clone(), place, Mode::Upsert, skips, self.model)
            .with_digest()
    }

    fn check_wanted(&self) -> Result<()> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            return Err(Error::timeout("the client has disconnected"));
        }
        Ok(())
    }

    /// Fails early if the staging area was dropped or renamed, and a later batch has created another one.
    fn check_not_recreated(&self) -> Result<()> {
        let contents = self.service.cluster.state()?.staging_contents(&self.staging);
        if contents.is_some_and(|contents| contents.created_at != self.expected.created_at) {
            return Err(self.dropped());
        }
        Ok(())
    }

    fn dropped(&self) -> Error {
        self.staging.changed("it was dropped or renamed")
    }

    /// The contents of the staging area, including every write acknowledged so far.
    #[allow(clippy::disallowed_methods, reason = "restores are not simulated")]
    fn contents(&self) -> Result<StagingContents> {
        let call = step_call(&self.call);
        Handle::current().block_on(self.service.cluster.ready_to_read(&call, Consistency::Linearizable, None))?;
        let contents = self.service.cluster.state()?.staging_contents(&self.staging);
        contents.filter(|contents| contents.created_at == self.expected.created_at).ok_or_else(|| self.dropped())
    }

    fn finish_collection(&mut self) -> Result<()> {
        if let Some((place, loader)) = self.loader.take() {
            let report = loader.finish()?;
            self.expected.add_documents(&place, report.written.unwrap_or_default());
            self.finished.report.add(report);
        }
        Ok(())
    }

    /// Verifies the staging area and gives it its final name; a database replaces the one that has the name.
    ///
    /// # Errors
    /// `conflict` if another client changed the staging area; those of a cluster write.
    pub fn finish(mut self) -> Result<Finished> {
        let outcome = self.complete();
        let finished = std::mem::take(&mut self.finished);
        // If this is a retry, the first attempt's result is in place and may have been written to since.
        if !outcome.as_ref().is_ok_and(|outcome| !outcome.replayed) || self.restores_only_rules() {
            self.give_up();
        }
        outcome.map(|outcome| Finished { rev: outcome.rev, ..finished })
    }

    fn complete(&mut self) -> Result<Outcome> {
        self.finish_collection()?;
        self.finish_ordered()?;
        if self.restores_only_rules() {
            return self.insert_live_rules();
        }

        for (number, document) in std::mem::take(&mut self.rules) {
            self.check_wanted()?;
            let id = document.id.to_string();
            if let Err(why) = self.save_rules(document)? {
                self.finished.skipped_rules.push(SkippedRules { number, id, why });
            }
        }
        for (col, definition) in std::mem::take(&mut self.unbuilt) {
            if let Err(why) = rejection(self.index(&col, &definition))? {
                tracing::warn!(error = why, "an index that was being built during the backup cannot be created");
            }
        }
        let last = self.verified()?;
        let key = self.key.take();
        // The live database may have been written to since the caller gave up.
        self.check_wanted()?;

        // Below `VERIFIED_RESTORES`, the command is a plain rename, which knows nothing of the restore.
        let is_rename = !matches!(last, Op::FinishRestore { .. });
        run(&self.service, self.writing, &self.call.last_step(), last, key)
            .map_err(|e| if is_rename && e.code() == ErrorCode::NotFound { self.dropped() } else { e })
    }

    fn restores_only_rules(&self) -> bool {
        matches!(&self.staging, Staging::Collection { to, .. } if to.as_str() == RULES)
    }

    /// Inserts the rules into the live database in one command, because no collection can be renamed to `_rules`.
    #[allow(clippy::disallowed_methods, reason = "restores are not simulated")]
    fn insert_live_rules(&mut self) -> Result<Outcome> {
        let col = CollectionName::parse(RULES)?;
        let insert = |(_, document)| Write {
            db: self.staging.db().clone(),
            col: col.clone(),
            action: Action::Save(document),
            condition: Some(Condition::Absent),
        };
        let writes: Vec<Write> = self.rules.drain(..).map(insert).collect();
        self.finished.report.count = writes.len() as u64;

        let call = step_call(&self.call);
        Handle::current().block_on(create_needed_indexes(&self.service, self.writing, &call, &writes))?;
        self.check_wanted()?;
        run(&self.service, self.writing, &self.call.last_step(), Op::Batch(writes), self.key.take())
    }

    /// Writes a document of `_rules`. The inner error says why it cannot be enforced: releases that did not enforce
    /// rules stored any document there, and created no indexes for it.
    fn save_rules(&mut self, document: IdentifiedDocument) -> Result<Result<(), String>> {
        let rules = match Rules::parse(&document.json) {
            Ok(rules) => rules,
            Err(error) => return Ok(Err(error.message().to_owned())),
        };
        for needed in rules.needed_in_turn() {
            let built = match rejection(self.serve(&needed))? {
                Ok(Some((col, index))) => self.await_build(&col, &index)?,
                other => other.map(drop),
            };
            if built.is_err() {
                return Ok(built);
            }
        }
        let place = CollectionName::parse(RULES)?;
        let mut loader = self.new_loader(&place, true);
        loader.add(0, document)?;
        let mut report = loader.finish()?;
        if let Some(refused) = report.errors.pop() {
            return Ok(Err(refused.message));
        }
        self.expected.add_documents(&place, report.written.unwrap_or_default());
        self.finished.report.add(report);
        Ok(Ok(()))
    }

    /// Waits for an index build. If the build fails, the index is dropped and the inner error says why.
    #[allow(clippy::disallowed_methods, reason = "restores are not simulated")]
    fn await_build(&mut self, col: &CollectionName, name: &str) -> Result<Result<(), String>> {
        loop {
            self.check_wanted()?;
            let contents = self.contents()?;
            let mut indexes = contents.collections.get(col).into_iter().flat_map(|(_, indexes)| indexes.iter());
            let index = indexes.find(|index| index.definition.name == name);
            let index = index.ok_or_else(|| self.staging.changed("an index was dropped"))?;
            let index = visible_index(&self.service.cluster.state()?, &self.call, self.staging.db(), index);
            match &index.state {
                IndexState::Ready => return Ok(Ok(())),
                IndexState::Building { .. } => std::thread::sleep(POLL),
                IndexState::Failed { why, .. } => {
                    let db = self.staging.db().clone();
                    self.run(Op::DeleteIndex { db, col: col.clone(), name: name.to_owned(), by: None })?;
                    self.expected.remove_index(col, name);
                    return Ok(Err(format!("the index that it needs on {col} cannot be built: {why}")));
                }
            }
        }
    }

    /// Compares the staging area with what was written, and returns the command that renames it.
    fn verified(&self) -> Result<Op> {
        let contents = self.contents()?;
        if let Some(difference) = self.expected.difference(&contents) {
            return Err(self.staging.changed(&difference));
        }
        let staging = self.staging.clone();
        Ok(Op::FinishRestore { staging, fingerprint: contents.fingerprint(), only_new: self.only_new })
    }

    /// Drops the staging area.
    #[allow(clippy::disallowed_methods, reason = "restores are not simulated")]
    pub fn give_up(mut self) {
        if let Some((_, loader)) = self.loader.take() {
            loader.give_up();
        }
        let op = match self.staging {
            Staging::Collection { db, from, .. } => Op::DeleteCollection { db, name: from },
            Staging::Database { from, .. } => Op::DeleteDatabase { name: from },
        };
        Handle::current().block_on(cleanup::remove(&self.service, op));
    }
}

/// Checks that a database can take a collection of the value model `model`.
#[allow(clippy::disallowed_methods, reason = "restores are not simulated")]
fn prepare_database(
    service: &Service,
    writing: Writing,
    call: &Call,
    db: &DatabaseName,
    model: ValueModel,
) -> Result<()> {
    // Below `CARRIED_MODELS`, a database that is created along with its first collection would be `json`.
    if !model.is_json() {
        run(service, writing, call, Op::CreateDatabase { name: db.clone(), engine: None, model }, None)?;
    }
    let call = step_call(call);
    Handle::current().block_on(service.cluster.ready_to_read(&call, Consistency::Linearizable, None))?;
    match service.cluster.state()?.value_model(db) {
        Some(existing) if existing != model => Err(Error::conflict(format!(
            "the collection is from a {0} database, but {db} is a {1} database: restore it into a {0} database, then export and import it",
            model.as_str(),
            existing.as_str()
        ))),
        _ => Ok(()),
    }
}

/// Applies one command exactly once, and returns its outcome if it succeeded.
fn run(service: &Service, writing: Writing, call: &Call, op: Op, key: Option<RequestKey>) -> Result<Outcome> {
    let outcome = JobWriter::new(&service.cluster, writing).write(call, op, key)?.outcome;
    outcome.result.as_ref().map_err(Clone::clone)?;
    Ok(outcome)
}

/// Separates a rejection of the backup's content (inner error) from a failure of the cluster (outer error).
fn rejection<T>(result: Result<T>) -> Result<Result<T, String>> {
    use ErrorCode::{BadRequest, Conflict, InvalidName, TooLarge};
    match result {
        Err(e) if matches!(e.code(), Conflict | BadRequest | InvalidName | TooLarge) => Ok(Err(e.message().to_owned())),
        other => other.map(Ok),
    }
}
