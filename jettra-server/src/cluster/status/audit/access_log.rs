//! Collects denials, logins and exports in memory, and replicates them in the background. No request waits for that.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::access_event::AccessEvent;
use super::folding::Groups;
use crate::cluster::local::disk_guard::DiskGuard;
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::{Call, NODE_PRINCIPAL};
use crate::cluster::routing::write::Writer;
use crate::cluster::status::events::EVENT_TIMEOUT;
use crate::error::Result;
use crate::state::{Audit, AuditEvent, Command, Op, RequestKey};

const TICK: Duration = Duration::from_secs(1);
/// The entries in one command.
const MAX_BATCH: usize = 100;
/// While this many commands await replication, further events stay counted in their groups.
const MAX_BACKLOG: usize = 100;
/// The time that a stopping node spends on replicating its last entries.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The events of this node that are not replicated yet.
pub struct AccessLog {
    local: Arc<LocalNode>,
    disk: Arc<DiskGuard>,
    writer: Arc<Writer>,
    groups: Mutex<Groups>,
    /// Each command has an idempotency key, so that a retry counts nothing twice.
    backlog: Mutex<VecDeque<Arc<Command>>>,
}

impl AccessLog {
    pub fn new(local: &Arc<LocalNode>, disk: &Arc<DiskGuard>, writer: &Arc<Writer>) -> Arc<Self> {
        Arc::new(AccessLog {
            local: local.clone(),
            disk: disk.clone(),
            writer: writer.clone(),
            groups: Mutex::default(),
            backlog: Mutex::default(),
        })
    }

    pub fn record(&self, event: AccessEvent, now_ms: u64) {
        let is_user = |name: &str| self.local.state().is_ok_and(|state| state.users().contains_key(name));
        self.groups.lock().add(event, now_ms, is_user);
    }

    /// Logs and replicates the entries as they become due, until the node stops.
    pub async fn run(self: Arc<Self>) {
        while self.local.lifecycle.unless_stopped(tokio::time::sleep(TICK)).await.is_some() {
            if self.backlog.lock().len() < MAX_BACKLOG {
                self.collect();
            }
            // Unauthenticated clients must not use up the disk reserve.
            if !self.disk.is_full()
                && let Err(error) = self.local.failures.track(&Task::AUDIT_LOG, self.replicate().await)
            {
                tracing::debug!(%error, "failed to replicate audit entries; retrying");
            }
        }
    }

    /// Logs all counted events, whether or not they are due.
    pub fn collect_all(&self) {
        self.groups.lock().expedite();
        self.collect();
    }

    /// Tries to replicate all counted events before the node stops.
    pub async fn flush(&self) {
        self.collect_all();

        if !matches!(tokio::time::timeout(FLUSH_TIMEOUT, self.replicate()).await, Ok(Ok(()))) {
            tracing::info!("the last access events may be missing from the audit log; this log has them");
        }
    }

    /// Logs the entries that are due, and adds them to the backlog.
    fn collect(&self) {
        let node = self.local.name();
        let due = self.groups.lock().tick(&node);
        for AuditEvent { entry: Audit { user, address, action, target, outcome, .. }, count, .. } in &due {
            tracing::info!(user, address = address.as_deref(), action, target, outcome, count, "access event");
        }

        for batch in due.chunks(MAX_BATCH) {
            let principal = NODE_PRINCIPAL.to_owned();
            let key =
                RequestKey::Key { principal, key: self.local.environment.random.hex::<16>(), hash: String::new() };
            let command = Command { request: Some(key), op: Op::AuditEvents(batch.to_vec()) };
            self.backlog.lock().push_back(Arc::new(command));
        }
    }

    async fn replicate(&self) -> Result<()> {
        loop {
            let Some(command) = self.backlog.lock().front().cloned() else { return Ok(()) };
            self.writer
                .commit_renewing_access(&Call::internal(EVENT_TIMEOUT), &command)
                .await?
                .outcome
                .into_result()?;

            // During a shutdown, two tasks may have sent the command.
            self.backlog.lock().retain(|waiting| !Arc::ptr_eq(waiting, &command));
        }
    }
}
