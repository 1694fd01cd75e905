use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use proptest::prelude::*;
use tokio::time::Instant;

use super::order::{Class, MAX_ABANDONED, MAX_PASSES, MAX_WEIGHT, Order, STANDING, Verdict, Waiter, Write};

const MIN_WRITES: usize = 2;
const BULK: Write = Write { tenant: 1, class: Class::LongBulk, weight: MAX_WEIGHT };
const SMALL: Write = Write { tenant: 1, class: Class::Ordered, weight: 5 };

/// A node whose writes end in the order in which they start. Writes are named by their order of arrival.
struct Node {
    order: Order<usize>,
    now: Instant,
    is_memory_short: bool,
    /// Each write, with its number in the queue.
    writes: Vec<(Write, u64)>,
    running: VecDeque<usize>,
    started: Vec<usize>,
    dropped: Vec<usize>,
}

impl Node {
    fn new() -> Self {
        Node {
            order: Order::new(10 * SMALL.weight, MIN_WRITES),
            now: Instant::now(),
            is_memory_short: false,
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
        let (number, _) = self.order.push(Waiter { write, sources: [None, session], since: self.now, handle });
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
        self.dropped.extend(self.order.abandon(self.writes[write].1, self.now));
        self.dispatch();
    }

    fn finish(&mut self, count: usize) {
        for _ in 0..count {
            let Some(write) = self.running.pop_front() else { return };
            self.order.finish(self.writes[write].0, Duration::ZERO);
            self.dispatch();
        }
    }

    fn dispatch(&mut self) {
        while let Some(verdict) = self.order.pop(self.now, || self.is_memory_short) {
            match verdict {
                Verdict::Start(write) => {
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
fn one_disconnect_lets_one_round_of_the_newest_pass() {
    let mut node = Node::overloaded(20);
    node.disconnect(5);
    node.finish(usize::MAX);

    let (passing, rest) = node.started.split_at(MAX_PASSES as usize);
    assert_eq!(passing, Vec::from_iter((13..22).rev()));
    assert_eq!(rest, [2, 3, 4, 6, 7, 8, 9, 10, 11, 12]);
    assert_eq!(node.dropped, [5]);
}

#[test]
fn the_oldest_write_has_a_share_while_clients_keep_leaving() {
    let mut node = Node::overloaded(1);
    for _ in 0..=MAX_PASSES {
        let impatient = node.send(BULK);
        node.send(BULK);
        node.now += STANDING;
        node.disconnect(impatient);
        node.finish(1);
    }
    assert_eq!(node.started.iter().position(|write| *write == 2), Some(MAX_PASSES as usize));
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
    assert_eq!(node.started, [recent, small]);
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

    node.is_memory_short = true;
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
            node.order.adapt(write.weight, latency, STANDING);
            node.finish(1);
            node.send(write);
        }
        assert!(expected.contains(&node.running.len()), "{cost_ms} ms: {}", node.running.len());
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
                    sessions.push(Some(10 * tenant + choice).filter(|_| choice < 3));
                    node.send_in_session(Write { tenant, ..write[action as usize] }, sessions[sessions.len() - 1]);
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
