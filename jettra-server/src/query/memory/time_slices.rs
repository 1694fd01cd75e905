//! Lets long queries share one slot per core.
//!
//! The operating system divides the cores among all threads that can run, so many long queries would starve consensus
//! and short queries. A query runs freely for a moment. It then needs a slot, and gives it up after each slice while others
//! wait. CockroachDB schedules its elastic work in this way.

use std::collections::VecDeque;
use std::thread::{self, Thread};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The time that a query runs without a slot.
const GRACE: Duration = Duration::from_millis(4);
const SLICE: Duration = Duration::from_millis(10);
/// A slot is lost after this time without a check, because its holder may be waiting for something else.
const MAX_HOLD: Duration = Duration::from_millis(250);

pub(super) struct TimeSlices {
    slots: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The ticket of each holder, and the start of its slice.
    holders: Vec<(u64, Instant)>,
    waiters: VecDeque<(u64, Thread)>,
    next_ticket: u64,
}

impl State {
    fn wake_first(&self) {
        if let Some((_, thread)) = self.waiters.front() {
            thread.unpark();
        }
    }
}

/// One query's use of the slots.
#[derive(Default)]
pub(super) struct Turn {
    /// When the query must next ask for a slot; `None` before its first check.
    due: Option<Instant>,
    ticket: Option<u64>,
}

impl TimeSlices {
    pub fn new(slots: usize) -> Self {
        TimeSlices { slots, state: Mutex::default() }
    }

    /// Blocks while it is the turn of other queries. `check` ends the wait with its error.
    pub fn share<E>(&self, turn: &mut Turn, check: impl Fn() -> Result<(), E>) -> Result<(), E> {
        let now = Instant::now();
        if now < *turn.due.get_or_insert(now + GRACE) {
            return Ok(());
        }

        let mut state = self.state.lock();
        state.holders.retain(|(ticket, _)| Some(*ticket) != turn.ticket);
        state.next_ticket += 1;
        let ticket = state.next_ticket;
        turn.ticket = Some(ticket);
        state.wake_first();
        state.waiters.push_back((ticket, thread::current()));

        loop {
            let now = Instant::now();
            state.holders.retain(|(_, since)| now - *since < MAX_HOLD);
            if state.holders.len() < self.slots && state.waiters.pop_front_if(|(first, _)| *first == ticket).is_some() {
                state.holders.push((ticket, now));
                state.wake_first();
                turn.due = Some(now + SLICE);
                return Ok(());
            }

            drop(state);
            thread::park_timeout(MAX_HOLD / 4);
            check().inspect_err(|_| self.end(turn))?;
            state = self.state.lock();
        }
    }

    /// Gives up the slot of a query that ends or is about to block.
    pub fn end(&self, turn: &mut Turn) {
        let Some(ticket) = std::mem::take(turn).ticket else { return };

        let mut state = self.state.lock();
        state.holders.retain(|(other, _)| *other != ticket);
        state.waiters.retain(|(other, _)| *other != ticket);
        state.wake_first();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn overdue() -> Turn {
        Turn { due: Some(Instant::now()), ticket: None }
    }

    #[test]
    fn a_short_query_needs_no_slot_and_a_canceled_one_leaves_the_queue() {
        let slices = TimeSlices::new(0);
        assert_eq!(slices.share(&mut Turn::default(), || Err("canceled")), Ok(()));
        assert_eq!(slices.share(&mut overdue(), || Err("canceled")), Err("canceled"));
        assert!(slices.state.lock().waiters.is_empty());
    }

    #[test]
    fn long_queries_take_turns_in_the_slots() {
        let slices = TimeSlices::new(2);
        thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    let mut turn = overdue();
                    for _ in 0..5 {
                        slices.share(&mut turn, || Ok::<(), ()>(())).unwrap();
                        assert!(slices.state.lock().holders.len() <= 2);
                        thread::sleep(SLICE);
                    }
                    slices.end(&mut turn);
                });
            }
        });
        assert!(slices.state.lock().holders.is_empty());
    }

    #[test]
    fn a_holder_that_blocks_loses_its_slot() {
        let slices = TimeSlices::new(1);
        for _ in 0..2 {
            slices.share(&mut overdue(), || Ok::<(), ()>(())).unwrap();
        }
        assert_eq!(slices.state.lock().holders.len(), 1);
    }
}
