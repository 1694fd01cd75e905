//! Continuous backup to a real S3 server during a run.
//!
//! - `ledger`: writes whose result is known at every revision and time
//! - `retention`: checks each deletion from the bucket
//! - `restores`: restores points of every period that is reported as restorable

mod ledger;
mod restores;
mod retention;

use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant, UNIX_EPOCH};

use reqwest::Method;
use serde_json::{Value, json};

use self::ledger::Ledger;
pub use self::retention::Policy;
use self::retention::{Listing, RetentionCheck};
use crate::common::{LIMIT, Node, eventually};
use crate::machines::Machines;
use crate::network::Gateway;
use crate::s3::S3Server;
use crate::workload::seed::Seed;

pub const SCHEDULE: &str = "/api/backup/schedule";
const URL: &str = "s3://backups/run";
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Much shorter than the time in which a run fills the cluster event log.
const EVENTS_INTERVAL: Duration = Duration::from_secs(60);
/// How long faults may keep a request from succeeding.
const REQUEST_LIMIT: Duration = Duration::from_secs(180);

pub struct Archive {
    pub gateway: Gateway,
    s3: S3Server,
    ledger: Ledger,
    retention: Mutex<RetentionCheck>,
}

impl Archive {
    pub async fn start(nodes: usize, seed: &Seed) -> Archive {
        let s3 = S3Server::start().await;
        let gateway = Gateway::start(nodes, s3.address(), seed).await;
        Archive { gateway, s3, ledger: Ledger::default(), retention: Mutex::default() }
    }

    /// Gives a node that has not started yet access to the bucket, through the gateway.
    pub fn admit(&self, place: usize, node: &mut Node) {
        self.s3.admit(node);
        for variable in ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"] {
            node.set_env(variable, &format!("http://{}", self.gateway.address(place)));
        }
    }

    pub async fn set_policy(&self, machines: &Machines, policy: Policy) -> Result<(), String> {
        let every = format!("{}s", policy.every_seconds);
        let schedule = json!({ "every": every, "keep": policy.keep, "to": URL, "continuous": true });

        self.retention.lock().unwrap().propose(policy);
        request(machines, Method::PUT, SCHEDULE, &schedule).await?;
        self.retention.lock().unwrap().confirm(now_ms());
        Ok(())
    }

    /// Writes the ledger and watches the bucket and the event log until it is canceled.
    pub async fn monitor(&self, machines: &Machines) {
        let watch_bucket = async {
            loop {
                self.observe_bucket();
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let watch_events = async {
            loop {
                tokio::time::sleep(EVENTS_INTERVAL).await;
                // A later attempt reads the same events.
                self.observe_events(machines).await.ok();
            }
        };
        tokio::join!(self.ledger.write(machines), watch_bucket, watch_events);
    }

    async fn observe_events(&self, machines: &Machines) -> Result<(), String> {
        let path = "/api/cluster/events?limit=0&consistency=linearizable";
        let events = request(machines, Method::GET, path, &Value::Null).await?;
        self.retention.lock().unwrap().note_events(&events);
        Ok(())
    }

    fn observe_bucket(&self) {
        let listing = Listing::read(&self.s3.bucket().join("run"));
        self.retention.lock().unwrap().observe(listing, now_ms());
    }

    /// Checks the bucket of a healthy cluster after [`Archive::monitor`] was canceled. Returns a summary.
    ///
    /// `program` reads the backups, so it must support the cluster's feature level.
    pub async fn check(&self, machines: &Machines, program: &Path, seed: &mut Seed) -> Result<String, String> {
        let last_rev = self.ledger.close(machines).await;
        eventually(4 * LIMIT, "the last write is restorable", async || {
            self.observe_bucket();
            let periods = restores::periods(program, &self.s3).await?;
            if periods.iter().any(|period| period.end.rev >= last_rev) { Ok(()) } else { Err(format!("{periods:?}")) }
        })
        .await;

        // Otherwise the periods would expire while they are checked.
        let _disconnected = self.gateway.links.expel(self.gateway.server_place());
        self.observe_bucket();
        self.observe_events(machines).await?;
        let deleted = self.retention.lock().unwrap().result()?;
        let entries = self.ledger.take_points(machines).await?;
        let restored = restores::check(program, &self.s3, &entries, seed).await?;
        Ok(format!("{restored}; {deleted}"))
    }
}

/// Sends a request to each node in turn until it succeeds.
pub async fn request(machines: &Machines, method: Method, path: &str, body: &Value) -> Result<Value, String> {
    let started = Instant::now();
    let body = if body.is_null() { String::new() } else { body.to_string() };
    for machine in machines.all.iter().cycle() {
        let response = machine.ask(method.clone(), path, body.clone(), Duration::from_secs(5)).await;
        match response.and_then(|response| response.success()) {
            Ok(value) => return Ok(value),
            Err(error) if started.elapsed() > REQUEST_LIMIT => return Err(format!("{method} {path}: {error}")),
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
    unreachable!("a cluster has nodes")
}

fn now_ms() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap()
}
