//! The retry loop of a call: attempts, backoff and the deadline.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::{Either, select};
use tracing::{Instrument as _, Span};

use crate::address_check::Rejection;
use crate::discovery::Route;
use crate::error::{Error, NOT_SERVED, Result};
use crate::inner::Inner;
use crate::pool::{Lane, Slot};
use crate::request::{Request, Source};
use crate::retry::{self, Failure, Next, Safety};
use crate::session::Ticket;
use crate::span;
use crate::transport::{Answer, AttemptContext, AttemptError, Authorization, ResponseMetadata, attempt};
use crate::wire::ErrorCode;

/// The number of consecutive unanswered liveness probes after which a node counts as hung.
const MAX_MISSED_PROBES: u32 = 2;
/// The maximum number of failed attempts that an error message lists.
const MAX_REPORTED_FAILURES: usize = 4;

/// The state of one call across its attempts.
struct Exchange<'a> {
    inner: &'a Inner,
    request: &'a Request,
    span: &'a Span,
    started: Instant,
    allowed: Duration,
    /// The sequence number of a numbered write. All attempts send the same one.
    ticket: Option<Ticket<'a>>,
    /// The URLs that have failed since the last backoff.
    tried: Vec<String>,
    attempts: u32,
    pauses: u32,
    logged_in: bool,
    /// Whether an earlier attempt of this write may have been applied.
    doubt: bool,
    /// Descriptions of the most recent failures, oldest first, for the error message.
    told: Vec<String>,
    /// The messages of the nodes whose latest attempt ended with `unavailable`, by URL.
    unavailable: BTreeMap<String, String>,
}

impl Inner {
    /// Sends a request to the nodes in turn, until it succeeds, fails permanently, or reaches its deadline.
    pub(crate) async fn call(self: &Arc<Self>, request: &Request) -> Result<Answer> {
        let span = span::of_call(request);
        let result = self.call_in(request, &span).instrument(span.clone()).await;
        match &result {
            Ok(_) => self.discover(),
            Err(error) => span::record_error(&span, request, error),
        }
        result
    }

    async fn call_in(&self, request: &Request, span: &Span) -> Result<Answer> {
        let started = Instant::now();
        let allowed = request.deadline.unwrap_or(self.settings.deadline);
        let ticket = match request.safety {
            Safety::Numbered => Some(self.ticket(started, allowed).await?),
            Safety::Read
            | Safety::SingleRead
            | Safety::Preparatory
            | Safety::Idempotent
            | Safety::Commit
            | Safety::Once => None,
        };
        let exchange = Exchange {
            inner: self,
            request,
            span,
            started,
            allowed,
            ticket,
            tried: Vec::new(),
            attempts: 0,
            pauses: 0,
            logged_in: false,
            doubt: false,
            told: Vec::new(),
            unavailable: BTreeMap::new(),
        };
        exchange.run().await
    }

    async fn ticket(&self, started: Instant, allowed: Duration) -> Result<Ticket<'_>> {
        tokio::time::timeout(allowed, self.sessions.begin()).await.map_err(|_elapsed| Error::Timeout {
            outcome_unknown: false,
            waited: started.elapsed(),
            message: "this client has too many writes in flight; nothing was sent".into(),
        })
    }
}

impl Inner {
    /// Probes a node periodically, and returns when it has stopped responding. This detects a frozen process or host, whose
    /// connections can remain open.
    pub(crate) async fn hangs(&self, url: &str) {
        // This probe has no credentials, and a node at its connection limit would fail an address check.
        let route = Route { http: self.http.clone(), cluster: None };
        let mut silent = 0;
        while silent < MAX_MISSED_PROBES {
            tokio::time::sleep(self.settings.attempt_timeout).await;
            // Any response proves that the node is alive. So does a closed connection: the node may be at its limit.
            let is_there = !matches!(
                self.ask("/livez", url, &route).await,
                Err(AttemptError::Failed(Failure::Unreachable { .. } | Failure::Lost { timed_out: true, .. }, _))
            );
            silent = if is_there { 0 } else { silent + 1 };
        }
    }

    /// Whether a node passes its readiness probe, which fails if it has no leader.
    pub(crate) async fn is_ready(&self, url: &str) -> bool {
        let Ok(route) = self.route(url) else { return false };
        self.ask("/readyz", url, &route).await.is_ok()
    }

    /// Sends one probe without credentials, and does not retry it.
    async fn ask(&self, path: &str, url: &str, route: &Route) -> std::result::Result<Answer, AttemptError> {
        let _slot = self.pool.acquire(Lane::Probe).await;
        let way = AttemptContext {
            http: &route.http,
            url,
            cluster: route.cluster.as_deref(),
            authorization: &Authorization::None,
            session: None,
            limit: self.settings.attempt_timeout,
            max_bytes: 64 << 10,
        };
        attempt(&Request::read(path), way).await
    }
}

/// Reports an attempt whose future was dropped. Otherwise a caller with a short timeout would never leave a frozen node.
struct Unanswered<'a> {
    inner: &'a Inner,
    url: &'a str,
    sent: Instant,
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        self.inner.targets().abandoned(self.url, self.sent, self.inner.settings.attempt_timeout, Instant::now());
    }
}

impl<'a> Exchange<'a> {
    async fn run(mut self) -> Result<Answer> {
        loop {
            // The node is chosen after the wait, during which the leader can change.
            let slot = self.slot().await?;
            let url = self.next_url().await?;
            span::record_node(self.span, &url);

            let route = self.inner.route(&url)?;
            let authorization = if self.request.anonymous { Authorization::None } else { self.inner.authorization() };
            let way = AttemptContext {
                http: &route.http,
                url: &url,
                cluster: route.cluster.as_deref(),
                authorization: &authorization,
                session: self.ticket.as_ref().map(Ticket::header),
                limit: self.time_for_attempt(),
                max_bytes: self.inner.settings.max_response_bytes,
            };
            self.attempts += 1;

            let unanswered = Unanswered { inner: self.inner, url: &url, sent: Instant::now() };
            let attempted = slot.run(pin!(self.attempt(way))).await;
            std::mem::forget(unanswered);
            self.inner.discard_if_misdirected(&url, &attempted);

            let (failure, signs) = match attempted {
                Ok(answer) => {
                    self.inner.note(&url, &answer.signs);
                    return Ok(answer);
                }
                Err(AttemptError::TooLarge) => {
                    let written = self.request.safety.is_write();
                    return Err(Error::AnswerTooLarge { limit: self.inner.settings.max_response_bytes, written });
                }
                Err(AttemptError::Unsendable(message)) => {
                    return Err(Error::invalid(format!("cannot send the request: {message}")));
                }
                Err(AttemptError::Failed(failure, signs)) if failure.is_other_cluster() => {
                    // Nothing was executed, so any request may be sent again.
                    if self.leave_if_replaced(&route, &url).await {
                        continue;
                    }
                    (Failure::Unreachable { message: Rejection::OtherCluster.to_string(), timed_out: false }, signs)
                }
                Err(AttemptError::Failed(failure, signs)) => (failure, signs),
            };
            self.note_failure(&url, &failure, &signs);
            match retry::next(self.request.safety, &failure) {
                Next::GiveUp => return Err(self.give_up(&url, failure)),
                Next::Elsewhere => self.tried.push(url),
                Next::Wait(at_least) => self.pause(at_least, &failure).await?,
                Next::LogIn => {
                    let expired = matches!(authorization, Authorization::Token(_)) && !self.logged_in;
                    if !expired || !self.inner.forget_token() {
                        return Err(self.give_up(&url, failure));
                    }
                    self.logged_in = true;
                }
            }
            self.doubt |= retry::may_have_happened(self.request.safety, &failure);
            if self.time_left() < self.least_attempt() {
                return Err(self.out_of_time(Some(failure)));
            }
            if self.inner.pick(self.prefers_leader(), &self.tried).is_none() {
                let at_least = match &failure {
                    Failure::Refused(refusal) => refusal.retry_after.unwrap_or_default(),
                    Failure::Unreachable { .. } | Failure::Lost { .. } => Duration::ZERO,
                };
                self.pause(at_least, &failure).await?;
            }
        }
    }

    async fn slot(&mut self) -> Result<Slot<'a>> {
        let acquire = self.inner.pool.acquire(self.request.lane);

        // Under overload every call leaves the queue late. With too little time, a write's outcome would be unknown.
        let reserve = self.inner.settings.attempt_timeout.min(self.allowed / 3);
        let limit = self.time_left().saturating_sub(reserve);
        tokio::time::timeout(limit, acquire).await.map_err(|_elapsed| {
            self.told.push("this client has too many requests in flight".to_owned());
            self.timeout(self.doubt)
        })
    }

    /// Whether the client has left the cluster of `route` while this call still has time.
    async fn leave_if_replaced(&self, route: &Route, url: &str) -> bool {
        let Some(cluster) = &route.cluster else { return false };

        // Boxed, to keep the future of every call small.
        let leaving = self.inner.leave_if_replaced(cluster, url).boxed();
        let has_left = tokio::time::timeout(self.time_left(), leaving).await.unwrap_or(false);
        has_left && !self.time_left().is_zero()
    }

    async fn attempt(&self, way: AttemptContext<'_>) -> std::result::Result<Answer, AttemptError> {
        let url = way.url;
        let answered = attempt(self.request, way);
        if self.request.attempt.is_none() {
            return answered.await;
        }
        // An upload can saturate the link and starve the probes, so its progress also proves that the node is alive.
        let taken = || self.request.source.as_ref().map(Source::taken);
        let hangs = async {
            loop {
                let before = taken();
                self.inner.hangs(url).await;
                if before == taken() {
                    return;
                }
            }
        };
        // This attempt has a long time limit, so only the probes can detect a frozen node early.
        match select(pin!(answered), pin!(hangs)).await {
            Either::Left((answered, _)) => answered,
            Either::Right(_) => {
                let failure = Failure::Lost { message: "the node stopped responding".to_owned(), timed_out: true };
                Err(AttemptError::Failed(failure, ResponseMetadata::default()))
            }
        }
    }

    async fn next_url(&mut self) -> Result<String> {
        if let Some(url) = self.request.preferred_url.as_ref().filter(|_| self.tried.is_empty()) {
            return Ok(url.clone());
        }
        if let Some(url) = self.inner.pick(self.prefers_leader(), &self.tried) {
            return Ok(url);
        }
        self.tried.clear();
        self.inner.pick(self.prefers_leader(), &[]).ok_or_else(|| Error::invalid("no URL was given"))
    }

    fn prefers_leader(&self) -> bool {
        self.request.safety.prefers_leader()
    }

    fn time_left(&self) -> Duration {
        self.allowed.saturating_sub(self.started.elapsed())
    }

    /// The time limit of the next attempt. It doubles with each retry, so that the client leaves a frozen node quickly but a
    /// slow request eventually gets enough time.
    fn time_for_attempt(&self) -> Duration {
        let first = self.request.attempt.unwrap_or(self.inner.settings.attempt_timeout);
        first.saturating_mul(1 << self.attempts.min(6)).min(self.time_left()).max(Duration::from_millis(1))
    }

    /// The minimum time that must remain for a retry. A shorter attempt would only replace the real error with a timeout.
    fn least_attempt(&self) -> Duration {
        let part = self.allowed / 3;
        if self.request.is_long() { part } else { part.min(Duration::from_millis(100)) }
    }

    /// The time that remains to find a reachable node. A slow call gets only the client's usual deadline for this.
    fn time_to_reach(&self) -> Duration {
        let usual = self.inner.settings.deadline;
        let time = if self.request.attempt.is_some() { self.allowed.min(usual) } else { self.allowed };
        time.saturating_sub(self.started.elapsed())
    }

    /// Backs off before the next round of attempts. Returns the call's error if too little time would remain afterwards.
    async fn pause(&mut self, at_least: Duration, failure: &Failure) -> Result<()> {
        // Clients that were told the same wait must not return together.
        let pause = at_least + retry::pause(self.pauses, random());
        // A call such as a backup has a deadline of a day, but should report rejections within the usual deadline.
        let is_patient = self.request.attempt.is_some() && !self.request.is_long();
        // Allow for the connect timeout: a shorter attempt could not show that the request was never sent.
        let to_connect = match failure {
            Failure::Unreachable { timed_out: true, .. } => self.inner.settings.connect_timeout,
            _ => Duration::ZERO,
        };
        let is_out_of_reach =
            (matches!(failure, Failure::Unreachable { .. }) || is_patient) && pause + to_connect > self.time_to_reach();
        if is_out_of_reach || pause + self.least_attempt() > self.time_left() {
            return Err(self.out_of_time(Some(failure.clone())));
        }
        self.pauses += 1;
        self.tried.clear();
        tokio::time::sleep(pause).await;
        Ok(())
    }

    fn note_failure(&mut self, url: &str, failure: &Failure, signs: &ResponseMetadata) {
        self.unavailable.remove(url);

        let what = match failure {
            Failure::Unreachable { message, .. } | Failure::Lost { message, .. } => {
                self.inner.targets().failed(url, Instant::now());
                message.clone()
            }
            Failure::Refused(refusal) => {
                self.inner.note(url, signs);
                let mut targets = self.inner.targets();
                match refusal.code {
                    ErrorCode::NoLeader => {
                        targets.leaderless();
                        // This node may be partitioned, so prefer the others.
                        targets.failed(url, Instant::now());
                    }
                    ErrorCode::Unavailable => {
                        targets.failed(url, Instant::now());
                        self.unavailable.insert(url.to_owned(), refusal.message.clone());
                    }
                    ErrorCode::NotLeader => {
                        if let Some(leader) = refusal.details.get("leaderUrl").and_then(|leader| leader.as_str()) {
                            drop(targets);
                            self.inner.note_leader(leader);
                        }
                    }
                    _ => {}
                }
                refusal.code.to_string()
            }
        };
        tracing::debug!(url, reason = what, "an attempt failed");

        let told = format!("{url}: {what}");
        if self.told.last() != Some(&told) {
            self.told.push(told);
        }
        if self.told.len() > MAX_REPORTED_FAILURES {
            self.told.remove(0);
        }
    }

    /// The error for a failure that is not retried.
    fn give_up(&self, url: &str, failure: Failure) -> Error {
        let safety = self.request.safety;
        match failure {
            Failure::Unreachable { .. } => self.no_connection(),
            Failure::Lost { message, timed_out: false } => {
                Error::Disconnected { url: url.to_owned(), message, written: safety.is_write() }
            }
            Failure::Lost { .. } => self.timeout(safety.is_write()),
            Failure::Refused(refusal) => {
                let code = refusal.code;
                // The first attempt was applied, but the node no longer has its result.
                let was_applied = refusal.details.get("applied").is_some_and(|applied| applied == true);
                let in_doubt = was_applied
                    || retry::may_have_happened(safety, &Failure::Refused(refusal.clone()))
                    || (self.doubt && !retry::settles(safety, code));
                Error::Server {
                    code,
                    status: refusal.status,
                    message: refusal.message,
                    details: refusal.details,
                    outcome_unknown: in_doubt,
                }
            }
        }
    }

    /// The error for a call that has reached its deadline. `last` is the failure of its final attempt.
    fn out_of_time(&self, last: Option<Failure>) -> Error {
        match last {
            Some(Failure::Unreachable { .. }) if !self.doubt => self.no_connection(),
            Some(Failure::Refused(refusal)) => self.give_up("", Failure::Refused(refusal)),
            _ => self.timeout(self.doubt),
        }
    }

    /// The last node was unreachable, but another one may have said why the request needs it.
    fn no_connection(&self) -> Error {
        let message = match self.unavailable.values().next() {
            Some(reason) => format!("{NOT_SERVED}: {reason} ({})", self.story()),
            None => self.story(),
        };
        Error::Connect { message }
    }

    fn timeout(&self, outcome_unknown: bool) -> Error {
        Error::Timeout { outcome_unknown, waited: self.started.elapsed(), message: self.story() }
    }

    fn story(&self) -> String {
        if self.told.is_empty() { "nothing was sent".into() } else { self.told.join("; ") }
    }
}

/// A random number for backoff jitter: the low half of a version 4 UUID.
fn random() -> u64 {
    uuid::Uuid::new_v4().as_u64_pair().1
}
