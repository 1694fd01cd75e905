use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use tokio::time::Instant;

use super::order::{
    BulkStep, Class, HEAD_START, IDLE_AFTER, IMPATIENT_FOR, MAX_ABANDONED, MAX_PASSES, MAX_WEIGHT, MemoryState, Order,
    STANDING, Verdict, Waiter, Write,
};
use super::{REJECTIONS_PER_ROUND, WriteQueue};

const MIN_WRITES: usize = 2;
const BULK: Write = Write { tenant: 1, class: Class::LongBulk, weight: MAX_WEIGHT, bytes: 0 };
const SMALL: Write = Write { tenant: 1, class: Class::Ordered, weight: 5, bytes: 0 };
const MIB: usize = 1 << 20;
const MEMORY_BYTES: usize = 100 * MIB;

struct Memory {
    is_short: bool,
    free_bytes: usize,
}

impl MemoryState for Memory {
    fn is_short(&self) -> bool {
        self.is_short
    }

    fn has_room(&self, bytes: usize, _: Duration) -> bool {
        bytes <= self.free_bytes
    }
}

/// A node whose writes end in the order in which they start. Writes are named by their order of arrival.
struct Node {
    order: Order<usize>,
    now: Instant,
    memory: Memory,
    max_hold: Duration,
    /// Each write, with its number in the queue.
    writes: Vec<(Write, u64)>,
    running: VecDeque<usize>,
    started: Vec<usize>,
    dropped: Vec<usize>,
}

impl Node {
    fn new() -> Self {
        let now = Instant::now();
        let mut order = Order::new(10 * SMALL.weight, MIN_WRITES, now);
        // The writes keep the log busy.
        order.begin_step();
        Node {
            order,
            now,
            memory: Memory { is_short: false, free_bytes: MEMORY_BYTES },
            max_hold: Duration::MAX,
            writes: Vec::new(),
            running: VecDeque::new(),
            started: Vec::new(),
            dropped: Vec::new(),
        }
    }

    /// A node on which the writes 0 and 1 run, and `waiting` further ones have stood.
    fn overloaded(waiting: usize) -> Self {
        let mut node = Node::new();
        node.send_many(BULK, MIN_WRITES + waiting);
        node.now += STANDING;
        node.started.clear();
        node
    }

    fn send_in_session(&mut self, write: Write, session: Option<u64>) -> usize {
        let handle = self.writes.len();
        let waiter = Waiter {
            write,
            sources: [None, session],
            since: self.now,
            arrival: self.now,
            max_hold: self.max_hold,
            handle,
        };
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
            let (write, number) = self.writes[write];
            self.memory.free_bytes += write.bytes;
            self.order.finish(write, Some(number), Duration::ZERO);
            self.dispatch();
        }
    }

    fn step(&mut self, step: BulkStep, end: Instant) {
        self.order.begin_step();
        self.order.end_step(step, STANDING, end);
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
    node.order.note_impatience(BULK, STANDING, node.now);
    node.finish(usize::MAX);
    assert_eq!(node.started, [6, 5, 4, 3, 2]);
}

#[test]
fn a_client_that_has_outwaited_the_impatient_ones_is_not_passed() {
    let mut node = Node::overloaded(5);
    let impatient = node.send(BULK);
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
fn abandoned_writes_run_in_order_unless_a_waiting_client_passes_them() {
    let mut node = Node::overloaded(5);
    (2..7).for_each(|write| node.disconnect(write));
    // This client may be about to close its connection too.
    node.send(BULK);
    node.finish(usize::MAX);
    assert_eq!(node.started, Vec::from_iter(2..8));
    assert!(node.dropped.is_empty());
}

#[test]
fn a_small_write_follows_a_recently_abandoned_one_and_drops_one_that_has_stood() {
    let mut node = Node::overloaded(1);
    let recent = node.send(BULK);
    node.disconnect(2);
    node.disconnect(recent);
    let small = node.send(SMALL);
    assert_eq!(node.dropped, [2]);
    assert_eq!(node.started, [recent]);

    node.finish(MIN_WRITES);
    assert_eq!(node.started, [recent]);
    node.finish(1);
    assert_eq!(node.started, [recent, small]);
}

#[test]
fn the_head_start_of_an_abandoned_write_is_limited_and_concerns_only_its_tenant() {
    let mut node = Node::overloaded(0);
    let abandoned = node.send(BULK);
    node.disconnect(abandoned);
    let small = node.send(SMALL);
    let other = node.send(Write { tenant: 2, ..SMALL });
    assert_eq!(node.started, [abandoned, other]);
    assert!(!node.order.try_start(SMALL, node.now));

    node.wait(HEAD_START);
    assert_eq!(node.started, [abandoned, other, small]);
}

#[test]
fn a_write_outside_the_queue_ends_the_wait_of_its_tenants_abandoned_ones() {
    let mut node = Node::overloaded(2);
    let recent = node.send(BULK);
    node.disconnect(2);
    node.disconnect(recent);
    node.order.overtake(2);
    node.dispatch();
    assert!(node.started.is_empty() && node.dropped.is_empty());

    node.order.overtake(BULK.tenant);
    node.dispatch();
    node.disconnect(3);
    assert_eq!(node.dropped, [2, 3]);
    assert_eq!(node.started, [recent]);
    assert!(node.order.has_head_start(BULK.tenant, node.now));

    node.finish(usize::MAX);
    assert!(!node.order.has_head_start(BULK.tenant, node.now));
}

#[test]
fn a_write_with_little_time_does_not_wait_for_a_whole_head_start() {
    let mut node = Node::overloaded(0);
    let abandoned = node.send(BULK);
    node.disconnect(abandoned);
    node.max_hold = STANDING;
    let small = node.send(SMALL);
    assert_eq!(node.started, [abandoned]);

    node.wait(STANDING);
    assert_eq!(node.started, [abandoned, small]);
}

#[test]
fn only_modest_writes_pass_one_that_lacks_memory() {
    let mut node = Node::new();
    let needing = |tenant, mebibytes| Write { tenant, bytes: mebibytes * MIB, ..BULK };
    for (tenant, mebibytes) in [(1, 60), (2, 60), (3, 10), (4, 2)] {
        node.send(needing(tenant, mebibytes));
    }
    assert_eq!(node.started, [0, 3]);

    node.finish(1);
    assert_eq!(node.started, [0, 3, 1, 2]);
}

#[test]
fn a_write_that_lacks_memory_keeps_its_order_or_is_dropped() {
    let mut node = Node::new();
    node.send(Write { tenant: 2, bytes: MEMORY_BYTES, ..BULK });
    let abandoned = node.send(Write { bytes: 10 * MIB, ..BULK });
    node.wait(STANDING);
    node.disconnect(abandoned);

    let unacknowledged = node.send(Write { bytes: 10 * MIB, ..SMALL });
    let later = node.send(SMALL);
    assert_eq!(node.started, [0]);
    assert_eq!(node.dropped, [abandoned]);

    node.finish(1);
    assert_eq!(node.started, [0, unacknowledged, later]);
}

#[test]
fn writes_that_leave_the_log_unused_do_not_fill_the_window() {
    let mut node = Node::overloaded(6);
    node.wait(10 * IDLE_AFTER);
    assert!(node.started.is_empty());

    let step = BulkStep { weight: 0, write_started: node.now, started: node.now, is_given_up: false };
    node.order.end_step(step, STANDING, node.now);
    node.wait(IDLE_AFTER);
    assert_eq!(node.started, [2, 3]);
    node.wait(IDLE_AFTER);
    assert_eq!(node.started, Vec::from_iter(2..8));
}

#[test]
fn a_write_that_was_passed_is_dropped_when_its_client_leaves() {
    let mut node = Node::overloaded(1);
    node.send(SMALL);
    node.disconnect(2);
    assert_eq!(node.dropped, [2]);
}

#[test]
fn abandoned_writes_give_way_to_their_limit_and_to_a_shortage_of_memory() {
    let mut node = Node::overloaded(MAX_ABANDONED + 2);
    (3..MAX_ABANDONED + 4).for_each(|write| node.disconnect(write));
    assert_eq!(node.dropped, [3]);

    node.memory.is_short = true;
    node.finish(usize::MAX);
    assert_eq!(node.started, [2]);
    assert_eq!(node.dropped.len(), MAX_ABANDONED + 1);
}

#[test]
fn other_tenants_and_smaller_bulk_writes_do_not_wait_for_long_ones() {
    let mut node = Node::overloaded(10);
    (2..40).for_each(|tenant| node.send_many(Write { tenant, ..BULK }, 1));
    assert!((4..8).contains(&node.started.len()), "{:?}", node.started);

    let small = node.send(Write { class: Class::Bulk, weight: 100, ..BULK });
    assert_eq!(node.started.last(), Some(&small));
}

#[test]
fn tenants_take_turns_whatever_their_connections() {
    let mut node = Node::overloaded(100);
    node.send_many(Write { tenant: 2, ..BULK }, 10);
    node.finish(19);
    assert_eq!(node.started.iter().filter(|write| node.writes[**write].0.tenant == 2).count(), 10);
}

#[test]
fn the_window_follows_the_latency_of_commands() {
    let write = Write { class: Class::Bulk, weight: 100, ..BULK };
    // A command takes the round trip, or the time to apply all started ones.
    for (round_trip_ms, cost_ms, expected) in [(1, 1, 80..125), (1, 20, 4..8), (1, 500, 2..3), (60, 1, 80..125)] {
        let mut node = Node::new();
        node.send_many(write, 300);
        for _ in 0..1_000 {
            let latency = Duration::from_millis(round_trip_ms.max(cost_ms * node.running.len() as u64));
            let step =
                BulkStep { weight: write.weight, write_started: node.now, started: node.now, is_given_up: false };
            node.step(step, node.now + latency);
            node.finish(1);
            node.send(write);
        }
        assert!(expected.contains(&node.running.len()), "{cost_ms} ms: {}", node.running.len());
    }
}

#[test]
fn the_window_follows_whole_writes_only_while_clients_give_up() {
    let mut node = Node::new();
    node.send_many(BULK, 10);
    let mut running_after_steps = |is_given_up| {
        for _ in 0..20 {
            let now = node.now + 30 * STANDING;
            let step =
                BulkStep { weight: BULK.weight, write_started: node.now, started: now - STANDING / 2, is_given_up };
            node.step(step, now);
            node.finish(1);
            node.send(BULK);
        }
        node.running.len()
    };
    assert_eq!([false, true].map(&mut running_after_steps), [10, MIN_WRITES]);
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
    fn every_write_ends_and_only_bulk_writes_are_passed_or_dropped(
        steps in prop::collection::vec((0..8_u8, 0..2_u64, 0..12_u64), 0..400),
    ) {
        let mut node = Node::new();
        let mut sessions = Vec::new();
        // The writes that were abandoned before the start at each position.
        let mut abandoned = Vec::new();
        for (action, tenant, choice) in steps {
            match action {
                0..=4 => {
                    let write = [SMALL, SMALL, BULK, BULK, Write { class: Class::Bulk, weight: 300, ..BULK }];
                    let bytes = [0, MIB, 40 * MIB][choice as usize % 3];
                    sessions.push((choice < 3).then_some(10 * tenant + choice));
                    node.send_in_session(Write { tenant, bytes, ..write[action as usize] }, sessions[sessions.len() - 1]);
                }
                5 => node.finish(1),
                6 => node.now += STANDING / 2,
                _ => {
                    let write = node.writes.len().saturating_sub(choice as usize + 1);
                    if node.writes.get(write).is_some_and(|(write, _)| write.class != Class::Ordered) {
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
        prop_assert!(node.dropped.iter().all(|dropped| abandoned.iter().any(|(write, _)| write == dropped)));

        for (position, &later) in node.started.iter().enumerate() {
            for &earlier in node.started[position..].iter().filter(|earlier| **earlier < later) {
                let passed = node.writes[earlier].0;
                let was_abandoned = abandoned.iter().any(|(write, since)| *write == earlier && *since <= position);
                prop_assert!(sessions[earlier].is_none() || sessions[earlier] != sessions[later]);
                prop_assert!(
                    passed.tenant != node.writes[later].0.tenant || (passed.class != Class::Ordered && !was_abandoned)
                );
            }
        }
    }
}
