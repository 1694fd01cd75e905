//! Executes one run: steps the network, the machines and the driver until the driver ends or a check fails.

mod capture;
mod outcome;
mod tests;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

#[cfg(feature = "planted-bugs")]
pub use self::capture::NODE_PANIC;
pub use self::outcome::Outcome;
use crate::knobs;
use crate::world::{Process, Settings, Time, Trace, World};

/// The check that fails if a tick does not end.
pub const STUCK: &str = "stuck";

/// The real time that one tick may take. It allows for a password hash on a very busy machine.
const WATCHDOG_SECONDS: u64 = 120;

const MAX_SIMULATED_TIME: Duration = Duration::from_secs(3600);

/// The interval at which the timeline shows the hash of all traffic, to locate the point at which two runs diverge.
const DIGEST_TICKS: u64 = 1000;

/// Unoptimized futures have large frames.
const STACK_BYTES: usize = 64 << 20;

/// Runs a scripted scenario as a test. `JETTRA_SIM_SEED` varies its timing.
pub fn scenario(settings: Settings, script: impl AsyncFnOnce(World) + Send + 'static) {
    let seed = knobs::get("SEED").unwrap_or(1);
    let outcome = execute(seed, settings, script);

    if let Some(failure) = outcome.failure() {
        let test = std::thread::current().name().unwrap_or_default().to_owned();
        let replay = format!("JETTRA_SIM_SEED={seed} cargo test --workspace --test simulation -- --exact {test}");
        panic!("{failure}\nreplay: {replay}\n{}", outcome.timeline());
    }
}

/// Runs `script` as the driver of a new world.
pub fn execute(seed: u64, settings: Settings, script: impl AsyncFnOnce(World) + Send + 'static) -> Outcome {
    let watchdog = Duration::from_secs(knobs::get("WATCHDOG").unwrap_or(WATCHDOG_SECONDS));
    execute_with_watchdog(seed, settings, watchdog, script)
}

fn execute_with_watchdog(
    seed: u64,
    settings: Settings,
    watchdog: Duration,
    script: impl AsyncFnOnce(World) + Send + 'static,
) -> Outcome {
    let time = Time::default();
    let trace = Trace::new(time.clone());
    let (sender, receiver) = mpsc::channel();

    // A new thread has no thread-local state from earlier runs, and leaves this one free to be the watchdog.
    let run_time = time.clone();
    let run_trace = trace.clone();
    let run = move || {
        capture::start(run_trace.clone());
        let world = World::new(seed, settings, run_time, run_trace);
        let driver_world = world.clone();
        let driver = Process::with_slack(world.rng("driver").u64(), world.settings().timer_slack, async move {
            script(driver_world).await
        });
        sender.send(run_to_end(&world, driver)).ok();
    };
    std::thread::Builder::new().name(format!("seed {seed}")).stack_size(STACK_BYTES).spawn(run).unwrap();

    loop {
        let before = time.now();
        match receiver.recv_timeout(watchdog) {
            Ok(outcome) => return outcome,
            Err(RecvTimeoutError::Timeout) if time.now() > before => continue,
            Err(RecvTimeoutError::Timeout) => {
                trace.fail(STUCK, format!("one tick took over {watchdog:?}: a task blocks or never sleeps"));
            }
            Err(RecvTimeoutError::Disconnected) => assert!(trace.has_failed(), "the run ended without an outcome"),
        }
        return Outcome { recording: trace.recording(), elapsed: time.now() };
    }
}

fn run_to_end(world: &World, mut driver: Process<()>) -> Outcome {
    // The panic hook has recorded the failure.
    catch_unwind(AssertUnwindSafe(|| step_until_done(world, &mut driver))).ok();
    record_traffic(world);
    let outcome = Outcome { recording: world.trace().recording(), elapsed: world.now() };

    drop(driver);
    for machine in world.machines() {
        machine.dismantle();
    }
    outcome
}

fn record_traffic(world: &World) {
    world.trace().record(None, "traffic", format!("{:016x}", world.network().digest()));
}

/// Processes interact only through the network, which delivers between ticks, so their order does not matter.
fn step_until_done(world: &World, driver: &mut Process<()>) {
    let trace = world.trace();
    let mut machines = world.machines();

    for tick in 0..MAX_SIMULATED_TIME.as_millis() as u64 {
        world.network().advance(world.now());
        if tick % DIGEST_TICKS == 0 {
            record_traffic(world);
        }

        if machines.len() < world.machine_count() {
            machines = world.machines();
        }
        for machine in &machines {
            capture::switch_to(Some(machine.id()));
            machine.tick();
        }

        capture::switch_to(None);
        if trace.has_failed() || driver.step().is_some() {
            return;
        }
        world.time().tick();
    }
    world.fail("time limit", format!("the driver has not ended after {MAX_SIMULATED_TIME:?}"));
}
