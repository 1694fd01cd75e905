//! Contenders that take one lock again and again.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use jettra_client::{JettraClient, Lock, ValueModel};
use serde_json::{Value, json};

use crate::drivers::{Driver as _, Etcd};
use crate::{Protocol, Result};

const LOCK: &str = "bench";
/// The contender that uses the address of `--far`.
const FAR: u8 = 1;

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
    /// Ignore the lock's queue, which etcd's contenders cannot do
    #[arg(long)]
    no_fair: bool,
    /// The time for which a contender holds the lock
    #[arg(long, default_value_t = 0)]
    hold_ms: u64,
    /// The address of the leader for one of the contenders, such as that of a relay
    #[arg(long, conflicts_with = "shared")]
    far: Option<SocketAddr>,
}

#[derive(Default)]
struct Tally {
    work: Duration,
    is_held: AtomicBool,
    last_holder: AtomicU8,
    /// Acquisitions by another contender than the last holder.
    handovers: AtomicU64,
    /// JettraDB's tokens are log indexes. Zero means none.
    first_token: AtomicU64,
    last_token: AtomicU64,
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

        match self.work {
            Duration::ZERO => tokio::task::yield_now().await,
            work => tokio::time::sleep(work).await,
        }
        self.is_held.store(false, Ordering::Relaxed);
        Ok(())
    }

    fn record_token(&self, token: u64) {
        if self.last_token.swap(token, Ordering::Relaxed) == 0 {
            self.first_token.store(token, Ordering::Relaxed);
        }
    }
}

pub async fn run(contention: Contention) -> Result<Value> {
    // Discovery would lead the far contender around its relay.
    let lock_at = |address: SocketAddr| -> Result<Lock> {
        let client = JettraClient::builder().url(format!("http://{address}")).configured_urls_only(true).build()?;
        let lock = client.database("bench").lock(LOCK).model(ValueModel::Json);
        Ok(if contention.no_fair { lock.no_fair() } else { lock })
    };
    let shared_lock = lock_at(contention.address)?;

    let tally = Arc::new(Tally { work: Duration::from_millis(contention.hold_ms), ..Tally::default() });
    let started = Instant::now();
    let end = started + Duration::from_secs(contention.seconds);

    let mut contenders = Vec::new();
    for contender in 1..=contention.contenders {
        let address = contention.far.filter(|_| contender == FAR).unwrap_or(contention.address);
        let tally = tally.clone();
        contenders.push(match contention.protocol {
            Protocol::Http if contention.shared => tokio::spawn(contend(shared_lock.clone(), contender, tally, end)),
            Protocol::Http => tokio::spawn(contend(lock_at(address)?, contender, tally, end)),
            Protocol::Etcd => tokio::spawn(contend_in_etcd(address, contender, tally, end)),
            Protocol::Mongo | Protocol::Postgres => return Err("only http and etcd have locks".into()),
        });
    }

    let mut turns = Vec::new();
    for contender in contenders {
        turns.push(contender.await??);
    }
    let total = turns.iter().sum::<u64>() as f64;

    let mut result = json!({
        "handoversPerSecond": tally.handovers.load(Ordering::Relaxed) as f64 / started.elapsed().as_secs_f64(),
        "fewestTurns": turns.iter().min(),
        "mostTurns": turns.iter().max(),
        "meanTurns": total / turns.len() as f64,
    });
    if contention.far.is_some() {
        result["farTurns"] = turns[usize::from(FAR) - 1].into();
    }
    let entries = tally.last_token.load(Ordering::Relaxed) - tally.first_token.load(Ordering::Relaxed);
    if entries > 0 {
        result["entriesPerTurn"] = (entries as f64 / (total - 1.0)).into();
    }
    Ok(result)
}

/// Returns how often this contender got the lock.
async fn contend(lock: Lock, contender: u8, tally: Arc<Tally>, end: Instant) -> Result<u64> {
    let mut turns = 0;
    while Instant::now() < end {
        let guard = lock.acquire().await?;
        tally.record_token(guard.token());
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
