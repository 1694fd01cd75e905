//! Restores the ends of each restorable period and times within it, and compares the results with the ledger.

use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::URL;
use super::ledger::{self, COLLECTION, Point};
use crate::common::Node;
use crate::s3::S3Server;
use crate::workload::seed::Seed;

const SAMPLES_PER_PERIOD: usize = 4;

#[derive(Debug)]
pub struct Period {
    pub start: Point,
    pub end: Point,
}

/// The periods that `backup inspect` reports.
pub async fn periods(program: &Path, s3: &S3Server) -> Result<Vec<Period>, String> {
    let report = s3.run_program(program, &std::env::temp_dir(), &["backup", "inspect", URL]).await?;
    let lines = report.lines().filter_map(|line| line.trim().strip_prefix("restorable "));
    Ok(lines.map(parse_period).collect())
}

/// Parses `at POINT` or `from POINT to POINT`.
fn parse_period(text: &str) -> Period {
    let (_, points) = text.split_once(' ').unwrap();
    let (start, end) = points.split_once(" to ").unwrap_or((points, points));
    Period { start: parse_point(start), end: parse_point(end) }
}

/// Parses `TIME (revision N)`.
fn parse_point(text: &str) -> Point {
    let (time, rev) = text.trim_end_matches(')').split_once(" (revision ").unwrap();
    let time = time.parse::<Timestamp>().unwrap();
    Point { rev: rev.parse().unwrap(), time_ms: time.as_millisecond().try_into().unwrap() }
}

/// Returns a summary, or the first wrong result.
pub async fn check(program: &Path, s3: &S3Server, entries: &[Point], seed: &mut Seed) -> Result<String, String> {
    s3.run_program(program, &std::env::temp_dir(), &["backup", "verify", URL, "--replay"]).await?;

    let periods = periods(program, s3).await?;
    let mut restores = 0;
    for Period { start, end } in &periods {
        let first = Duration::from_millis(start.time_ms);
        let last = Duration::from_millis(end.time_ms);
        let mut times = vec![first, last];
        times.extend((0..SAMPLES_PER_PERIOD).map(|_| seed.between(first, last)));

        for time in times {
            let at = format!("{:.3}", Timestamp::UNIX_EPOCH + time);
            // An entry after the period may share the millisecond of its end.
            let is_included = |entry: &Point| u128::from(entry.time_ms) <= time.as_millis() && entry.rev <= end.rev;
            compare(program, s3, &at, entries.partition_point(is_included)).await?;
            restores += 1;
        }

        let rev = start.rev + seed.next() % (end.rev - start.rev + 1);
        compare(program, s3, &rev.to_string(), entries.partition_point(|entry| entry.rev <= rev)).await?;
        restores += 1;
    }
    Ok(format!("{restores} exact restores from {} periods", periods.len()))
}

/// Restores the point `at`, which must contain exactly the first `entries` entries.
async fn compare(program: &Path, s3: &S3Server, at: &str, entries: usize) -> Result<(), String> {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::new(root.path(), "restored", json!({}));
    let arguments = ["restore", URL, "--data-dir", "data", "--no-schedule", "--at", at];
    s3.run_program(program, node.dir(), &arguments).await.map_err(|error| format!("restore at {at}: {error}"))?;

    s3.admit(&mut node);
    node.run_program(Some(program.to_owned()));
    node.start().await;
    let restored = node.get(&format!("/api/query?{COLLECTION}&limit=0")).await.success()?;

    if restored == Value::Array(ledger::content(entries)) {
        return Ok(());
    }
    let numbers: Value = restored.as_array().unwrap().iter().map(|document| document["number"].clone()).collect();
    Err(format!("the restore at {at} should have the first {entries} entries of the ledger, but has {numbers}"))
}
