//! Runs a workload in the closed loop.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use clap::Args;
use serde_json::Value;
use tokio::time::timeout;

use crate::Result;
use crate::closed_loop::{self, Client, Mode, Plan};
use crate::documents::{KEYS, random};
use crate::drivers::Driver;
use crate::workload::{RANGE, Workload};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Args)]
pub struct Load {
    /// The number of concurrent clients
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..=4096))]
    clients: u16,
    /// The measured time
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Run the load for this many seconds before requests count
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up: u64,
}

/// Connects the clients, runs them, and returns the rate, the percentiles and the errors.
pub async fn run<D: Driver>(addresses: &[SocketAddr], workload: Workload, load: &Load) -> Result<Value> {
    let claimed_jobs = Arc::default();
    let mut clients: Vec<Worker<D>> = Vec::new();
    for (index, &address) in addresses.iter().cycle().take(load.clients.into()).enumerate() {
        let driver = match clients.last().and_then(|previous| previous.driver.share(index)) {
            Some(driver) => driver,
            None => timeout(REQUEST_TIMEOUT, D::connect(address)).await??,
        };
        clients.push(Worker { driver, workload, claimed_jobs: Arc::clone(&claimed_jobs), timed_out: false });
    }
    let plan = Plan {
        what: format!("{workload:?}"),
        mode: if workload.is_read() { Mode::Get } else { Mode::Put },
        keys: match workload {
            Workload::IncHot => 1,
            Workload::Range => KEYS - RANGE + 1,
            _ => KEYS,
        },
        warm_up: load.warm_up,
        seconds: load.seconds,
    };
    let rows = closed_loop::measure(&plan, clients).await?;
    Ok(rows.first().ok_or("the closed loop returned no result")?.json())
}

struct Worker<D> {
    driver: D,
    workload: Workload,
    /// The jobs that any client has received, to detect one that is handed out twice.
    claimed_jobs: Arc<Mutex<HashSet<String>>>,
    /// After a timeout the connection is unusable: the late reply would answer the next request.
    timed_out: bool,
}

impl<D: Driver> Worker<D> {
    async fn request(&mut self, number: u32) -> Result<()> {
        if !self.timed_out
            && let Ok(outcome) = timeout(REQUEST_TIMEOUT, self.execute(number)).await
        {
            return outcome;
        }
        self.timed_out = true;
        Err(format!("no reply within {REQUEST_TIMEOUT:?}").into())
    }

    async fn execute(&mut self, number: u32) -> Result<()> {
        if self.workload == Workload::ScatteredGet {
            // The closed loop counts upwards, and neighbouring documents share a block.
            let number = random() % u64::from(self.workload.documents());
            return self.driver.execute(self.workload, number as u32).await;
        }
        if self.workload != Workload::Queue {
            return self.driver.execute(self.workload, number).await;
        }
        let job = self.driver.claim_job().await?.ok_or("the queue is empty; raise --jobs")?;
        match self.claimed_jobs.lock().unwrap_or_else(PoisonError::into_inner).replace(job) {
            Some(job) => Err(format!("job {job} was handed out twice").into()),
            None => Ok(()),
        }
    }
}

impl<D: Driver> Client for Worker<D> {
    async fn put(&mut self, number: u32) -> std::result::Result<(), String> {
        self.request(number).await.map_err(|error| error.to_string())
    }

    async fn get(&mut self, number: u32) -> std::result::Result<(), String> {
        self.put(number).await
    }
}
