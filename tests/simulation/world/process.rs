//! A simulated process: a turmoil host, which is a seeded single-threaded runtime with a paused clock.
//!
//! turmoil steps all hosts of a `Sim` together. Each process therefore has its own `Sim`, so that it can miss ticks as
//! a starved process does.

use std::cell::{Cell, OnceCell};
use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::runtime::{Handle, RuntimeMetrics};

use super::slack::Slack;
use super::time::TICK;

/// Dropping a process cancels all of its tasks. It must be created, stepped and dropped outside any runtime.
pub struct Process<T> {
    /// Absent only during the drop.
    sim: Option<turmoil::Sim<'static>>,
    /// Set by the first step.
    runtime: Rc<OnceCell<Handle>>,
    output: Rc<Cell<Option<T>>>,
    /// The time for which the process has not been scheduled.
    missed: Duration,
    slack: Option<Slack>,
    metrics: Option<RuntimeMetrics>,
}

impl<T: 'static> Process<T> {
    pub fn new(seed: u64, main: impl Future<Output = T> + 'static) -> Self {
        let runtime = Rc::new(OnceCell::new());
        let output = Rc::new(Cell::new(None));
        let mut sim =
            turmoil::Builder::new().rng_seed(seed).tick_duration(TICK).simulation_duration(Duration::MAX).build();

        let runtime_slot = runtime.clone();
        let output_slot = output.clone();
        let main = main.boxed_local();
        sim.client("process", async move {
            runtime_slot.get_or_init(Handle::current);
            output_slot.set(Some(main.await));
            Ok(())
        });

        Process { sim: Some(sim), runtime, output, missed: Duration::ZERO, slack: None, metrics: None }
    }

    /// A process whose timers may fire late by `max_slack`, which makes its idle time cheap.
    pub fn with_slack(seed: u64, max_slack: Duration, main: impl Future<Output = T> + 'static) -> Self {
        if max_slack.is_zero() {
            return Process::new(seed, main);
        }

        let slack = Slack::new(max_slack);
        let mut process = Process::new(seed, slack.observe(main.boxed_local()));
        process.slack = Some(slack);
        process
    }

    /// Runs the process for one tick, and returns its output if it has ended.
    pub fn step(&mut self) -> Option<T> {
        if let (Some(slack), Some(runtime)) = (&mut self.slack, self.runtime.get())
            && slack.may_skip(self.metrics.get_or_insert_with(|| runtime.metrics()), self.missed)
        {
            self.skip();
            return None;
        }
        if !self.missed.is_zero() {
            self.catch_up();
        }

        let has_ended = self.sim.as_mut()?.step().unwrap();
        if has_ended { self.output.take() } else { None }
    }

    /// Lets one tick pass without running the process.
    pub fn skip(&mut self) {
        self.missed += TICK;
    }

    /// Moves the clock before any task runs: a task that saw the old time would trust an expired lease.
    fn catch_up(&mut self) {
        let missed = std::mem::take(&mut self.missed);
        let Some(runtime) = self.runtime.get() else { return };

        // `advance` sets the clock when it is first polled, and then only yields.
        let _context = runtime.enter();
        tokio::time::advance(missed).now_or_never();
    }
}

impl<T> Drop for Process<T> {
    fn drop(&mut self) {
        // Destructors must see the simulated clock, and may try to spawn tasks.
        let _context = self.runtime.get().map(Handle::enter);
        self.sim = None;
    }
}

#[test]
fn a_starved_process_wakes_late_and_sees_the_true_time() {
    let mut process = Process::new(1, async {
        let start = tokio::time::Instant::now();
        tokio::time::sleep(5 * TICK).await;
        start.elapsed()
    });

    assert_eq!(process.step(), None);
    for _ in 0..99 {
        process.skip();
    }
    assert_eq!(process.step(), Some(100 * TICK));
}

#[test]
fn slack_delays_a_timer_within_its_limit_and_a_wake_not_at_all() {
    let max_slack = 10 * TICK;
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let mut process = Process::with_slack(1, max_slack, async {
        let start = tokio::time::Instant::now();
        tokio::time::sleep(100 * TICK).await;
        let slept = start.elapsed();
        tokio::task::spawn_local(receiver).await.unwrap().unwrap();
        (slept, start.elapsed())
    });

    for _ in 0..200 {
        assert_eq!(process.step(), None);
    }
    sender.send(()).unwrap();
    let (slept, waited) = process.step().unwrap();
    assert!(slept > 100 * TICK && slept <= 100 * TICK + max_slack, "{slept:?}");
    assert_eq!(waited, 200 * TICK);
}
