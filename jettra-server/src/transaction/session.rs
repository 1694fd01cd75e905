//! The reads and writes of one request in a transaction.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use super::Entered;
use super::own_document::OwnDocument;
use super::reads::Read;
use super::work::TransactionState;
use super::writes::{Namespace, WriteKind};
use crate::document::budget::steps::StepBudget;
use crate::document::extended::id::for_client;
use crate::document::names::quote_for_model;
use crate::document::options::CollectionOptions;
use crate::document::path::set::PathSet;
use crate::document::sort::NaturalOrder;
use crate::document::update::{Update, UpdateTime};
use crate::document::{DatabaseName, ValueModel};
use crate::error::{CollectionFault, Error, KeyRejection, Result};
use crate::state::{
    Action, CollectionView, DeferredUpdate, Definition, Halt, InsertPosition, Pin, RequestKey, State, Write,
    WriteResult,
};
use crate::sys::environment::Environment;

/// Reads and writes in a transaction on behalf of one request, which has exclusive access to it.
pub struct Session {
    pub(super) state: State,
    pub pin: Pin,
    pub environment: Arc<Environment>,
    bypasses_validation: bool,
    pub(super) work: Arc<Mutex<TransactionState>>,
    _turn: OwnedMutexGuard<()>,
}

/// The operators that computed the document of a write.
pub struct Operators<'a> {
    pub parsed: &'a Update,
    pub logged: DeferredUpdate,
}

/// The revision and body of a document as a transaction sees it. The revision is 0 for the transaction's own writes.
pub type VisibleDocument = Option<(u64, Bytes)>;

impl Entered {
    /// Starts the request's session, which keeps the exclusive access until it is dropped.
    pub fn session(self) -> Session {
        Session {
            state: self.state,
            pin: self.pin,
            environment: self.environment,
            bypasses_validation: self.bypasses_validation,
            work: self.work,
            _turn: self.turn,
        }
    }
}

impl Session {
    /// Whether the transaction has written so little that a scan can index its documents in one short step.
    pub fn is_small(&self) -> bool {
        const MAX_WRITES: usize = 128;
        const MAX_BYTES: usize = 128 << 10;

        let work = self.work.lock();
        work.writes.count() <= MAX_WRITES && work.writes.bytes() <= MAX_BYTES
    }

    /// Whether adding these writes takes so little time that an async worker may do it.
    pub fn is_short(&self, writes: &[Write]) -> bool {
        const MAX_WRITES: usize = 16;
        const MAX_BYTES: usize = 16 << 10;

        // A validator or an index of geometry can take long for a small document.
        let is_plain = |Write { db, col, .. }: &Write| {
            let snapshot = self.state.collection_at(db, col.as_str(), &self.pin);
            snapshot.indexes().iter().all(|index| index.definition.special.is_none())
                && self.state.collection_options(db, col.as_str()).is_none_or(|options| options.validator.is_none())
        };
        writes.len() <= MAX_WRITES
            && writes.iter().filter_map(|write| write.action.document()).map(Bytes::len).sum::<usize>() <= MAX_BYTES
            && self.is_small()
            && !self.state.is_cold()
            && !self.state.is_busy()
            && writes.iter().all(is_plain)
    }

    /// Reads a document, and adds it to the read set.
    ///
    /// # Errors
    /// `too_large` if the read set exceeds its limit.
    pub fn document(&self, place: &Namespace, id: &str) -> Result<VisibleDocument> {
        let own = self.work.lock().writes.document(place, id);
        if let Some(own) = own {
            if let Some(mut reads) = self.work.lock().reads.existing(place) {
                reads.observe_own(id, &PathSet::All);
            }
            return Ok(own.map(|body| (0, body)));
        }
        let view = self.state.collection_at(&place.0, place.1.as_str(), &self.pin);
        let found = view.document_with_rev(id).map_err(failed)?;
        if !place.0.is_system() {
            // Absence is recorded as revision 0, so a concurrent insert is a conflict too.
            let rev = found.as_ref().map_or(0, |(rev, _)| *rev);
            self.work.lock().record(place, || view.mark(), |reads| reads.read(Read::Document(id.to_owned(), rev)))?;
            self.use_definition(place, &view, Definition::Reading);
        }
        Ok(found)
    }

    /// Makes a change of this part of a collection's definition a conflict.
    pub(super) fn use_definition(&self, place: &Namespace, snapshot: &CollectionView, part: Definition) {
        self.work.lock().record(place, || snapshot.mark(), |reads| reads.use_definition(part, snapshot));
    }

    /// Runs `work` once per request key: a retry receives the stored result, which is the number of matched documents and
    /// the result of each write. An error is not stored, so a retry of a failed request runs again.
    pub fn once(
        &self,
        key: Option<&RequestKey>,
        work: impl FnOnce() -> Result<(u64, Vec<WriteResult>)>,
    ) -> Result<(u64, Vec<WriteResult>)> {
        let is_numbered = matches!(key, Some(RequestKey::Session { .. }));
        let (key, hash) = match key {
            None => return work(),
            // The key omits `acked`, which can differ between the attempts of one request.
            Some(RequestKey::Session { session, sequence, hash, .. }) => (format!("{sequence} {session}"), &hash[..]),
            Some(RequestKey::Key { key, hash, .. }) => (format!("- {key}"), &hash[..]),
            Some(RequestKey::Step { key, .. }) => (format!("- {key}"), ""),
        };
        match self.work.lock().answer(&key) {
            Some((before, _)) if is_numbered && RequestKey::is_other_request(&before, hash) => {
                return Err(KeyRejection::reused_number());
            }
            Some((before, answer)) if is_numbered || RequestKey::is_same_request(&before, hash) => return Ok(answer),
            Some(_) => return Err(KeyRejection::reused()),
            None => {}
        }
        let answer = work()?;
        self.work.lock().keep_answer(key, (hash.to_owned(), answer.clone()));
        Ok(answer)
    }

    /// Buffers `writes` in the transaction, all or none. Other clients do not see them before the commit.
    ///
    /// # Errors
    /// As outside a transaction. Rules, and by default unique indexes, are checked at the commit.
    pub fn write(&self, writes: &[Write]) -> Result<Vec<WriteResult>> {
        self.write_updates(writes, |_| None)
    }

    /// Like [`Self::write`]. `operators_of` returns the operators that computed the document of an unconditional write.
    pub fn write_updates<'a>(
        &self,
        writes: &[Write],
        operators_of: impl Fn(&Write) -> Option<Operators<'a>>,
    ) -> Result<Vec<WriteResult>> {
        let before = self.work.lock().writes.count();
        let written = writes.iter().enumerate().map(|(n, write)| {
            let done = self.write_one(write, operators_of(write));
            done.map_err(|error| if writes.len() > 1 { error.with_operation(n as u64) } else { error })
        });
        let written = written.collect::<Result<Vec<_>>>().and_then(|results| {
            let checks_statements = self.work.lock().options.checks_statements;
            if checks_statements {
                self.check_unique(writes).and_then(|()| self.record_key_checks(before)).map(|()| results)
            } else {
                Ok(results)
            }
        });

        if written.is_err() {
            self.work.lock().take_back(before);
            // Any field of a patched document may have caused the error.
            for write in writes.iter().filter(|write| matches!(write.action, Action::Update { .. })) {
                let place = (write.db.clone(), write.col.clone());
                if self.defers_updates(&place) {
                    self.document(&place, write.action.id().as_str())?;
                }
            }
            return written;
        }

        let mut work = self.work.lock();
        for write in writes.iter().filter(|write| !matches!(write.action, Action::Check { .. })) {
            if !work.models.contains_key(write.db.as_str()) {
                work.models.insert(write.db.to_string(), self.model(&write.db));
            }
        }
        written
    }

    /// The time of an update. Its timestamps follow those of the transaction's earlier writes.
    pub fn update_time(&self, now_ms: u64) -> UpdateTime {
        let written = self.work.lock().writes.count() as u64;
        UpdateTime::at(now_ms, self.pin.rev(), self.state.feature_level()).after(written)
    }

    /// A database that was created after the transaction began counts too, since the commit will write to it.
    pub(super) fn model(&self, db: &DatabaseName) -> ValueModel {
        self.state.value_model_at(db, &self.pin).or_else(|| self.state.value_model(db)).unwrap_or(ValueModel::Json)
    }

    /// Rejects a write that the options of its collection do not allow. `new` is `None` for a delete.
    fn check_options(&self, place: &Namespace, id: &str, new: Option<&[u8]>) -> Result<()> {
        let (db, col) = place;
        let snapshot = || self.state.collection_at(db, col.as_str(), &self.pin);

        // The commit may see only the last version of a document, so it cannot repeat the check of an earlier one.
        let replaces_own = self.work.lock().writes.document(place, id).flatten().is_some();
        if replaces_own {
            self.use_definition(place, &snapshot(), Definition::Writing);
        }

        // Nor does it see a rejected write.
        let Some(options) = self.state.collection_options(db, col.as_str()) else { return Ok(()) };
        let result = self.enforce(&options, place, id, new);
        if result.is_err() {
            let digest = Definition::Writing.digest(Some(&options), &[]);
            self.work.lock().record(
                place,
                || snapshot().mark(),
                |reads| reads.read_definition(Definition::Writing, digest),
            );
        }
        result
    }

    fn enforce(&self, options: &CollectionOptions, place: &Namespace, id: &str, new: Option<&[u8]>) -> Result<()> {
        let col = &place.1;
        options.check_stored(col.as_str())?;
        if options.cap.is_some() {
            return Err(CollectionFault::NotInTransaction
                .error(format!("a transaction cannot write to the capped collection {col}")));
        }
        let Some(new) = new.filter(|_| options.validator.is_some()) else { return Ok(()) };
        if self.bypasses_validation {
            self.work.lock().has_bypassed_validation = true;
            return Ok(());
        }
        let validate = |old: Option<&[u8]>| {
            options
                .validate(old, new, self.environment.clock.now_ms(), &StepBudget::at_level(self.state.feature_level()))
                .map(drop)
        };
        // The previous version joins the read set only if it can excuse the new one.
        validate(None).or_else(|_| validate(self.document(place, id)?.as_ref().map(|(_, old)| &old[..])))
    }

    /// The position of a document that is about to be saved, if its collection keeps insertion order.
    fn position_of_save(&self, place: &Namespace, id: &str) -> Result<Option<InsertPosition>> {
        let stored = self.state.collection_at(&place.0, place.1.as_str(), &self.pin);
        if stored.natural_order() != NaturalOrder::ByInsertion {
            return Ok(None);
        }

        let is_own = self.work.lock().writes.document(place, id).is_some();
        let existing = if is_own {
            self.work.lock().writes.position(place, id)
        } else {
            // A concurrent insert or delete of the document would give it another position.
            self.depend_on(place, id, &PathSet::Nothing)?;
            stored.position(id).map_err(failed)?
        };
        Ok(existing.or_else(|| Some(InsertPosition::uncommitted(self.work.lock().writes.count() as u32))))
    }

    fn write_one(&self, write: &Write, operators: Option<Operators<'_>>) -> Result<WriteResult> {
        let (place, id) = ((write.db.clone(), write.col.clone()), write.action.id());
        let model = self.model(&write.db);
        write.col.check_creatable_in(model)?;
        let shown_id = for_client(id.as_str(), write.action.document().map(|json| &json[..]), model).into_owned();

        let is_derived = operators.is_some() || matches!(write.action, Action::Update { .. });
        let may_defer = is_derived && write.condition.is_none() && self.defers_updates(&place);
        let old = if may_defer {
            self.peek(&place, id.as_str())?.map(|body| (0, body))
        } else if is_derived || write.condition.is_some() {
            self.document(&place, id.as_str())?
        } else {
            None
        };
        write.check(old.as_ref().map(|(rev, _)| *rev), model)?;
        // A blind write reports what its snapshot has, and still does not conflict with a change of the document.
        let is_blind = !is_derived && write.condition.is_none();
        let existed = if is_blind { self.peek(&place, id.as_str())?.is_some() } else { old.is_some() };

        let body = match &write.action {
            Action::Save(document) | Action::Rewrite(document) => Some(document.json.clone()),
            Action::Delete { .. } => None,
            Action::Update { patch, .. } => {
                let absent = || {
                    Error::not_found(format!(
                        "there is no document {}; save it first",
                        quote_for_model(id.as_str(), model)
                    ))
                };
                let (_, old) = old.as_ref().ok_or_else(absent)?;
                Some(patch.merged_into(model.value(old)).map_err(|e| Error::internal(e.to_string()))?.into())
            }
            Action::Check { .. } => {
                return Ok(WriteResult { id: shown_id, rev: old.map_or(0, |(rev, _)| rev), existed });
            }
            Action::Edit { .. } => return Err(Error::internal("only a commit can contain deferred updates")),
            Action::RestoreVersion { .. } => {
                return Err(Error::bad_request("a version cannot be restored in a transaction: save it as a document"));
            }
        };
        self.check_options(&place, id.as_str(), body.as_deref())?;

        let deferred = match (&old, &body) {
            (Some((_, old)), Some(new)) if may_defer => self.defer(&place, write, operators, old, new)?,
            _ => None,
        };
        let document = match body {
            Some(body) => Some(OwnDocument { body, position: self.position_of_save(&place, id.as_str())? }),
            None => None,
        };
        let is_update = !model.is_json() && matches!(write.action, Action::Rewrite(_) | Action::Update { .. });
        self.work.lock().write(&place, id.as_str(), document, WriteKind { model, is_update, deferred })?;
        Ok(WriteResult { id: shown_id, rev: 0, existed })
    }
}

pub(super) fn failed(halt: Halt) -> Error {
    Error::internal(halt.to_string())
}
