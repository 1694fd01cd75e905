//! The connections to one peer.
//!
//! Votes and heartbeats time out sooner than a slow resolver or proxy opens a connection. An *attempt* to open one is
//! therefore a task of its own, and a call takes whichever connection becomes available first.
//!
//! A proxy may accept a connection at once and delay the first request, whose timeout would close it. Unless the link
//! is known to be fast, an attempt therefore includes a probe. On a slow link the pool also keeps spare connections,
//! so that a new leader can open its replication streams before the followers' election timeouts.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use reqwest::{Body, Response};
use rustls::ClientConfig;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::PeerError;
use super::connection::{Connection, Endpoint, explain};
use crate::limits::{PEER_CONNECT, PEER_FIRST_CONTACT};
use crate::sys::environment::Environment;
use crate::sys::task;

/// A connection that may lead to the wrong node is replaced at this age, so that its name is resolved again.
const MAX_DOUBTFUL_AGE: Duration = Duration::from_secs(4);
/// A setup of this length is slow. It is also the wait for a peer that does not answer TCP handshakes.
const SLOW: Duration = Duration::from_secs(1);
/// While attempts get no response, the interval between further ones doubles from [`SLOW`] up to this.
const MAX_BACKOFF: Duration = Duration::from_secs(4);
/// The interval at which a slow setup is measured again.
const REMEASURE: Duration = Duration::from_secs(20);
/// Enough for two replication streams, a snapshot and a few calls.
const SPARES: usize = 6;
/// The concurrent attempts that waiting calls can cause.
const MAX_ATTEMPTS: usize = 32;
const MAX_IDLE_CONNECTIONS: usize = 128;
/// Shorter than the peer's [`crate::limits::HEAD`], after which it closes an idle connection.
const MAX_IDLE_TIME: Duration = Duration::from_secs(25);

/// The TLS configuration for new connections.
pub(super) type SharedTls = Arc<RwLock<Arc<ClientConfig>>>;

/// How long a caller waits for a connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wait {
    /// Beyond [`SLOW`] only if the peer or its proxy accepts connections, so that a write can go to another node.
    Call,
    /// Until the peer has been silent for [`PEER_FIRST_CONTACT`].
    FirstContact,
}

pub(super) struct Pool {
    pub url: String,
    pub endpoint: Endpoint,
    tls: SharedTls,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The longest idle first.
    idle: VecDeque<Connection>,
    /// The calls that wait, oldest first. Each belongs to a request or a task, which limits their number.
    waiting: VecDeque<oneshot::Sender<Result<Connection, String>>>,
    /// The running attempts, by ascending number.
    attempts: BTreeMap<u64, Attempt>,
    next_attempt: u64,
    /// See [`Connection::generation`].
    generation: u64,
    /// See [`Pool::set_doubtful`].
    is_doubtful: bool,
    /// Whether attempts need no probe.
    is_fast: bool,
    /// The successful attempt that started last; `None` after a failure.
    measured: Option<Measurement>,
}

struct Attempt {
    started: Instant,
    /// Whether the TCP handshake has completed.
    is_accepted: bool,
    /// Whether a slow attempt had succeeded before this one started.
    follows_slow: bool,
}

struct Measurement {
    started: Instant,
    took: Duration,
    /// Whether it is the second slow one in a row. A single one may have waited for a frozen or partitioned peer.
    is_confirmed: bool,
}

impl State {
    fn is_slow(&self) -> bool {
        self.measured.as_ref().is_some_and(|measured| measured.took >= SLOW)
    }

    /// Whether a call should continue to wait for a connection.
    fn is_promising(&self, wait: Wait) -> bool {
        let mut attempts = self.attempts.values();
        self.is_slow()
            || match wait {
                Wait::Call => attempts.any(|attempt| attempt.is_accepted),
                Wait::FirstContact => attempts.all(|attempt| attempt.started.elapsed() < PEER_FIRST_CONTACT),
            }
    }

    /// The number of attempts to start now.
    fn missing_attempts(&self, has_slow_lookups: bool) -> usize {
        let is_delayed = |attempt: &Attempt| attempt.is_accepted && attempt.started.elapsed() >= SLOW;
        let needs_spares = self.is_slow() || !self.is_fast && self.attempts.values().any(is_delayed);
        let spares = if needs_spares { SPARES.saturating_sub(self.idle.len()) } else { 0 };
        let needed = self.waiting.len().clamp(spares, MAX_ATTEMPTS);

        // Attempts that a later one has overtaken may never complete.
        let is_current = |started: &Instant| self.measured.as_ref().is_none_or(|last| *started + SLOW > last.started);
        let running: Vec<Instant> = self.attempts.values().map(|attempt| attempt.started).filter(is_current).collect();
        let is_another_due = match (running.first().zip(running.last()), &self.measured) {
            (Some((first, last)), _) => {
                !self.waiting.is_empty() && last.elapsed() >= last.duration_since(*first).clamp(SLOW, MAX_BACKOFF)
            }
            (None, Some(last)) if self.is_slow() && !last.is_confirmed => true,
            (None, Some(last)) => (self.is_slow() || has_slow_lookups) && last.started.elapsed() >= REMEASURE,
            (None, None) => false,
        };
        needed.saturating_sub(running.len()).max(usize::from(is_another_due))
    }

    /// Gives a connection to the oldest waiting call, or keeps it.
    fn offer(&mut self, mut connection: Connection) {
        let is_too_old = self.is_doubtful && connection.opened.elapsed() >= MAX_DOUBTFUL_AGE;
        if is_too_old || connection.generation != self.generation {
            return;
        }

        connection.idle_since = Instant::now();
        while let Some(call) = self.waiting.pop_front() {
            let Err(Ok(unwanted)) = call.send(Ok(connection)) else { return };
            connection = unwanted;
        }
        if self.idle.len() < MAX_IDLE_CONNECTIONS {
            self.idle.push_back(connection);
        }
    }

    fn measure(&mut self, attempt: &Attempt, was_probed: bool) {
        let took = attempt.started.elapsed();
        if self.measured.as_ref().is_none_or(|last| last.started <= attempt.started) {
            self.is_fast = took < SLOW && (was_probed || self.is_fast);
            self.measured = Some(Measurement { started: attempt.started, took, is_confirmed: attempt.follows_slow });
        }
    }
}

impl Pool {
    pub fn new(url: &str, tls: SharedTls, environment: &Environment) -> Arc<Pool> {
        let endpoint = Endpoint::new(url, environment);
        Arc::new(Pool { url: url.to_owned(), endpoint, tls, state: Mutex::default() })
    }

    /// The time that new connections take, if they are repeatedly slow.
    pub fn slow_setup(&self) -> Option<Duration> {
        self.state.lock().measured.as_ref().filter(|last| last.is_confirmed && last.took >= SLOW).map(|last| last.took)
    }

    /// Closes the idle connections, and the others after their current call, because one has reached the wrong party. Each new
    /// connection resolves the name again.
    pub fn discard_connections(&self) {
        let mut state = self.state.lock();
        state.generation += 1;
        state.idle.clear();
    }

    /// Limits the age of the connections while the node at this URL advertises another. The URL may be an alias, or stale.
    pub fn set_doubtful(&self, is_doubtful: bool) {
        self.state.lock().is_doubtful = is_doubtful;
    }

    /// Sends a request, and returns the head of its response.
    pub async fn send(
        self: &Arc<Self>,
        request: hyper::http::Result<hyper::Request<Body>>,
    ) -> Result<Response, PeerError> {
        let mut request = request.map_err(|e| self.unreachable(e.to_string()))?;
        let started = Instant::now();
        loop {
            let mut connection = self.take(Wait::Call).await?;
            let watch = (!connection.has_responded).then(|| FirstRequest {
                pool: self,
                started: Instant::now(),
                is_complete: false,
            });
            let sent = connection.sender.try_send_request(request).await;
            watch.into_iter().for_each(FirstRequest::complete);

            match sent {
                Ok(response) => {
                    connection.has_responded = true;
                    self.give_back(connection);
                    return Ok(response.map(Body::wrap).into());
                }
                Err(mut error) => match error.take_message() {
                    // The peer has closed an idle connection.
                    Some(unsent) if connection.has_responded && started.elapsed() < PEER_CONNECT => request = unsent,
                    Some(_) => return Err(self.unreachable(explain(&error.into_error()))),
                    None => {
                        return Err(PeerError::NoAnswer { url: self.url.clone(), why: explain(&error.into_error()) });
                    }
                },
            }
        }
    }

    /// Takes a connection. Cancel-safe.
    pub async fn take(self: &Arc<Self>, wait: Wait) -> Result<Connection, PeerError> {
        let started = Instant::now();
        let mut offered = {
            let mut state = self.state.lock();
            if let Some(connection) = self.take_idle(&mut state) {
                self.start_attempts(&mut state);
                return Ok(connection);
            }

            let (call, offered) = oneshot::channel();
            state.waiting.push_back(call);
            state.is_fast &= wait == Wait::Call;
            self.start_attempts(&mut state);
            offered
        };

        loop {
            if let Ok(result) = timeout(SLOW, &mut offered).await {
                return result.map_err(|e| e.to_string()).flatten().map_err(|why| self.unreachable(why));
            }

            let mut state = self.state.lock();
            if !state.is_promising(wait) || started.elapsed() >= PEER_FIRST_CONTACT {
                return Err(self.timed_out(&state, wait));
            }
            self.start_attempts(&mut state);
        }
    }

    fn take_idle(&self, state: &mut State) -> Option<Connection> {
        let tls = self.tls.read();
        state.idle.retain(|idle| !idle.sender.is_closed() && Arc::ptr_eq(&idle.tls, &tls));
        while state.idle.front().is_some_and(|idle| idle.idle_since.elapsed() >= MAX_IDLE_TIME) {
            state.idle.pop_front();
        }
        // Using spare connections in turn keeps them open.
        if state.is_slow() { state.idle.pop_front() } else { state.idle.pop_back() }
    }

    /// Returns a connection, which is reused once its last response has been read.
    pub fn give_back(self: &Arc<Self>, mut connection: Connection) {
        if connection.sender.is_ready() || !connection.has_responded {
            return self.state.lock().offer(connection);
        }

        let pool = self.clone();
        task::spawn(async move {
            if connection.sender.ready().await.is_ok() {
                pool.state.lock().offer(connection);
            }
        });
    }

    fn start_attempts(self: &Arc<Self>, state: &mut State) {
        state.waiting.retain(|call| !call.is_closed());
        for _ in 0..state.missing_attempts(self.endpoint.resolver.delay() >= SLOW) {
            let attempt = Attempt { started: Instant::now(), is_accepted: false, follows_slow: state.is_slow() };
            state.next_attempt += 1;
            state.attempts.insert(state.next_attempt, attempt);
            task::spawn(self.clone().attempt(state.next_attempt, !state.is_fast));
        }
    }

    async fn attempt(self: Arc<Self>, number: u64, needs_probe: bool) {
        let opened = timeout(PEER_CONNECT, self.open(number, needs_probe)).await;
        let mut state = self.state.lock();
        let Some(attempt) = state.attempts.remove(&number) else { return };

        match opened {
            Ok(Ok(connection)) => {
                state.measure(&attempt, needs_probe);
                if let Some(connection) = connection {
                    let generation = state.generation;
                    state.offer(Connection { generation, opened: Instant::now(), ..connection });
                }
                if !state.waiting.is_empty() {
                    self.start_attempts(&mut state);
                }
            }
            // A later attempt has succeeded, and the waiting calls do not depend on this one.
            _ if state.measured.as_ref().is_some_and(|last| last.started >= attempt.started + SLOW) => {}
            Ok(Err(error)) => {
                state.measured = None;
                for call in state.waiting.drain(..) {
                    call.send(Err(explain(&error))).ok();
                }
            }
            Err(_) => state.measured = None,
        }
    }

    /// Returns `None` if the probe got a response but has used up the connection.
    async fn open(&self, number: u64, needs_probe: bool) -> std::io::Result<Option<Connection>> {
        let stream = self.endpoint.connect().await?;
        if let Some(attempt) = self.state.lock().attempts.get_mut(&number) {
            attempt.is_accepted = true;
        }

        let tls = self.tls.read().clone();
        let mut connection = self.endpoint.establish(stream, tls).await?;
        let is_usable = !needs_probe || self.endpoint.probe(&mut connection).await?;
        Ok(is_usable.then_some(connection))
    }

    fn timed_out(&self, state: &State, wait: Wait) -> PeerError {
        if wait == Wait::FirstContact && state.attempts.values().any(|attempt| attempt.is_accepted) {
            let why = format!("timed out after {} s", PEER_FIRST_CONTACT.as_secs());
            return PeerError::NoAnswer { url: self.url.clone(), why };
        }

        let step = if self.endpoint.resolver.is_blocking() { "the host name lookup" } else { "the connection" };
        self.unreachable(format!("{step} timed out"))
    }

    fn unreachable(&self, why: String) -> PeerError {
        PeerError::Unreachable { url: self.url.clone(), why }
    }
}

/// The first request on a connection without a probe. If it is slow or canceled, the next attempts include one.
struct FirstRequest<'a> {
    pool: &'a Pool,
    started: Instant,
    is_complete: bool,
}

impl FirstRequest<'_> {
    fn complete(mut self) {
        self.is_complete = true;
    }
}

impl Drop for FirstRequest<'_> {
    fn drop(&mut self) {
        if !self.is_complete || self.started.elapsed() >= SLOW {
            self.pool.state.lock().is_fast = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt(age_seconds: u64, follows_slow: bool) -> Attempt {
        Attempt { started: Instant::now() - Duration::from_secs(age_seconds), is_accepted: false, follows_slow }
    }

    #[test]
    fn unanswered_attempts_are_shared_and_back_off() {
        let cases: [(&[u64], usize); 5] = [(&[], 1), (&[1], 1), (&[4, 3, 2], 1), (&[9, 5, 1], 0), (&[20, 4], 1)];
        for (ages, expected) in cases {
            let attempts = (0..).zip(ages.iter().map(|age| attempt(*age, false))).collect();
            let state = State { attempts, waiting: [oneshot::channel().0].into(), ..State::default() };
            assert_eq!(state.missing_attempts(false), expected, "{ages:?}");
        }
    }

    #[test]
    fn only_a_slow_link_gets_spares_and_the_latest_attempt_decides() {
        let mut state = State::default();
        state.measure(&attempt(10, false), true);
        assert_eq!((state.is_fast, state.missing_attempts(false)), (false, SPARES));

        state.measure(&attempt(0, true), true);
        state.measure(&attempt(9, false), true);
        assert_eq!((state.is_fast, state.missing_attempts(false)), (true, 0));
    }
}
