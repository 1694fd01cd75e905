//! The retries of a write that is computed from a read and proposed as an `amend`.

use std::time::Duration;

use tokio::time::Instant;

use crate::cluster::{Call, Claims, Lease};
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::raft::Committed;
use crate::service::context::Context;
use crate::service::frame::Writing;
use crate::service::shared::Service;
use crate::state::Command;

/// The pause before an attempt without a lease.
const RETRY_DELAY: Duration = Duration::from_millis(5);
/// The attempts whose searches do not count against the deadline. A statement that keeps conflicting must end.
const MAX_LONG_ATTEMPTS: u32 = 8;

/// The attempts of one statement on one collection.
pub struct Retries<'a> {
    service: &'a Service,
    pub writing: Writing,
    db: &'a DatabaseName,
    col: &'a CollectionName,
    conflicts: u32,
    lease: Option<Lease>,
    /// The documents that the next attempt will probably write. Without them, it leases the collection.
    targets: Option<Claims>,
    attempt_started: Instant,
    /// The time from the start of the current attempt to its proposal.
    attempt_time: Option<Duration>,
}

impl<'a> Retries<'a> {
    pub fn new(service: &'a Service, writing: Writing, db: &'a DatabaseName, col: &'a CollectionName) -> Self {
        let attempt_started = Instant::now();
        Retries {
            service,
            writing,
            db,
            col,
            conflicts: 0,
            lease: None,
            targets: None,
            attempt_started,
            attempt_time: None,
        }
    }

    /// Whether this attempt has a lease. This node has then applied all earlier writes to the leased documents.
    pub fn has_lease(&self) -> bool {
        self.lease.is_some()
    }

    /// Whether the search of this attempt may extend the deadline.
    pub fn may_take_long(&self) -> bool {
        self.conflicts < MAX_LONG_ATTEMPTS
    }

    /// Proposes the command of this attempt, which ends its lease.
    pub async fn propose(&mut self, context: &Context, command: &Command) -> Result<Committed> {
        self.attempt_time = Some(self.attempt_started.elapsed());
        let Some(lease) = self.lease.take() else {
            return self.writing.send(self.service, context, &context.call, command).await;
        };

        let call = Call { lease: Some(lease.id()), ..context.call.clone() };
        let committed = self.writing.send(self.service, context, &call, command).await?;
        lease.mark_used();
        Ok(committed)
    }

    /// Limits the first lease to the documents of a command that has failed.
    pub fn expect_same_targets(&mut self, command: &Command) {
        if self.conflicts == 0 {
            self.targets = Some(Claims::written_by(&command.op));
        }
    }

    /// Waits for the turn of the next attempt after a conflict.
    ///
    /// # Errors
    /// `conflict` at the call's deadline.
    pub async fn wait_for_turn(&mut self, call: &Call) -> Result<()> {
        self.conflicts += 1;
        self.lease = None;

        if !self.acquire(call).await {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        if call.left().is_zero() {
            return Err(Error::conflict(format!(
                "the statement conflicted with concurrent writes {} times and waited for its turn until its deadline; \
                 nothing was written: allow more time with timeout=; for one document, create an index on the fields that \
                 the filter tests for equality, followed by those of the sort; for many, split it, for example by ranges \
                 of _id",
                self.conflicts
            )));
        }

        self.attempt_started = Instant::now();
        Ok(())
    }

    async fn acquire(&mut self, call: &Call) -> bool {
        let leases = &self.service.cluster.routing.leases;

        let claims = self.targets.take().unwrap_or_else(|| Claims::collection(self.db.as_str(), self.col.as_str()));
        let attempt = self.attempt_time.take().unwrap_or_else(|| self.attempt_started.elapsed());
        self.lease = leases.acquire(call, claims, self.conflicts, attempt).await;
        self.has_lease()
    }
}
