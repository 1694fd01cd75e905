//! Contenders that take one lock and release it at once.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use jettra_client::JettraClient;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::drivers::{Driver as _, Etcd};
use crate::{Protocol, Result};

const LOCK: &str = "bench";

#[derive(Debug, Args)]
pub struct Contention {
    protocol: Protocol,
    /// The leader as ip:port
    address: SocketAddr,
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u8).range(2..=127))]
    contenders: u8,
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// Let the contenders share one Rust client, as the tasks of one process do
    #[arg(long)]
    shared: bool,
}

#[derive(Default)]
struct Tally {
    is_held: AtomicBool,
    last_holder: AtomicU8,
    /// Acquisitions by another contender than the last holder.
    handovers: AtomicU64,
}

impl Tally {
    /// The work under the lock, which checks that no other contender holds it.
    async fn hold(&self, contender: u8) -> Result<()> {
        if self.is_held.swap(true, Ordering::Relaxed) {
            return Err("two contenders hold the lock".into());
        }
        if self.last_holder.swap(contender, Ordering::Relaxed) != contender {
            self.handovers.fetch_add(1, Ordering::Relaxed);
        }

        tokio::task::yield_now().await;
        self.is_held.store(false, Ordering::Relaxed);
        Ok(())
    }
}

pub async fn run(contention: Contention) -> Result<Value> {
    let address = contention.address;
    let connect = || JettraClient::builder().url(format!("http://{address}")).build();
    let shared_client = connect()?;

    let tally = Arc::new(Tally::default());
    let started = Instant::now();
    let end = started + Duration::from_secs(contention.seconds);

    let mut contenders = JoinSet::new();
    for contender in 1..=contention.contenders {
        let tally = tally.clone();
        match contention.protocol {
            Protocol::Http if contention.shared => {
                contenders.spawn(contend(shared_client.clone(), contender, tally, end))
            }
            Protocol::Http => contenders.spawn(contend(connect()?, contender, tally, end)),
            Protocol::Etcd => contenders.spawn(contend_in_etcd(address, contender, tally, end)),
            Protocol::Mongo | Protocol::Postgres => return Err("only http and etcd have locks".into()),
        };
    }

    let turns = contenders.join_all().await.into_iter().collect::<Result<Vec<u64>>>()?;
    let rate = tally.handovers.load(Ordering::Relaxed) as f64 / started.elapsed().as_secs_f64();
    Ok(json!({"handoversPerSecond": rate, "fewestTurns": turns.iter().min(), "mostTurns": turns.iter().max()}))
}

/// Returns how often this contender got the lock.
async fn contend(client: JettraClient, contender: u8, tally: Arc<Tally>, end: Instant) -> Result<u64> {
    let lock = client.database("bench").lock(LOCK);
    let mut turns = 0;
    while Instant::now() < end {
        let guard = lock.acquire().await?;
        tally.hold(contender).await?;
        guard.release().await?;
        turns += 1;
    }
    Ok(turns)
}

async fn contend_in_etcd(address: SocketAddr, contender: u8, tally: Arc<Tally>, end: Instant) -> Result<u64> {
    let etcd = Etcd::connect(address).await?;
    etcd.grant_lease(contender).await?;

    let mut turns = 0;
    while Instant::now() < end {
        etcd.lock(LOCK, contender).await?;
        tally.hold(contender).await?;
        etcd.unlock(LOCK, contender).await?;
        turns += 1;
    }
    Ok(turns)
}
