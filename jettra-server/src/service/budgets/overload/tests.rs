use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::footprint::Footprint;
use super::lane::{Lane, Waiter};
use crate::document::{CollectionName, DocumentId};

const SECOND: Duration = Duration::from_secs(1);

/// An overloaded lane in which one write runs, and `count` wait since `since`.
fn crowded(count: u64, has_deadline: bool, since: Instant) -> Lane<u64> {
    let mut lane = Lane::new(1);
    assert!(lane.try_start(None, since));
    lane.note_overload(since);
    for number in 0..count {
        assert!(!lane.try_start(None, since));
        lane.push(number, Waiter { since, has_deadline, handle: number });
    }
    lane
}

fn drain(lane: &mut Lane<u64>, now: Instant) -> Vec<u64> {
    let next = || {
        lane.finish(SECOND, 1, SECOND);
        lane.pop(now)
    };
    std::iter::from_fn(next).collect()
}

fn touching(col: &str, id: Option<&str>) -> Footprint {
    let id = id.map(|id| DocumentId::parse(id).unwrap());
    Footprint::new(&CollectionName::parse(col).unwrap(), id.as_ref().map(std::iter::once))
}

#[test]
fn without_evidence_of_overload_no_write_waits() {
    let mut lane = Lane::<()>::new(1);
    assert!((0..10_000).all(|_| lane.try_start(None, Instant::now())));
}

#[test]
fn a_deadline_that_the_running_writes_would_exceed_is_evidence() {
    let now = Instant::now();
    let mut lane = Lane::<()>::new(1);
    lane.try_start(None, now);
    lane.finish(SECOND / 100, 1, SECOND / 20);

    assert_eq!((0..).take_while(|_| lane.try_start(Some(SECOND), now)).count(), 51);
    assert!(lane.try_start(None, now + 3 * SECOND), "evidence expires");
}

#[test]
fn a_standing_queue_serves_the_newest_and_keeps_a_share_for_the_oldest() {
    let now = Instant::now();
    assert_eq!(drain(&mut crowded(3, true, now), now), [0, 1, 2]);
    assert_eq!(drain(&mut crowded(12, true, now), now + SECOND), [11, 10, 9, 8, 7, 6, 5, 4, 3, 0, 2, 1]);
}

#[test]
fn patient_clients_keep_their_order_and_departed_ones_go_last() {
    let now = Instant::now();
    let after_a_departure = || {
        let mut lane = crowded(4, false, now);
        lane.depart(0, touching("c", None), now + 2 * SECOND);
        lane
    };
    assert_eq!(drain(&mut after_a_departure(), now + 2 * SECOND), [3, 2, 1, 0]);
    assert_eq!(drain(&mut after_a_departure(), now + 3 * SECOND), [1, 2, 3, 0]);
}

#[test]
fn a_write_passes_only_departed_ones_on_other_documents() {
    let now = Instant::now();
    let mut lane = crowded(6, false, now);
    let footprints =
        [("c", Some("a")), ("c", Some("b")), ("d", None), ("c", Some("z")), ("e", Some("a")), ("c", Some("a"))];
    for (number, (col, id)) in (0..).zip(footprints) {
        lane.depart(number, touching(col, id), now);
    }

    assert_eq!(lane.start_predecessors(5, &touching("c", Some("new"))), [0; 0]);
    assert_eq!(lane.start_predecessors(5, &touching("c", Some("a"))), [0]);
    assert_eq!(lane.start_predecessors(5, &touching("d", Some("a"))), [2]);
    assert_eq!(lane.start_predecessors(5, &touching("c", None)), [1, 3]);
}

#[test]
fn only_a_large_lane_with_departed_clients_is_congested() {
    let now = Instant::now();
    let mut lane = crowded(3, false, now);
    (0..3).for_each(|number| lane.hold(number, 10, Arc::default()));
    assert!(!lane.is_congested(20), "every client is still waiting");

    lane.depart(0, touching("c", None), now);
    assert!(lane.is_congested(20));
    assert_eq!(lane.running(), 1, "the backlog does not displace the writes of waiting clients");

    lane.release(2, 10);
    assert!(!lane.is_congested(20));
}

#[test]
fn a_client_that_leaves_a_running_write_is_evidence_before_it_ends() {
    let now = Instant::now();
    let mut lane = Lane::<()>::new(1);
    let departure = Arc::<CancellationToken>::default();
    lane.hold(0, 30, departure.clone());
    assert!(lane.try_start(None, now));
    assert!(lane.try_start(None, now));

    departure.cancel();
    assert!(!lane.try_start(None, now));
    assert!(lane.is_congested(20));
}
