//! The callers of the service: 32 that order without a pause, and one that follows the feed.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use fastrand::Rng;
use jettra_client::wire::Position;
use parking_lot::Mutex;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::ITEMS;
use crate::common::{LIMIT, SECOND, eventually};

const CALLERS: u64 = 32;
/// The orders that must be placed between two faults.
const PROGRESS: usize = 100;

/// What the callers know of their orders: whether each was stored. Unknown outcomes are left out.
pub type Outcomes = HashMap<String, bool>;

#[derive(Default)]
struct Shared {
    is_stopped: AtomicBool,
    placed: AtomicUsize,
}

pub struct Callers {
    shared: Arc<Shared>,
    ordering: JoinSet<Outcomes>,
    feed: Feed,
}

pub struct Feed {
    positions: Arc<Mutex<Vec<Position>>>,
    _following: JoinSet<()>,
}

fn http() -> reqwest::Client {
    reqwest::Client::builder().no_proxy().pool_max_idle_per_host(1).build().unwrap()
}

impl Callers {
    pub fn start(addresses: &[String], after: Position) -> Callers {
        let shared = Arc::new(Shared::default());
        let ordering = (0..CALLERS).map(|caller| order(caller, addresses.to_vec(), shared.clone())).collect();

        let positions = Arc::new(Mutex::new(Vec::new()));
        let following = JoinSet::from_iter([follow(addresses.to_vec(), after, positions.clone())]);
        Callers { shared, ordering, feed: Feed { positions, _following: following } }
    }

    pub async fn wait_for_progress(&self) {
        let placed = || self.shared.placed.load(Ordering::Relaxed);
        let target = placed() + PROGRESS;
        eventually(4 * LIMIT, "orders are placed", async || match placed() {
            placed if placed >= target => Ok(()),
            placed => Err(format!("{placed} of {target}")),
        })
        .await;
    }

    pub async fn stop_ordering(self) -> (Outcomes, Feed) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
        (self.ordering.join_all().await.into_iter().flatten().collect(), self.feed)
    }
}

async fn order(caller: u64, addresses: Vec<String>, shared: Arc<Shared>) -> Outcomes {
    let http = http();
    let mut rng = Rng::with_seed(caller);
    let mut outcomes = Outcomes::new();

    for number in (0..).take_while(|_| !shared.is_stopped.load(Ordering::Relaxed)) {
        let id = format!("{caller}-{number}");
        let order = json!({"id": id, "item": format!("item{}", rng.usize(..ITEMS)), "quantity": rng.u32(1..5)});
        let url = format!("http://{}/orders", addresses[rng.usize(..addresses.len())]);
        let request = http.post(url).header("Content-Type", "application/json").body(order.to_string());

        // A quarter of the callers' requests end at a random moment.
        let patience = if rng.u8(..4) == 0 { Duration::from_millis(rng.u64(..200)) } else { 10 * SECOND };
        match timeout(patience, request.send())
            .await
            .map(|response| response.map(|response| response.status().as_u16()))
        {
            Ok(Ok(201)) => {
                shared.placed.fetch_add(1, Ordering::Relaxed);
                outcomes.insert(id, true);
            }
            Ok(Ok(503)) => drop(outcomes.insert(id, false)),
            Ok(Ok(504) | Err(_)) | Err(_) => {}
            Ok(Ok(status)) => panic!("order {id} got status {status}"),
        }
    }
    outcomes
}

/// Follows the feed as a browser does, and moves to the next instance whenever it breaks or falls silent.
async fn follow(addresses: Vec<String>, after: Position, positions: Arc<Mutex<Vec<Position>>>) {
    let http = http();
    for address in addresses.iter().cycle() {
        let last = positions.lock().last().copied().unwrap_or(after);
        let request = http.get(format!("http://{address}/orders/feed")).header("Last-Event-ID", last.to_string());
        let Ok(Ok(mut response)) = timeout(5 * SECOND, request.send()).await else { continue };

        let mut buffer = String::new();
        while let Ok(Ok(Some(chunk))) = timeout(20 * SECOND, response.chunk()).await {
            buffer.push_str(std::str::from_utf8(&chunk).unwrap());
            while let Some(end) = buffer.find("\n\n") {
                let ids = buffer[..end].lines().filter_map(|line| line.strip_prefix("id: "));
                positions.lock().extend(ids.map(|id| id.parse::<Position>().unwrap()));
                buffer.drain(..end + 2);
            }
        }
    }
}

impl Feed {
    /// Asserts that the feed has delivered exactly these changes, in order.
    pub async fn check(self, expected: &[Position]) {
        eventually(2 * LIMIT, "the feed is complete", async || match self.positions.lock().last() {
            last if last >= expected.last() => Ok(()),
            last => Err(format!("{last:?}")),
        })
        .await;
        assert!(self.positions.lock().starts_with(expected), "the feed has a gap or a repetition");
    }
}
