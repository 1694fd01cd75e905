use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use tokio::time::Instant;

use super::order::{IDLE_AFTER, MAX_PASSES, MemoryState, Order, STANDING, Verdict, Waiter, Write};
use super::window::{IMPATIENT_FOR, MAX_WEIGHT, Step, Window};
use super::{REJECTIONS_PER_ROUND, WriteQueue};

const MIN_WRITES: usize = 2;
const MAX_LIMIT: usize = 100 * MAX_WEIGHT;
const LARGE: Write = Write { tenant: 1, size: MAX_WEIGHT, bytes: 0 };
const SMALL: Write = Write { tenant: 1, size: 5, bytes: 0 };
const MIB: usize = 1 << 20;
const MEMORY_BYTES: usize = 100 * MIB;

struct Memory {
    free_bytes: usize,
}

impl MemoryState for Memory {
    fn has_room(&self, bytes: usize, _: Duration) -> bool {
        bytes <= self.free_bytes
    }
}

/// A node whose writes end in the order in which they start. Writes are named by their order of arrival.
struct Node {
    order: Order<usize>,
    now: Instant,
    memory: Memory,
    /// Each write, with its number in the queue.
    writes: Vec<(Write, u64)>,
    running: VecDeque<usize>,
    started: Vec<usize>,
    dropped: Vec<usize>,
}

impl Node {
    fn new() -> Self {
        Node {
            order: Order::new(Window::new(MAX_LIMIT, MIN_WRITES)),
            now: Instant::now(),
            memory: Memory { free_bytes: MEMORY_BYTES },
            writes: Vec::new(),
            running: VecDeque::new(),
            started: Vec::new(),
            dropped: Vec::new(),
        }
    }

    /// A node whose window is full of `write`, and on which `waiting` further ones have stood.
    fn overloaded_by(write: Write, waiting: usize) -> Self {
        let mut node = Node::new();
        node.send_many(write, MIN_WRITES.max(MAX_WEIGHT.div_ceil(write.weight())) + waiting);
        // The started writes keep the log busy.
        node.order.begin_step(write);
        node.now += STANDING;
        node.started.clear();
        node
    }

    /// A node on which the large writes 0 and 1 run.
    fn overloaded(waiting: usize) -> Self {
        Node::overloaded_by(LARGE, waiting)
    }

    fn send_in_session(&mut self, write: Write, session: Option<u64>) -> usize {
        let handle = self.writes.len();
        let waiter = Waiter { write, sources: [None, session], since: self.now, arrival: self.now, handle };
        let (number, _) = self.order.push(waiter);
        self.writes.push((write, number));
        self.dispatch();
        handle
    }

    fn send(&mut self, write: Write) -> usize {
        self.send_in_session(write, None)
    }

    fn send_many(&mut self, write: Write, count: usize) {
        for _ in 0..count {
            self.send(write);
        }
    }

    fn disconnect(&mut self, write: usize) {
        self.order.abandon(self.writes[write].1, self.now);
        self.dispatch();
    }

    fn finish(&mut self, count: usize) {
        for _ in 0..count {
            let Some(write) = self.running.pop_front() else { return };
            let (write, _) = self.writes[write];
            self.memory.free_bytes += write.bytes;
            self.order.finish(write, Duration::ZERO);
            self.dispatch();
        }
    }

    /// Ends a command of `write` that has taken `latency`, within a write that has taken `total`.
    fn step(&mut self, write: Write, latency: Duration, total: Duration, is_given_up: bool) {
        let end = self.now + total;
        let step = Step { write_started: self.now, started: end - latency, is_given_up };
        self.order.begin_step(write);
        self.order.end_step(write, step, STANDING, end);
    }

    fn wait(&mut self, time: Duration) {
        self.now += time;
        self.dispatch();
    }

    fn dispatch(&mut self) {
        while let Some(verdict) = self.order.pop(self.now, &self.memory) {
            match verdict {
                Verdict::Start(write, Write { bytes, .. }) => {
                    self.memory.free_bytes -= bytes;
                    self.running.push_back(write);
                    self.started.push(write);
                }
                Verdict::Drop(write) => self.dropped.push(write),
            }
        }
    }
}

#[test]
fn patient_clients_keep_their_order() {
    let mut node = Node::overloaded(20);
    node.finish(usize::MAX);
    assert_eq!(node.started, Vec::from_iter(2..22));
}

#[test]
fn the_newest_go_first_after_a_disconnect_and_the_oldest_has_a_share() {
    let mut node = Node::overloaded(20);
    node.disconnect(5);
    node.finish(usize::MAX);

    let (passing, rest) = node.started.split_at(MAX_PASSES as usize);
    assert_eq!(passing, Vec::from_iter((7..22).rev()));
    assert_eq!(rest, [2, 6, 4, 3]);
    assert_eq!(node.dropped, [5]);
}

#[test]
fn the_newest_go_first_if_clients_give_up_only_after_their_start() {
    let mut node = Node::overloaded(5);
    node.order.note_impatience(LARGE, STANDING, node.now);
    node.finish(usize::MAX);
    assert_eq!(node.started, [6, 5, 4, 3, 2]);
}

#[test]
fn a_client_that_has_outwaited_the_impatient_ones_is_not_passed() {
    let mut node = Node::overloaded(5);
    let impatient = node.send(LARGE);
    node.disconnect(impatient);
    node.finish(usize::MAX);
    assert_eq!(node.started, Vec::from_iter(2..8));
}

#[test]
fn the_order_returns_once_no_client_gives_up() {
    let mut node = Node::overloaded(5);
    node.now += 10 * IMPATIENT_FOR;
    node.disconnect(3);
    node.finish(1);
    node.now += IMPATIENT_FOR;
    node.finish(usize::MAX);
    assert_eq!(node.started, [6, 2, 4, 5]);
}

#[test]
fn an_abandoned_write_of_any_size_is_dropped_once_it_has_stood() {
    for size in [5, 34, 104, 4_004, 100_000] {
        let write = Write { size, ..SMALL };
        let mut node = Node::overloaded_by(write, 1);
        let standing = node.writes.len() - 1;
        let recent = node.send(write);
        node.disconnect(standing);
        node.disconnect(recent);
        assert_eq!(node.dropped, [standing], "size {size}");

        node.wait(STANDING);
        assert_eq!(node.dropped, [standing, recent], "size {size}");
        assert!(node.started.is_empty());
    }
}

#[test]
fn an_abandoned_write_whose_turn_comes_before_it_has_stood_runs() {
    let mut node = Node::overloaded(0);
    let abandoned = node.send(LARGE);
    node.disconnect(abandoned);
    node.wait(STANDING / 2);
    node.finish(1);
    assert_eq!(node.started, [abandoned]);
}

#[test]
fn a_small_write_follows_a_recently_abandoned_one_of_its_tenant_only() {
    let mut node = Node::overloaded(0);
    let abandoned = node.send(LARGE);
    node.disconnect(abandoned);
    let other = node.send(Write { tenant: 2, ..SMALL });
    assert_eq!(node.started, [other]);

    let small = node.send(SMALL);
    assert_eq!(node.started, [other, abandoned, small]);
}

#[test]
fn a_write_outside_the_queue_drops_the_earlier_abandoned_ones_of_its_tenant() {
    let mut node = Node::overloaded(0);
    let abandoned = node.send(LARGE);
    let unnoticed = node.send(LARGE);
    node.disconnect(abandoned);
    node.order.note_start(2);
    node.dispatch();
    assert!(node.dropped.is_empty());

    node.order.note_start(LARGE.tenant);
    let later = node.send(LARGE);
    node.disconnect(unnoticed);
    node.disconnect(later);
    node.finish(usize::MAX);
    assert_eq!(node.dropped, [abandoned, unnoticed]);
    assert_eq!(node.started, [later]);
}

#[test]
fn only_modest_writes_pass_one_that_lacks_memory() {
    let mut node = Node::new();
    let needing = |tenant, mebibytes| Write { tenant, bytes: mebibytes * MIB, ..LARGE };
    for (tenant, mebibytes) in [(1, 60), (2, 60), (3, 10), (4, 2)] {
        node.send(needing(tenant, mebibytes));
    }
    assert_eq!(node.started, [0, 3]);

    node.finish(1);
    assert_eq!(node.started, [0, 3, 1, 2]);
}

#[test]
fn a_write_that_lacks_memory_keeps_the_order_of_its_session() {
    let mut node = Node::new();
    node.send(Write { tenant: 2, bytes: MEMORY_BYTES, ..LARGE });
    let earlier = node.send_in_session(Write { bytes: 10 * MIB, ..LARGE }, Some(7));
    let later = node.send_in_session(SMALL, Some(7));
    let unrelated = node.send(Write { size: 50, ..SMALL });
    assert_eq!(node.started, [0, unrelated]);

    node.finish(1);
    assert_eq!(node.started, [0, unrelated, earlier, later]);
}

#[test]
fn writes_that_leave_the_log_unused_do_not_fill_the_window() {
    let mut node = Node::overloaded(6);
    node.wait(10 * IDLE_AFTER);
    assert!(node.started.is_empty());

    let step = Step { write_started: node.now, started: node.now - STANDING, is_given_up: false };
    node.order.end_step(LARGE, step, STANDING, node.now);
    node.wait(IDLE_AFTER);
    assert_eq!(node.started, [2, 3]);
    node.wait(IDLE_AFTER);
    assert_eq!(node.started, Vec::from_iter(2..8));
}

#[test]
fn a_recent_write_that_was_passed_is_dropped_when_its_client_leaves() {
    let mut node = Node::overloaded(0);
    let passed = node.send(LARGE);
    node.send(SMALL);
    node.disconnect(passed);
    assert_eq!(node.dropped, [passed]);
}

#[test]
fn other_tenants_and_smaller_writes_do_not_wait_for_large_ones() {
    let mut node = Node::overloaded(10);
    (2..40).for_each(|tenant| node.send_many(Write { tenant, ..LARGE }, 1));
    assert!((4..8).contains(&node.started.len()), "{:?}", node.started);

    let small = node.send(Write { size: 100, ..LARGE });
    assert_eq!(node.started.last(), Some(&small));
}

#[test]
fn many_single_writes_run_beside_a_loader_of_their_tenant() {
    let mut node = Node::overloaded(10);
    node.send_many(SMALL, 300);
    assert_eq!(node.started.len(), 200);
}

#[test]
fn tenants_take_turns_whatever_their_connections() {
    let mut node = Node::overloaded(100);
    node.send_many(Write { tenant: 2, ..LARGE }, 10);
    node.finish(19);
    assert_eq!(node.started.iter().filter(|write| node.writes[**write].0.tenant == 2).count(), 10);
}

/// The writes that run once the window has adapted. A command takes the round trip, or the time to apply all started ones.
fn running_after_steps(write: Write, round_trip: Duration, cost: Duration, is_given_up: bool) -> usize {
    let mut node = Node::new();
    node.send_many(write, 5_000);
    for _ in 0..5_000 {
        let latency = round_trip.max(cost * node.running.len() as u32);
        node.step(write, latency, latency, is_given_up);
        node.finish(1);
        node.send(write);
    }
    node.running.len()
}

#[test]
fn the_window_follows_the_latency_of_commands() {
    let ms = Duration::from_millis;
    let medium = Write { size: 100, ..LARGE };
    for (write, round_trip, cost, expected) in
        [(medium, ms(1), ms(1), 80..125), (medium, ms(60), ms(1), 80..125), (SMALL, ms(60), ms(1) / 10, 800..1_250)]
    {
        let running = running_after_steps(write, round_trip, cost, false);
        assert!(expected.contains(&running), "{write:?}, {cost:?}: {running}");
    }
}

#[test]
fn the_window_gets_narrow_only_while_clients_give_up() {
    let running = |write, is_given_up| running_after_steps(write, Duration::ZERO, 5 * STANDING, is_given_up);
    let medium = Write { size: 100, ..LARGE };
    assert_eq!([running(medium, false), running(medium, true)], [10, MIN_WRITES]);
    assert_eq!([running(SMALL, false), running(SMALL, true)], [200, 26]);
}

#[test]
fn quick_writes_that_do_not_wait_admit_no_more_slow_ones() {
    let mut node = Node::overloaded(10);
    node.send(SMALL);
    for _ in 0..1_000 {
        node.step(SMALL, STANDING / 100, STANDING / 100, false);
    }
    node.dispatch();
    assert_eq!(node.started.len(), 1);
}

#[test]
fn the_window_follows_whole_writes_only_while_clients_give_up() {
    let mut node = Node::new();
    node.send_many(LARGE, 30);
    let mut running_after_steps = |is_given_up| {
        for _ in 0..30 {
            node.step(LARGE, STANDING / 2, 30 * STANDING, is_given_up);
            node.finish(1);
            node.send(LARGE);
        }
        node.running.len()
    };
    assert!(running_after_steps(false) > 20);
    running_after_steps(true);
    assert_eq!(running_after_steps(true), MIN_WRITES);
}

#[tokio::test]
async fn started_writes_take_steps_between_early_rejections() {
    let queue = Arc::new(WriteQueue::new(2, MEMORY_BYTES));
    let rejections = (0..100 * REJECTIONS_PER_ROUND).map(|_| {
        let queue = queue.clone();
        tokio::spawn(async move { queue.turn_to_reject().await })
    });
    let rejections: Vec<_> = rejections.collect();

    let write = tokio::spawn(async move {
        for _ in 0..10 {
            tokio::task::yield_now().await;
        }
        rejections
    });
    let rejections = write.await.unwrap();
    assert!(!rejections.last().unwrap().is_finished());

    for rejection in rejections {
        rejection.await.unwrap();
    }
}

proptest! {
    #[test]
    fn every_write_ends_in_the_order_of_its_session_and_only_abandoned_ones_are_dropped(
        steps in prop::collection::vec((0..8_u8, 0..2_u64, 0..12_u64), 0..400),
    ) {
        let mut node = Node::new();
        let mut sessions = Vec::new();
        // The writes that were abandoned before the start at each position.
        let mut abandoned = Vec::new();
        for (action, tenant, choice) in steps {
            match action {
                0..=4 => {
                    let write = [SMALL, SMALL, LARGE, LARGE, Write { size: 300, ..LARGE }];
                    let bytes = [0, MIB, 40 * MIB][choice as usize % 3];
                    sessions.push((choice < 3).then_some(10 * tenant + choice));
                    node.send_in_session(Write { tenant, bytes, ..write[action as usize] }, sessions[sessions.len() - 1]);
                }
                5 => node.finish(1),
                6 => node.now += STANDING / 2,
                _ => {
                    let write = node.writes.len().saturating_sub(choice as usize + 1);
                    if write < node.writes.len() {
                        abandoned.push((write, node.started.len()));
                        node.disconnect(write);
                    }
                }
            }
        }
        node.finish(usize::MAX);

        let ended: BTreeSet<_> = node.started.iter().chain(&node.dropped).collect();
        prop_assert_eq!(ended.len(), node.writes.len());
        prop_assert_eq!(node.started.len() + node.dropped.len(), node.writes.len());
        prop_assert_eq!(node.order.load(), 0);
        prop_assert!(node.dropped.iter().all(|dropped| abandoned.iter().any(|(write, _)| write == dropped)));

        for (position, &later) in node.started.iter().enumerate() {
            for &earlier in node.started[position..].iter().filter(|earlier| **earlier < later) {
                let start = node.started.iter().position(|write| *write == earlier).unwrap();
                let was_abandoned = abandoned.iter().any(|(write, since)| *write == earlier && *since <= start);
                prop_assert!(sessions[earlier].is_none() || sessions[earlier] != sessions[later]);
                prop_assert!(node.writes[earlier].0.tenant != node.writes[later].0.tenant || !was_abandoned);
            }
        }
    }
}
