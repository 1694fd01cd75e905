//! Routes log events, code probes and panics to the trace of the run that caused them.
//!
//! The subscriber and the panic hook belong to the whole test process. Each run has its own thread, so they find the
//! run through thread-locals.

use std::cell::{Cell, OnceCell};
use std::fmt::{Debug, Write as _};
use std::io::Write as _;
use std::sync::Once;

use jettra_server::probes::{self, Probe};
use tracing::field::Field;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};

use crate::knobs;
use crate::world::{MachineId, Trace, machine_name};

const SERVER_TARGET: &str = "jettra_server";

/// A node logs this message, from this module, once for each term in which it leads.
const LEADER_MESSAGE: &str = "this node is the leader";
const LEADER_TARGET: &str = "jettra_server::cluster::tasks::roles";

/// A node logs this, from this module, when it fences itself.
const FENCE_MESSAGE: &str = "serves no data";
const FENCE_TARGET: &str = "jettra_server::cluster::local::split_brain";

/// Faults and checks depend on the messages of these modules, so they are always captured.
const OBSERVED_TARGETS: [&str; 4] = [
    LEADER_TARGET,
    FENCE_TARGET,
    "jettra_server::cluster::tasks::digests",
    "jettra_server::raft::consensus::elections",
];

/// Starts the line that a run writes to standard error when its first failure is a node's panic. The seed follows.
pub const NODE_PANIC: &str = "a node panicked with seed ";

thread_local! {
    static TRACE: OnceCell<Trace> = const { OnceCell::new() };
    static MACHINE: Cell<Option<MachineId>> = const { Cell::new(None) };
}

/// Captures for the rest of this thread's life.
pub fn start(trace: Trace) {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| {
        install_subscriber();
        install_panic_hook();
    });
    TRACE.with(|slot| slot.set(trace)).unwrap();
}

/// Attributes the following events to a machine, or to the driver.
pub fn switch_to(machine: Option<MachineId>) {
    MACHINE.set(machine);
}

fn current_trace() -> Option<Trace> {
    TRACE.try_with(|slot| slot.get().cloned()).ok().flatten()
}

fn install_subscriber() {
    let mut requested = knobs::get::<Targets>("LOG").unwrap_or_default();
    // Warnings and errors must have a cause.
    if !requested.would_enable(SERVER_TARGET, &tracing::Level::WARN) {
        requested = requested.with_target(SERVER_TARGET, tracing::Level::WARN);
    }

    // turmoil would log each tick.
    let filter = requested
        .with_targets(OBSERVED_TARGETS.map(|target| (target, tracing::Level::INFO)))
        .with_target(probes::TARGET, tracing::Level::TRACE)
        .with_target("turmoil", tracing::Level::WARN);
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(TraceLayer).with(filter)).unwrap();
}

/// Fails the run on any panic, even one that the node catches.
fn install_panic_hook() {
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let Some(trace) = current_trace() else { return default_hook(panic) };
        if !trace.has_failed() && std::env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0") {
            default_hook(panic);
        }

        let message = panic.to_string().replacen('\n', " ", 1);
        let Some(id) = MACHINE.get() else { return trace.fail("assertion", message) };
        let message = format!("{}: {message}", machine_name(id));
        if !trace.has_failed() {
            announce_node_panic(&message);
        }
        trace.fail("panic", message);
    }));
}

/// Bypasses the harness's capture, because the process may abort before the run is reported: after a task has panicked,
/// tokio drops the others while its scheduler is borrowed, and each destructor that wakes a task then panics too.
fn announce_node_panic(message: &str) {
    let thread = std::thread::current();
    let seed = thread.name().and_then(|name| name.strip_prefix("seed ")).expect("the runner names its threads");
    writeln!(std::io::stderr(), "{NODE_PANIC}{seed}: {message}").ok();
}

struct TraceLayer;

impl<S: tracing::Subscriber> Layer<S> for TraceLayer {
    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        let Some(trace) = current_trace() else { return };

        let mut line = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| match field.name() {
            "message" => write!(line, "{value:?} ").unwrap(),
            name => write!(line, "{name}={value:?} ").unwrap(),
        });

        if event.metadata().target() == probes::TARGET {
            let probe = Probe::ALL.iter().find(|probe| probe.name() == line.trim_end()).unwrap();
            return trace.signal(MACHINE.get(), probe.name());
        }

        match line.strip_prefix(LEADER_MESSAGE).filter(|_| event.metadata().target() == LEADER_TARGET) {
            Some(term) => trace.record(MACHINE.get(), "election", term.trim()),
            None if event.metadata().target() == FENCE_TARGET && line.contains(FENCE_MESSAGE) => {
                trace.record(MACHINE.get(), "fence", line.trim_end());
            }
            None => trace.note(MACHINE.get(), event.metadata().level().as_str(), line.trim_end()),
        }
    }
}
