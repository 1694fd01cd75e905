//! Scheduled backups: they keep coming, and the one that the schedule names as the last exists and is intact.

use std::time::{Duration, Instant, UNIX_EPOCH};

use reqwest::Method;
use serde_json::{Value, json};

use crate::machines::Machine;
use crate::workload::Options;
use crate::workload::clients::{Client, ClientContext};
use crate::workload::history::ScenarioKind;

const SCHEDULE: &str = "/api/backup/schedule";

/// The time between two backups. The server allows no less than 10 s.
fn interval(options: &Options) -> Duration {
    Duration::from_secs((10 * options.pace.as_secs()).max(10))
}

#[derive(Default)]
pub struct Backups {
    is_scheduled: bool,
    /// The last file that was read in full.
    verified: String,
}

impl Client for Backups {
    async fn step(&mut self, desk: &mut ClientContext) {
        let Some(url) = desk.node().map(|target| target.url) else { return };
        if !self.is_scheduled && !desk.work.options.has_schedule {
            let schedule = json!({ "every": format!("{}s", interval(&desk.work.options).as_secs()), "keep": 2 });
            let answer = desk.request(Method::PUT, &url, SCHEDULE, schedule).await;
            self.is_scheduled = answer.is_some_and(|answer| answer.status == 200);
        } else if let Some(outcome) = self.check(desk, &url).await {
            desk.judge(ScenarioKind::Backups, outcome);
        }
        desk.idle(Duration::from_secs(1) + desk.work.options.pace).await;
    }
}

impl Backups {
    /// Returns `None` if there is no backup yet or a fault got in the way.
    async fn check(&mut self, desk: &ClientContext, url: &str) -> Option<Result<(), String>> {
        let last = desk.fetch(url, SCHEDULE).await?["last"].take();
        let (file, maker) = (last["file"].as_str()?, desk.work.directory.find(last["node"].as_str()?)?);
        let violation = if self.verified == file {
            let files = desk.fetch(&maker.url, "/api/backups?here=true").await?;
            (!files.as_array()?.iter().any(|name| name == file)).then(|| format!("it has only {files}"))
        } else {
            let path = format!("/api/backup/verify?file={file}&here=true");
            let answer = desk.request(Method::POST, &maker.url, &path, Value::Null).await?;
            match answer.status {
                200 => {
                    file.clone_into(&mut self.verified);
                    None
                }
                400 | 404 => Some(answer.summary()),
                _ => return None,
            }
        };
        let Some(violation) = violation else { return Some(Ok(())) };
        // Newer backups may have replaced it meanwhile.
        let is_still_last = desk.fetch(url, SCHEDULE).await?["last"]["file"] == file;
        is_still_last.then(|| Err(format!("the last scheduled backup is {file} on {}: {violation}", maker.name)))
    }
}

/// Waits for a scheduled backup that began at most two intervals before this call. For a healthy cluster with correct
/// clocks.
///
/// A backup is listed when it is complete, but with the time of its start. Under load it can already be two intervals
/// old by then, so the earliest start must not advance during the wait.
pub async fn are_current(machine: &Machine, options: &Options, allowance: Duration) -> Result<(), String> {
    let interval = interval(options);
    let end = Instant::now() + 3 * interval + allowance;
    let earliest = UNIX_EPOCH.elapsed().unwrap() - 2 * interval;

    loop {
        let schedule = machine.get(SCHEDULE, Duration::from_secs(5)).await.and_then(|answer| answer.success());
        let made = schedule.as_ref().ok().and_then(|schedule| schedule["last"]["time"].as_u64());
        let latest = UNIX_EPOCH.elapsed().unwrap() + 2 * interval;
        if made.is_some_and(|ms| (earliest..latest).contains(&Duration::from_millis(ms))) {
            return Ok(());
        }
        if Instant::now() > end {
            return Err(format!("scheduled backups have stopped: {schedule:?}"));
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
