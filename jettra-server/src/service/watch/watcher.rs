//! The task that serves one change stream.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::Position;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::broadcast::{Broadcast, Event, Receiver, Taken};
use super::filter::WatchFilter;
use super::format::EventFormat;
use super::memory::{Memory, Step};
use super::outbox::Outbox;
use crate::cluster::{Cluster, Stop};
use crate::error::{Error, Result};
use crate::limits;
use crate::planted::inject;
use crate::service::access::Grant;
use crate::service::budgets::quotas::QuotaPermit;
use crate::service::frame::{Documents, Feed};
use crate::service::watch::change_selection::Selection;
use crate::state::ChangesLimit;
use crate::sys::log_limiter::LogLimiter;

/// A client that leaves an event unread for this long is disconnected if other watchers wait for memory.
const SLOW: Duration = Duration::from_secs(20);
/// The amount that one watcher reads per step.
const READ_LIMIT: ChangesLimit = ChangesLimit { records: 1024, bytes: 64 << 10 };

/// The task that sends changes to one client.
pub(super) struct Watcher {
    pub format: &'static EventFormat,
    pub cluster: Arc<Cluster>,
    pub broadcast: Arc<Broadcast>,
    pub memory: Arc<Memory>,
    pub selection: Arc<Selection>,
    /// The filter on saved documents; `None` sends all of them.
    pub filter: Option<Arc<WatchFilter>>,
    pub grant: Grant,
    pub feed: Feed,
    /// All changes up to this position have been sent.
    pub position: Position,
    /// The time of the last event, or `None` before the first.
    pub last_sent: Option<Instant>,
    pub outbox: Arc<Outbox>,
    pub disconnect_log: LogLimiter,
    pub _permits: (OwnedSemaphorePermit, QuotaPermit),
}

/// Why a watch ends.
enum End {
    /// The client has stalled, or reads too slowly while other watchers wait for memory.
    Lagging,
    /// The changes after the watcher's position are no longer retained.
    Compacted { oldest: u64 },
    /// The node stopped, was removed, failed or is in quarantine, or the client disconnected or lost its permission. The
    /// client learns the reason when it reconnects.
    Closed,
    /// Reading or filtering the changes failed.
    Broken,
}

/// A guard that aborts the stream if the watcher exits without ending it, for example in a panic.
struct AbortGuard(Arc<Outbox>);

impl Drop for AbortGuard {
    fn drop(&mut self) {
        self.0.break_off();
        metrics::gauge!("jettra_watchers").decrement(1.0);
    }
}

impl From<Error> for End {
    fn from(_: Error) -> Self {
        End::Closed
    }
}

impl Watcher {
    pub async fn run(mut self) {
        metrics::gauge!("jettra_watchers").increment(1.0);
        let _ending = AbortGuard(self.outbox.clone());
        let (outbox, memory) = (self.outbox.clone(), self.memory.clone());
        let mut stop = self.cluster.stopped();
        let end = tokio::select! {
            end = self.send_changes() => end,
            // An error means that the node dropped the sender, which also ends the watch.
            _ = stop.wait_for(|stop| *stop != Stop::Running) => End::Closed,
            () = outbox.abandoned() => End::Closed,
            () = blocks_others(&outbox, &memory) => End::Lagging,
        };
        match end {
            End::Lagging => {
                let (user, position) = (self.grant.user().to_owned(), self.position.to_string());
                // Rate-limit the log, because the client may reconnect immediately and lag again.
                self.disconnect_log.log(move |times| {
                    tracing::info!(times, user, position, "disconnected a watcher that reads too slowly");
                });
                outbox.cut(Bytes::from_static(self.format.lagging));
            }
            End::Compacted { oldest } => outbox.end((self.format.compacted)(oldest)),
            End::Closed => outbox.end(Bytes::new()),
            End::Broken => outbox.break_off(),
        }
    }

    async fn send_changes(&mut self) -> End {
        loop {
            // Catch up before subscribing, because that may take long. Then close the gap to the start of the broadcast.
            let near = async {
                let now = self.state()?.applied().rev;
                self.catch_up(now).await?;
                let (seat, begins) = self.broadcast.join(&self.cluster, self.selection.clone())?;
                inject!(SkipAChange => self.position = self.position.max(Position::after(begins)));
                self.catch_up(begins).await?;
                Ok(seat)
            };
            let followed = match near.await {
                Ok(seat) => self.follow(&seat).await,
                Err(end) => Err(end),
            };
            if let Err(end) = followed {
                return end;
            }
        }
    }

    /// Returns the current state, if the node still serves it and the user is still authorized.
    fn state(&self) -> Result<Documents, End> {
        let state = self.feed.documents(&self.cluster)?;
        self.grant.check(&state).map_or(Err(End::Closed), |()| Ok(state))
    }

    /// Sends the changes up to revision `upto`, reading them from the state.
    async fn catch_up(&mut self, upto: u64) -> Result<(), End> {
        while self.position < Position::after(upto) {
            if self.last_sent.is_none_or(|at| at.elapsed() >= limits::WATCH_PROGRESS) {
                self.send_progress().await?;
            }
            let memory = self.memory.clone();
            let turn = self.with_progress(memory.turn()).await?;
            let state = self.state()?;
            let selection = self.selection.clone();
            let after = self.position;
            let read = move || selection.read(&state, after, upto, READ_LIMIT);
            let read = match turn {
                Ok(turn) => self.with_progress(turn.read(read)).await?,
                Err(e) => Err(e),
            };
            match read {
                Ok(Step::Run { events, through }) => {
                    self.state()?;
                    self.send_matching(events.into_iter().map(|(changed, text)| Event::new(&changed, text))).await?;
                    self.position = through;
                }
                Ok(Step::Compacted { oldest }) => return Err(End::Compacted { oldest }),
                Err(e) => {
                    tracing::error!(error = e, "aborted a change stream");
                    return Err(End::Broken);
                }
            }
        }
        Ok(())
    }

    /// Tells what the broadcast brings, until this watcher has fallen behind it.
    async fn follow(&mut self, seat: &Receiver) -> Result<(), End> {
        loop {
            match seat.take() {
                Taken::Changes(changes) => {
                    self.state()?;
                    let through = changes.back().map_or(self.position, |last| last.position.max(self.position));
                    let last_sent = self.position;
                    let new = changes.into_iter().filter(|changed| changed.position > last_sent);
                    self.send_matching(new).await?;
                    self.position = through;
                    if self.last_sent.is_none_or(|at| at.elapsed() >= limits::WATCH_PROGRESS) {
                        self.send_progress().await?;
                    }
                }
                Taken::Nothing { through } => {
                    self.position = self.position.max(Position::after(through));
                    let due = self.last_sent.map_or_else(Instant::now, |at| at + limits::WATCH_PROGRESS);
                    if tokio::time::timeout_at(due, seat.wake()).await.is_err() {
                        self.state()?;
                        self.send_progress().await?;
                    }
                }
                Taken::Behind => return Ok(()),
                Taken::Closed => return Err(End::Closed),
            }
        }
    }

    /// Sends the events that match the filter.
    async fn send_matching(&mut self, events: impl Iterator<Item = Event>) -> Result<(), End> {
        let mut events: Vec<_> = events.collect();
        if let Some(filter) = self.filter.clone().filter(|_| !events.is_empty()) {
            let (places, format) = (self.memory.filters.clone(), self.format);
            let place = self.with_progress(places.acquire_owned()).await?.map_err(|_| End::Closed)?;
            // A filter may be slow, so it must not run on the shared async threads.
            let filtered = self.cluster.environment().blocking.spawn(move || {
                let _place = place;
                events.retain_mut(|event| {
                    // A document that is deleted or no longer retained may have matched.
                    let Some(document) = (format.document)(&event.text) else { return true };
                    filter.matches(document, event.model).unwrap_or_else(|error| {
                        event.text = (format.undecided)(event.position, &event.text, &error);
                        true
                    })
                });
                events
            });
            events = self.with_progress(filtered).await?.map_err(|_| End::Broken)?;
        }
        for Event { position, text, .. } in events {
            self.send(text).await?;
            self.position = position;
        }
        Ok(())
    }

    /// Awaits `wait`, and meanwhile sends progress events so that the client knows that the node is alive.
    async fn with_progress<T>(&mut self, wait: impl Future<Output = T>) -> Result<T, End> {
        tokio::pin!(wait);
        loop {
            match tokio::time::timeout(limits::WATCH_PROGRESS, &mut wait).await {
                Ok(came) => return Ok(came),
                Err(_) => self.send_progress().await?,
            }
        }
    }

    async fn send_progress(&mut self) -> Result<(), End> {
        let applied = self.state()?.applied();
        let base = applied.rev - applied.index.unwrap_or(applied.rev);
        self.send((self.format.progress)(self.position, self.position.rev.saturating_sub(base))).await
    }

    async fn send(&mut self, text: Bytes) -> Result<(), End> {
        if !self.outbox.put(text, limits::shortened_in_tests(limits::WATCH_IDLE)).await {
            return Err(End::Lagging);
        }
        self.last_sent = Some(Instant::now());
        Ok(())
    }
}

/// Completes when there is memory pressure and this client has left an event unread for [`SLOW`].
async fn blocks_others(outbox: &Outbox, memory: &Memory) {
    while !memory.is_pressed() || outbox.waits_for() < SLOW {
        tokio::time::sleep(limits::WATCH_PROGRESS).await;
    }
}
