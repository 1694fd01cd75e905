//! Shortcuts on [`Cluster`] for the most frequent calls, and operations that need its private parts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::BackupSchedule;
use serde_json::Value;
use tokio::sync::watch;

use super::Cluster;
use super::local::lifecycle::Stop;
use super::local::shutdown::close;
use super::membership::join::request_registration;
use super::membership::moves::{announce_move, check_move};
use super::membership::operations::stop_standalone;
use super::membership::upgrade::incompatible_members;
use super::routing::call::Call;
use super::routing::consistency::{Consistency, Reach};
use super::routing::permission::{check_forwarded_permission, check_permission};
use super::status::audit::{AccessEvent, AuditedAction};
use super::status::report::Report;
use super::status::samples::Sample;
use super::tasks::backup::missing_backups::{check_backups, replace_missing_backups};
use super::tasks::backup::schedule::{Logged, backup_schedule, backup_warnings, what};
use super::tasks::digests::{DigestAnswer, DigestRequest, digests};
use super::tasks::sampler::{SamplesResponse, samples_for_peer};
use crate::error::Result;
use crate::raft::{Committed, Consensus};
use crate::state::{AuthContext, Command, State};
use crate::sys::environment::Environment;

impl Cluster {
    /// The machine on which this node runs.
    pub fn environment(&self) -> &Environment {
        &self.local.environment
    }

    /// This node's URL.
    pub fn url(&self) -> &str {
        self.local.url()
    }

    /// This node's `NodeID`.
    pub fn name(&self) -> String {
        self.local.name()
    }

    /// The running Raft.
    ///
    /// # Errors
    /// `unavailable` while the node is starting or waiting to be registered. The message says what to do.
    pub fn consensus(&self) -> Result<Arc<Consensus>> {
        self.local.consensus()
    }

    /// The Raft instance if it is open, even while the node stops.
    pub fn running(&self) -> Option<Arc<Consensus>> {
        self.local.lifecycle.running()
    }

    /// Whether this node is in contact with a leader.
    pub fn has_leader(&self) -> bool {
        self.running().is_some_and(|consensus| consensus.standing().1.is_some())
    }

    /// The state in use.
    pub fn state(&self) -> Result<State> {
        self.local.state()
    }

    /// Spawns a task that the node depends on. If the task panics, the node stops.
    pub fn keep(self: &Arc<Self>, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        self.local.supervise(name, work);
    }

    /// Subscribes to the stop signal.
    pub fn stopped(&self) -> watch::Receiver<Stop> {
        self.local.lifecycle.stopped()
    }

    /// Stops Raft and writes the shutdown checkpoint. `dispose` receives the last state.
    pub async fn close(&self, dispose: fn(State)) {
        close(&self.local.lifecycle, dispose).await;
    }

    /// Cluster time in milliseconds since 1970.
    pub fn time_ms(&self) -> u64 {
        self.clock.time_ms()
    }

    /// A function that returns the current disk reserve in bytes.
    pub fn disk_reserve(&self) -> impl Fn() -> u64 + Send + Sync + use<> {
        let disk = self.disk.clone();
        move || disk.reserve()
    }

    /// Proposes `command` on the leader and waits until it is applied there. Administrative commands are audited.
    ///
    /// # Errors
    /// `busy`; `no_leader`; `not_leader` if forwarding is disabled; `timeout` if the outcome is unknown.
    pub async fn write(self: &Arc<Self>, call: &Call, command: &Command) -> Result<Committed> {
        self.status.audit.write(call, command).await
    }

    /// Waits up to `limit` until this node has applied its write at `index`. A node that has stopped serving does not wait,
    /// and does not fail either, because the write has succeeded.
    pub(crate) async fn wait_for_write(&self, index: u64, limit: Duration) {
        if let Ok(consensus) = self.consensus() {
            consensus.wait_applied(index, limit).await;
        }
    }

    /// Waits until this node satisfies `consistency` and has applied `min_index`. Returns the index that a read reflects.
    ///
    /// # Errors
    /// `no_leader` if the leader is unreachable or this node does not catch up in time; `unavailable` if it lags too far;
    /// `timeout` if `min_index` is not reached; `unauthorized` if the caller's permission has been revoked.
    pub async fn ready_to_read(
        self: &Arc<Self>,
        call: &Call,
        consistency: Consistency,
        min_index: Option<u64>,
    ) -> Result<u64> {
        self.ready_to_read_within(call, consistency, min_index, None).await
    }

    /// Like [`Self::ready_to_read`]. With a `reach`, the returned index holds only for those documents, and need not be
    /// applied yet.
    pub async fn ready_to_read_within(
        self: &Arc<Self>,
        call: &Call,
        consistency: Consistency,
        min_index: Option<u64>,
        reach: Option<Reach<'_>>,
    ) -> Result<u64> {
        self.local.scheduler.note_read();
        self.routing.reads.ready_to_read_within(call, consistency, min_index, reach).await
    }

    /// Prepares a read that the commit of its command will confirm. Returns the value for [`Call::term`], or `None` if the
    /// caller needs [`Self::ready_to_read`].
    pub(crate) async fn catch_up_unconfirmed(&self, call: &Call, min_index: Option<u64>) -> Result<Option<u64>> {
        let term = self.routing.reads.catch_up_unconfirmed(call, min_index).await?;
        if term.is_some() {
            self.local.scheduler.note_read();
        }
        Ok(term)
    }

    /// Confirms such a read without a command. Fails with the cause `NeedsRestart` if the read may have been stale.
    pub(crate) async fn confirm_term(&self, call: &Call, term: u64) -> Result<()> {
        self.routing.reads.confirm_term(call, term).await
    }

    /// Rejects credentials whose user or token this node knows to have changed. They are not renewed.
    ///
    /// # Errors
    /// `unauthorized` with the cause `UserChanged`.
    pub fn check_permission(&self, by: Option<&AuthContext>) -> Result<()> {
        check_permission(&self.local, by.cloned().map(AuthContext::without_renewal).as_ref())
    }

    /// Checks a permission that another node granted, after catching up to the revision that it rests on.
    ///
    /// # Errors
    /// As [`check_permission`]; `unavailable` where this node does not catch up with the right in time: nothing was done.
    pub async fn check_forwarded_permission(
        &self,
        consensus: &Consensus,
        by: Option<&AuthContext>,
        limit: Duration,
    ) -> Result<()> {
        check_forwarded_permission(&self.local, consensus, by, limit).await
    }

    /// Stops a standalone node.
    ///
    /// # Errors
    /// `not_found` if `node` is not this node's id, URL or `host:port`.
    pub async fn stop_standalone(self: &Arc<Self>, node: &str, principal: &str, dry_run: bool) -> Result<Value> {
        stop_standalone(&self.membership.changes, node, principal, dry_run).await
    }

    /// Whether this empty node, which has `Bootstrap` and no `Peers`, may create a cluster: none calls it as a member.
    pub async fn may_bootstrap(&self) -> bool {
        let guard = &self.local.split_brain;
        if self.local.lifecycle.unless_stopped(guard.wait_for_claim()).await.is_none() {
            return false;
        }
        let Some(claim) = guard.claim_on_empty_node() else { return true };
        tracing::warn!(
            cluster = claim.cluster,
            raft_id = claim.raft_id,
            "Bootstrap is true, but an existing cluster lists this node as a member and its data is lost: waiting to be \
             registered instead of creating a cluster"
        );
        false
    }

    /// Asks `peers` in turn to register this node, as a voter or a read replica, until it is a member.
    pub async fn request_registration(self: Arc<Self>, peers: Vec<String>, voter: bool) {
        request_registration(self.local.clone(), peers, voter).await;
    }

    /// Announces this node's URL to the members and `peers` whenever they may not know it.
    pub async fn announce_move(self: Arc<Self>, consensus: Arc<Consensus>, peers: Vec<String>) {
        announce_move(self.local.clone(), self.routing.reads.clone(), consensus, peers).await;
    }

    /// Verifies that member `raft_id` is at `url`, and records the move.
    ///
    /// # Errors
    /// `bad_request` if `url` is invalid; `conflict` if a different node responds there.
    pub async fn check_move(&self, raft_id: u64, url: &str) -> Result<()> {
        check_move(&self.local, raft_id, url).await
    }

    /// Names the members that run a version which this node cannot communicate with, and the remedy.
    pub fn incompatible_members(&self, consensus: &Consensus) -> Option<String> {
        incompatible_members(&self.local, consensus)
    }

    /// The recent reports of the members that respond, by Raft id.
    pub async fn reports(&self, consensus: &Consensus) -> BTreeMap<u64, Report> {
        let all = self.status.reports.all(consensus, &consensus.state().members()).await;
        all.into_iter().filter_map(|(id, peer)| Some((id, peer.report?))).collect()
    }

    /// The report of another member, without the cache; `None` if it does not respond.
    pub async fn fresh_report(&self, consensus: &Consensus, raft_id: u64, url: &str) -> Option<Report> {
        super::status::report::fetch_report(&self.local, consensus, raft_id, url).await
    }

    /// Writes an audit entry in the background. If that fails, only the log line remains.
    pub fn audit<T>(self: &Arc<Self>, call: &Call, audited: AuditedAction, answered: &Result<T>) {
        self.status.audit.record(call, audited, answered);
    }

    /// Counts a denial, a login or an export for the audit log, without waiting.
    pub fn record_access(&self, event: AccessEvent) {
        self.status.access_log.record(event, self.time_ms());
    }

    /// This node's digests at a `digest_check` entry.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub fn digests(&self, request: DigestRequest) -> Result<DigestAnswer> {
        digests(&self.local, request)
    }

    /// Records the clock of member `from`, and returns the samples after `after` and all known clocks.
    pub fn samples_for_peer(&self, from: u64, after: u64, clock: u64) -> SamplesResponse<Arc<Sample>> {
        samples_for_peer(&self.tasks, from, after, clock)
    }

    /// The backup schedule without its `last`, and the candidates for that: the logged backups, newest first.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub async fn backup_schedule(self: &Arc<Self>) -> Result<(BackupSchedule, Vec<Logged>)> {
        backup_schedule(&self.tasks).await
    }

    /// The start of the names of the backups that the schedule's retention covers.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub fn scheduled_backup_prefix(&self) -> Result<String> {
        Ok(format!("{}_", what(&*self.consensus()?)))
    }

    /// A sentence for each recent reduction of the backup schedule that has not been acknowledged.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub async fn backup_warnings(self: &Arc<Self>) -> Result<Vec<String>> {
        backup_warnings(&self.tasks).await
    }

    /// Checks for missing scheduled backups now, after one may have been deleted on this node.
    pub async fn check_backups(self: &Arc<Self>) {
        check_backups(&self.tasks).await;
    }

    /// Ends the alarms for missing backups, after `file`, a backup of all databases, was made on request.
    pub async fn replace_missing_backups(self: &Arc<Self>, file: &str) {
        replace_missing_backups(&self.tasks, file).await;
    }
}
