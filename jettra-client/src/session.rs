//! Session sequence numbers, which let the server apply a retried write only once.
//!
//! A session is a random id and a counter. A write carries its number, and the number up to which all writes are settled
//! (`Jettra-Session: <id>;<sequence>;<acknowledged>`). The cluster stores the results above that number, so a retry gets
//! the first result. It rejects numbers at or below it, so a delayed copy of a request has no effect.
//!
//! One slow write stops the acknowledged number, and with it the session's window. Later writes then use another session.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::{Semaphore, SemaphorePermit};
use uuid::Uuid;

/// The maximum distance between a session's newest and acknowledged sequence numbers. Nodes allow 256.
const WINDOW: u64 = 128;

/// The sessions of one client.
#[derive(Debug)]
pub(crate) struct Sessions {
    list: Mutex<SessionList>,
    /// One permit for each unsettled write. A full session has at least one, so this also limits the sessions.
    unsettled: Semaphore,
}

#[derive(Debug)]
struct SessionList {
    sessions: Vec<Session>,
    /// Used until it is full, so that a write fences an abandoned one before it.
    current: usize,
}

#[derive(Debug)]
struct Session {
    id: Uuid,
    last: u64,
    /// Every number up to this one is settled.
    acknowledged: u64,
    /// The settled numbers above `acknowledged`.
    ahead: BTreeSet<u64>,
}

impl Session {
    fn new() -> Session {
        Session { id: Uuid::new_v4(), last: 0, acknowledged: 0, ahead: BTreeSet::new() }
    }

    fn is_full(&self) -> bool {
        self.last - self.acknowledged >= WINDOW
    }

    /// Records that `number` will not be sent again.
    fn settle(&mut self, number: u64) {
        self.ahead.insert(number);
        while self.ahead.remove(&(self.acknowledged + 1)) {
            self.acknowledged += 1;
        }
    }
}

impl Sessions {
    pub(crate) fn new(max_unsettled: usize) -> Sessions {
        let list = SessionList { sessions: vec![Session::new()], current: 0 };
        Sessions { list: Mutex::new(list), unsettled: Semaphore::new(max_unsettled) }
    }

    /// Numbers a write. It waits only if too many writes are unsettled.
    pub(crate) async fn begin(&self) -> Ticket<'_> {
        // `acquire` fails only on a closed semaphore, and this one is never closed.
        let permit = self.unsettled.acquire().await.ok();

        let mut list = self.list();
        if list.sessions[list.current].is_full() {
            list.current = list.sessions.iter().position(|session| !session.is_full()).unwrap_or(list.sessions.len());
            if list.current == list.sessions.len() {
                list.sessions.push(Session::new());
            }
        }

        let index = list.current;
        let session = &mut list.sessions[index];
        debug_assert!(!session.is_full());
        session.last += 1;
        Ticket { sessions: self, index, number: session.last, _permit: permit }
    }

    fn list(&self) -> MutexGuard<'_, SessionList> {
        self.list.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The number of one write. Dropping it settles the write: it has a response, or its caller no longer waits.
#[derive(Debug)]
pub(crate) struct Ticket<'a> {
    sessions: &'a Sessions,
    index: usize,
    number: u64,
    _permit: Option<SemaphorePermit<'a>>,
}

impl Ticket<'_> {
    /// The current value of `Jettra-Session`.
    pub(crate) fn header(&self) -> String {
        let session = &self.sessions.list().sessions[self.index];
        format!("{};{};{}", session.id.simple(), self.number, session.acknowledged)
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.sessions.list().sessions[self.index].settle(self.number);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn the_mark_stops_before_the_first_unsettled_number() {
        let mut session = Session::new();
        for (number, acknowledged) in [(2, 0), (4, 0), (1, 2), (3, 4), (5, 5)] {
            session.settle(number);
            assert_eq!(session.acknowledged, acknowledged);
        }
        assert!(session.ahead.is_empty());
    }

    #[tokio::test]
    async fn a_header_names_session_number_and_mark() {
        let sessions = Sessions::new(2);
        let id = sessions.list().sessions[0].id.simple();
        let first = sessions.begin().await;
        let second = sessions.begin().await;
        assert_eq!(second.header(), format!("{id};2;0"));
        assert!(sessions.begin().now_or_never().is_none());

        drop(first);
        assert_eq!(second.header(), format!("{id};2;1"));
    }

    #[tokio::test]
    async fn a_stuck_write_delays_no_other_and_its_session_is_reused() {
        let sessions = Sessions::new(2);
        for _ in 0..5 {
            let stuck = sessions.begin().await;
            for _ in 0..3 * WINDOW {
                let header = sessions.begin().await.header();
                let numbers: Vec<u64> = header.split(';').skip(1).map(|number| number.parse().unwrap()).collect();
                assert!(numbers[0] - numbers[1] <= WINDOW, "{header}");
            }
            drop(stuck);
        }
        assert_eq!(sessions.list().sessions.len(), 2);
    }
}
