//! The results of benchmark requests.

use std::time::Duration;

use serde_json::{Value, json};

use super::histogram::Histogram;

/// The latencies and errors of one kind of request.
#[derive(Debug, Default, Clone)]
pub struct Tally {
    pub latencies: Histogram,
    pub errors: u64,
    /// The first error, as an example.
    pub example: Option<String>,
}

impl Tally {
    /// Adds the results of another client.
    pub fn merge(&mut self, other: Tally) {
        self.latencies.merge(&other.latencies);
        self.errors += other.errors;
        self.example = self.example.take().or(other.example);
    }

    /// Records a completed request. Only a successful one contributes its latency.
    pub fn add(&mut self, took: Duration, outcome: Result<(), String>) {
        match outcome {
            Ok(()) => self.latencies.add(u32::try_from(took.as_micros()).unwrap_or(u32::MAX)),
            Err(example) => {
                self.errors += 1;
                self.example.get_or_insert(example);
            }
        }
    }

    /// The latency of successful requests at the quantile `share` (0 to 1), in milliseconds.
    pub fn millis(&self, share: f64) -> f64 {
        f64::from(self.latencies.quantile(share)) / 1000.0
    }
}

/// One row of the benchmark's report.
#[derive(Debug)]
pub struct Row {
    pub operation: &'static str,
    pub clients: usize,
    pub seconds: u64,
    pub tally: Tally,
}

impl Row {
    /// The number of successful requests per second.
    pub fn per_second(&self) -> f64 {
        self.tally.latencies.count() as f64 / self.seconds as f64
    }

    /// The row as JSON, which the scripts in `bench/` parse.
    pub fn json(&self) -> Value {
        json!({
            "operation": self.operation,
            "clients": self.clients,
            "seconds": self.seconds,
            "operations": self.tally.latencies.count(),
            "opsPerSecond": self.per_second(),
            "p50Ms": self.tally.millis(0.5),
            "p95Ms": self.tally.millis(0.95),
            "p99Ms": self.tally.millis(0.99),
            "p999Ms": self.tally.millis(0.999),
            "maxMs": self.tally.millis(1.0),
            "errors": self.tally.errors,
            "firstError": self.tally.example,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_tells_its_percentiles_and_an_error() {
        let mut tally = Tally::default();
        for micros in 1..=10_000 {
            tally.add(Duration::from_micros(micros), Ok(()));
        }
        tally.add(Duration::from_secs(9), Err("first".into()));
        tally.add(Duration::from_secs(9), Err("second".into()));
        let row = Row { operation: "get", clients: 3, seconds: 4, tally }.json();
        for (name, millis) in [("p50Ms", 5.0), ("p95Ms", 9.5), ("p99Ms", 9.9), ("p999Ms", 9.99), ("maxMs", 10.0)] {
            let told = row[name].as_f64().unwrap();
            assert!(told >= millis && told <= millis * 1.04, "{name} {told}");
        }
        assert_eq!(
            (&row["opsPerSecond"], &row["errors"], &row["firstError"]),
            (&2500.0.into(), &2.into(), &"first".into())
        );
    }
}
