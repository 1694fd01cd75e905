//! The results of benchmark requests.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde_json::{Value, json};

/// The precision of a latency, for an error below 1 %.
const SIGNIFICANT_DIGITS: u8 = 2;

/// The latencies and errors of one kind of request.
#[derive(Debug, Clone)]
pub struct Tally {
    /// In microseconds. It grows to fit any value, so recording and merging cannot fail.
    latencies: Histogram<u64>,
    max_micros: u64,
    pub errors: u64,
    /// The first error, as an example.
    pub example: Option<String>,
}

impl Default for Tally {
    #[allow(clippy::expect_used)]
    fn default() -> Self {
        let latencies = Histogram::new(SIGNIFICANT_DIGITS).expect("up to five digits are valid");
        Tally { latencies, max_micros: 0, errors: 0, example: None }
    }
}

impl Tally {
    /// Adds the results of another client.
    pub fn merge(&mut self, other: Tally) {
        self.latencies += &other.latencies;
        self.max_micros = self.max_micros.max(other.max_micros);
        self.errors += other.errors;
        self.example = self.example.take().or(other.example);
    }

    /// Records a completed request. Only a successful one contributes its latency.
    pub fn add(&mut self, took: Duration, outcome: Result<(), String>) {
        match outcome {
            Ok(()) => {
                let micros = took.as_micros() as u64;
                self.latencies += micros;
                self.max_micros = self.max_micros.max(micros);
            }
            Err(example) => {
                self.errors += 1;
                self.example.get_or_insert(example);
            }
        }
    }

    /// The latency of successful requests at the quantile `share` (0 to 1), in milliseconds. The histogram rounds up, but
    /// the maximum is exact.
    pub fn millis(&self, share: f64) -> f64 {
        self.latencies.value_at_quantile(share).min(self.max_micros) as f64 / 1000.0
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
        self.tally.latencies.len() as f64 / self.seconds as f64
    }

    /// The row as JSON, which the scripts in `bench/` parse.
    pub fn json(&self) -> Value {
        json!({
            "operation": self.operation,
            "clients": self.clients,
            "seconds": self.seconds,
            "operations": self.tally.latencies.len(),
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
    fn percentiles_are_read_across_clients() {
        let (mut fast, mut slow) = (Tally::default(), Tally::default());
        assert_eq!(fast.millis(0.5), 0.0);

        (0..99).for_each(|_| fast.add(Duration::from_micros(10), Ok(())));
        slow.add(Duration::from_secs(5), Ok(()));
        fast.merge(slow);
        assert_eq!([0.5, 0.99, 1.0].map(|share| fast.millis(share)), [0.01, 0.01, 5000.0]);
    }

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
