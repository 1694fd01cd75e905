//! The audit log: which user requested what, from where, and with what outcome.
//!
//! The entry of a change travels in the change's command. It is a separate, later command only if the request fails
//! before `apply`, or if the action has no single command.
//!
//! - `actions`: the audited commands
//! - `access_event`: denials, logins and exports; `folding`: their rate limit; `access_log`: their replication

mod access_event;
mod access_log;
mod actions;
mod folding;

use std::sync::Arc;

use tracing::Instrument as _;

pub use self::access_event::{AccessEvent, Actor, Protocol};
pub use self::access_log::AccessLog;
pub use self::actions::AuditedAction;
use self::actions::audited_action;
use super::events::EVENT_TIMEOUT;
use crate::cluster::local::node::LocalNode;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::write::Writer;
use crate::error::{Cause, Error, Result};
use crate::raft::Committed;
use crate::state::{Audit, Command, CommandResult, Op};
use crate::sys::task;

/// Records administrative changes.
pub struct AuditLog {
    local: Arc<LocalNode>,
    writer: Arc<Writer>,
}

impl AuditLog {
    pub fn new(local: &Arc<LocalNode>, writer: &Arc<Writer>) -> Arc<Self> {
        Arc::new(AuditLog { local: local.clone(), writer: writer.clone() })
    }

    /// Proposes `command`, with an audit entry if it is administrative, and waits until the leader has applied it.
    ///
    /// # Errors
    /// `busy`; `no_leader`; `not_leader` if forwarding is disabled; `timeout` if the outcome is unknown.
    pub async fn write(self: &Arc<Self>, call: &Call, command: &Command) -> Result<Committed> {
        let needs_entry = call.is_audited() && call.audit.is_none();
        let Some(audited) = audited_action(&command.op, &call.principal).filter(|_| needs_entry) else {
            return self.writer.commit_or_recall(call, command).await;
        };

        // A task of its own completes the record even if the client disconnects.
        let task = self.clone().write_audited(call.clone(), command.clone(), audited);
        task::spawn(task.in_current_span()).await.unwrap_or_else(|e| Err(Error::internal(e.to_string())))
    }

    async fn write_audited(self: Arc<Self>, call: Call, command: Command, audited: AuditedAction) -> Result<Committed> {
        let entry = self.entry(&call, audited);
        let call = Call { audit: Some(Arc::new(entry.clone())), ..call };
        let done = self.writer.commit_or_recall(&call, &command).await;

        match done.as_ref().map(|done| &done.outcome.result) {
            Ok(Ok(CommandResult::Done { changed: false })) => {}
            // The protocol reports this as a denial, or the client retries.
            Ok(Err(error)) if error.has_cause(Cause::UserChanged) => {}
            Ok(result) => self.complete(entry, result.as_ref().err(), true),
            Err(error) => self.complete(entry, Some(error), false),
        }
        done
    }

    /// Runs a job of several commands as one audited action. `job` must propose the command that makes it take effect
    /// with [`Call::last_step`].
    pub fn job<T>(&self, call: &Call, audited: AuditedAction, job: impl FnOnce(&Call) -> Result<T>) -> Result<T> {
        let entry = self.entry(call, audited);
        let steps = Call { is_step: true, audit: Some(Arc::new(entry.clone())), ..call.clone() };

        let result = job(&steps);
        self.complete(entry, result.as_ref().err(), result.is_ok());
        result
    }

    /// Records an action that has no single command. If that fails, only the log line remains.
    pub fn record<T>(&self, call: &Call, audited: AuditedAction, result: &Result<T>) {
        self.complete(self.entry(call, audited), result.as_ref().err(), false);
    }

    fn entry(&self, call: &Call, audited: AuditedAction) -> Audit {
        let (action, target) = audited;
        Audit {
            user: call.principal.clone(),
            address: call.address.map(|address| address.to_string()),
            node: self.local.name(),
            action: action.to_owned(),
            target,
            outcome: Audit::STARTED.to_owned(),
        }
    }

    /// Logs the outcome, and proposes the entry in the background unless `apply` has stored it.
    fn complete(&self, entry: Audit, error: Option<&Error>, is_stored: bool) {
        let outcome = error.map_or(Audit::OK, |error| error.code().as_str());
        let Audit { user, action, target, .. } = &entry;
        tracing::info!(user, action, target, outcome, "administrative request");
        if is_stored {
            return;
        }

        let command = Command::new(Op::Audit(Audit { outcome: outcome.to_owned(), ..entry }));
        let writer = self.writer.clone();
        task::spawn(async move {
            if let Err(error) = writer.commit_renewing_access(&Call::internal(EVENT_TIMEOUT), &command).await {
                tracing::warn!(%error, "failed to write an entry to the audit log");
            }
        });
    }
}
