//! The state that all handles of one transaction share.

use std::collections::HashSet;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::codec::Codec;
use crate::error::{Error, Result};
use crate::inner::Inner;
use crate::lock_state::LockCheck;
use crate::pool::Lane;
use crate::request::Request;
use crate::retry::Safety;
use crate::transport::Answer;
use crate::wire::{ErrorCode, StatusAnswer};

/// The routes that can be called in a transaction.
const ROUTES: [&str; 8] = [
    "/api/batch",
    "/api/doc",
    "/api/docs",
    "/api/query",
    "/api/count",
    "/api/command",
    "/api/aggregate",
    "/api/cursor",
];

/// Who decides whether a transaction commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Control {
    Application,
    /// The client, which never commits after a write whose outcome is unknown.
    Client,
}

/// An open transaction. Dropping it rolls the transaction back.
pub(crate) struct TransactionHandle {
    inner: Arc<Inner>,
    id: String,
    control: Control,
    /// The runtime of `begin`, for a drop on a thread without one.
    runtime: tokio::runtime::Handle,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    has_ended: bool,
    /// The commits that are in flight, or whose outcome is unknown.
    unresolved_commits: usize,
    failures: Failures,
    /// The locks that the transaction has checked.
    guards: HashSet<LockCheck>,
}

/// The failures of a transaction's statements. An application's error type may hide them, or the application may ignore them.
#[derive(Debug, Default, Clone)]
pub(crate) struct Failures {
    /// The latest reason to expect that a new transaction would succeed.
    pub(crate) retry: Option<Retry>,
    /// The error of a write that may or may not be part of the transaction.
    pub(crate) uncertain_write: Option<Error>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retry {
    /// The transaction has lost a conflict, or is no longer open.
    Aborted,
    /// A node did not respond, or has no majority.
    NodeFailed,
}

impl Retry {
    pub(crate) fn after(error: &Error) -> Option<Retry> {
        match error {
            Error::Connect { .. } | Error::Disconnected { .. } | Error::Timeout { .. } => Some(Retry::NodeFailed),
            Error::Server { code, status, details, .. } => match code {
                ErrorCode::Conflict if details.contains_key("lost_to") => Some(Retry::Aborted),
                ErrorCode::NotFound if details.contains_key("txID") => Some(Retry::Aborted),
                ErrorCode::Timeout if details.contains_key("maxTimeMS") => None,
                ErrorCode::NoLeader | ErrorCode::Unavailable | ErrorCode::Timeout => Some(Retry::NodeFailed),
                // A proxy has lost the node.
                ErrorCode::Unknown if matches!(status, 502..=504) => Some(Retry::NodeFailed),
                _ => None,
            },
            Error::Decode { .. } | Error::AnswerTooLarge { .. } | Error::InvalidInput { .. } => None,
        }
    }
}

impl TransactionHandle {
    pub(crate) fn new(inner: Arc<Inner>, id: String, control: Control) -> Self {
        let runtime = tokio::runtime::Handle::current();
        TransactionHandle { inner, id, control, runtime, state: Mutex::default() }
    }

    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    pub(crate) fn failures(&self) -> Failures {
        self.state().failures.clone()
    }

    pub(crate) fn record_guards(&self, guards: impl IntoIterator<Item = LockCheck>) {
        self.state().guards.extend(guards);
    }

    /// Sends a read or a write as part of the transaction.
    pub(crate) async fn call(&self, mut request: Request) -> Result<Answer> {
        if !ROUTES.contains(&request.path.as_str()) {
            return Err(Error::invalid(format!("{} is not supported inside a transaction", request.name())));
        }

        // A write in a transaction has no number, so it cannot be repeated. The whole transaction is retried instead.
        if request.safety == Safety::Numbered {
            request.safety = Safety::Once;
        }
        let request = request.param("tx", &self.id).lane(Lane::Statement);
        self.inner.call(&request).await.map_err(|error| self.record_failure(&request, error))
    }

    fn record_failure(&self, request: &Request, error: Error) -> Error {
        if self.control == Control::Application {
            return error;
        }

        // A statement that exceeds a limit of the application's choice would do so in every attempt.
        let is_timeout = matches!(error, Error::Timeout { .. } | Error::Server { code: ErrorCode::Timeout, .. });
        let retry = Retry::after(&error).filter(|_| !is_timeout || request.deadline.is_none());

        let failures = &mut self.state().failures;
        failures.retry = retry.or(failures.retry);

        // After an unreadable response, the write is known to be part of the transaction.
        let is_write_uncertain = error.outcome_unknown() && !matches!(error, Error::AnswerTooLarge { .. });
        if !is_write_uncertain {
            return error;
        }

        // This attempt will not commit, so the write will not be applied.
        let error = error.with_outcome_unknown(false);
        failures.uncertain_write = Some(error.clone());
        error
    }

    /// The caller must not drop this future, which would leave the commit unresolved.
    pub(crate) async fn commit(&self) -> Result<u64> {
        self.state().unresolved_commits += 1;
        let request = Request { safety: Safety::Commit, ..self.completion("/api/tx/commit") };
        let error = match self.send_commit(&request).await {
            Ok(status) => {
                self.state().has_ended = true;
                return Ok(status.rev.unwrap_or_default());
            }
            Err(error) => error,
        };

        if error.outcome_unknown() {
            return Err(error);
        }

        let mut state = self.state();
        state.unresolved_commits -= 1;
        state.has_ended |= Retry::after(&error) == Some(Retry::Aborted);
        match state.guards.iter().find(|guard| guard.is_cause_of(&error)) {
            Some(guard) => Err(guard.lost(error)),
            None => Err(error),
        }
    }

    async fn send_commit(&self, request: &Request) -> Result<StatusAnswer> {
        let response = self.inner.call(request).await?;
        Codec::Json.decode_response(&request.name(), request.safety.is_write(), &response.body)
    }

    pub(crate) async fn rollback(&self) -> Result<()> {
        if let Err(error) = self.inner.call(&self.rollback_request()).await {
            // Without a commit, the transaction's writes are not applied, whether or not the rollback has arrived.
            let is_unknown = error.outcome_unknown() && self.state().unresolved_commits > 0;
            return Err(error.with_outcome_unknown(is_unknown));
        }
        self.state().has_ended = true;
        Ok(())
    }

    /// Rolls back without waiting, unless the transaction has ended or may be committing.
    pub(crate) fn abandon(&self) {
        let mut state = self.state();
        if state.has_ended || state.unresolved_commits > 0 {
            return;
        }
        state.has_ended = true;
        drop(state);

        let inner = self.inner.clone();
        let request = self.rollback_request();
        crate::task::spawn_cleanup(&self.runtime, async move {
            // The node also rolls back an idle transaction, so a failure needs no handling.
            inner.call(&request).await.ok();
        });
    }

    fn rollback_request(&self) -> Request {
        self.completion("/api/tx/rollback")
    }

    fn completion(&self, path: &str) -> Request {
        Request::post(path, Safety::Idempotent).param("txID", &self.id).lane(Lane::Completion)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for TransactionHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("TransactionHandle");
        fields.field("id", &self.id).field("control", &self.control).field("state", &self.state).finish_non_exhaustive()
    }
}

impl Drop for TransactionHandle {
    fn drop(&mut self) {
        self.abandon();
    }
}
