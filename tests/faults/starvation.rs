//! Measures the load on the test machine, so that time limits can be extended when it is busy.

use std::collections::VecDeque;
use std::os::unix::fs::FileExt as _;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The interval at which a thread wakes up to measure its scheduling delay.
const TICK: Duration = Duration::from_millis(20);

/// How long a measurement is retained.
const SAMPLE_WINDOW: Duration = Duration::from_secs(10);

/// The interval between the syncs that detect a stalled disk.
const DISK_TICK: Duration = Duration::from_millis(100);

/// Measures CPU and disk delays in the background until it is dropped.
pub struct Starvation {
    processors: Delays,
    disk: Delays,
}

/// The recent delays of a thread that alternates between sleeping and one step of work. Dropping this ends the thread.
struct Delays(Arc<Mutex<VecDeque<(Instant, Duration)>>>);

impl Delays {
    fn of(tick: Duration, step: impl Fn() + Send + 'static) -> Self {
        let delays = Delays(Arc::default());
        let watched = Arc::downgrade(&delays.0);
        std::thread::spawn(move || {
            while let Some(late) = watched.upgrade() {
                let asleep = Instant::now();
                std::thread::sleep(tick);
                step();
                let now = Instant::now();
                let mut late = late.lock().unwrap();
                late.push_back((now, now - asleep - tick));
                while late.front().is_some_and(|(at, _)| now - *at > SAMPLE_WINDOW) {
                    late.pop_front();
                }
            }
        });
        delays
    }

    fn longest(&self) -> Duration {
        self.0.lock().unwrap().iter().map(|(_, late)| *late).max().unwrap_or_default()
    }
}

impl Starvation {
    pub fn watch() -> Self {
        let file = tempfile::tempfile().unwrap();
        let flush = move || file.write_all_at(b".", 0).and_then(|()| file.sync_all()).unwrap();
        Starvation { processors: Delays::of(TICK, || {}), disk: Delays::of(DISK_TICK, flush) }
    }

    /// Returns the longest recent scheduling delay.
    pub fn latest(&self) -> Duration {
        self.processors.longest()
    }

    /// Returns the percentage of the last 10 s in which a task waited for a CPU, or 0 if the kernel does not report it.
    pub fn pressure() -> f64 {
        let told = std::fs::read_to_string("/proc/pressure/cpu").unwrap_or_default();
        let average = told.split_whitespace().find_map(|word| word.strip_prefix("avg10="));
        average.and_then(|average| average.parse().ok()).unwrap_or(0.0)
    }

    /// Returns the factor, at least 1, by which time limits should be stretched.
    pub fn factor(&self) -> f64 {
        1.0 + Self::pressure() / 20.0 + self.latest().as_secs_f64() * 10.0
    }

    /// Extra time for a bound that consists mostly of timeouts, which a busy machine does not stretch.
    pub fn allowance(&self) -> Duration {
        Duration::from_secs_f64(self.factor() - 1.0)
    }

    /// Whether the machine is too calm to make nodes with this election timeout miss their leader.
    pub fn is_calm(&self, election: Duration) -> bool {
        let tolerates_load = election >= Duration::from_secs(1) || Self::pressure() < 40.0;
        self.latest().max(self.disk.longest()) < election / 4 && tolerates_load
    }
}
