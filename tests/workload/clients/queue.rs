//! Workers that add jobs to one queue and compete for the oldest job with `findOneAndUpdate`.

use serde_json::{Value, json};

use super::retry::{self, Commands, DATABASE};
use super::wire::{self, Http};
use super::{Client, ClientContext};
use crate::workload::directory::Directory;
use crate::workload::history::SendMode;
use crate::workload::updates::Job;
use crate::workload::work::Work;

const COLLECTION: &str = "jobs";

/// Creates the index along which the state machine finds the next job.
pub async fn create_index(directory: &Directory) {
    let keys = json!([["claim", 1], ["number", 1]]);
    let index = json!({ "database": DATABASE, "collection": COLLECTION, "name": "waiting", "keys": keys });
    wire::set_up(directory, "/api/index", &index).await;
}

pub struct Worker {
    commands: Commands,
}

impl Worker {
    pub fn new(way: SendMode) -> Self {
        Worker { commands: Commands::new(way) }
    }

    async fn submit(&mut self, desk: &mut ClientContext, tag: u64) {
        let job = json!({ "_id": job_id(tag), "number": tag, "claim": 0, "claims": 0 });
        let mut command = self.commands.command(desk, &format!("db.{COLLECTION}.insertOne({job})"));
        let submission = retry::apply(desk, tag, &mut command, |response| (response["count"] == 1).then_some(())).await;
        desk.book.submissions.push(submission);
    }

    async fn claim(&mut self, desk: &mut ClientContext, tag: u64) {
        let (version, expected_claim) = if desk.seed.chance(50) { ("before", 0) } else { ("after", tag) };
        let update = json!({ "$set": { "claim": tag }, "$inc": { "claims": 1 } });
        let options = json!({ "sort": { "number": 1 }, "returnDocument": version });
        let filter = *desk.seed.pick(&["{claim: 0}", "{claim: {$in: [-1, 0]}}"]);
        let text = format!("db.{COLLECTION}.findOneAndUpdate({filter}, {update}, {options})");
        let mut command = self.commands.command(desk, &text);
        let parse = |job: &Value| match job {
            Value::Null => Some(None),
            _ => job["number"].as_u64().filter(|_| job["claim"] == expected_claim).map(Some),
        };
        let claim = retry::apply(desk, tag, &mut command, parse).await;
        desk.book.claims.push(claim);
    }
}

impl Client for Worker {
    async fn step(&mut self, desk: &mut ClientContext) {
        let tag = desk.work.tag();
        // Slightly more claims than jobs keep the queue short, so that workers compete for the same job.
        if desk.seed.chance(47) { self.submit(desk, tag).await } else { self.claim(desk, tag).await }
    }
}

fn job_id(number: u64) -> String {
    format!("job-{number}")
}

/// Reads all jobs after the clients have stopped.
pub async fn final_jobs(work: &Work) -> Option<Vec<Job>> {
    let (http, mut jobs) = (Http::new(&work.directory), Vec::<Job>::new());
    loop {
        let after = jobs.last().map(|job| job_id(job.number)).unwrap_or_default();
        let path = format!("/api/query?db={DATABASE}&col={COLLECTION}&limit=1000&after={after}");
        let answer = wire::final_read(&http, &work.directory, &path).await?;
        let page: Vec<Job> =
            serde_json::from_str(&answer.body).unwrap_or_else(|_| panic!("not jobs: {}", answer.summary()));
        if page.is_empty() {
            return Some(jobs);
        }
        jobs.extend(page);
    }
}
