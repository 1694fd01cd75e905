//! Sends generated rules, validators, indexes, updates and documents through `apply`, on a small stack.
//!
//! No entry may panic, abort or halt. At the newest feature level, its CPU time must also follow the steps that it is
//! charged. A seed determines one case: a database with a few definitions, and the writes that follow them.
//!
//! - `case`: the commands of a case
//! - `values`: extreme operands; `schemas`: JSON Schemas; `samples`: mutations of the golden cases of all operators

mod case;
mod samples;
mod schemas;
mod values;

use std::io::Write as _;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;

use self::case::Case;
use super::*;
use crate::document::budget::steps::StepBudget;
use crate::state::command::Head;

/// A quarter of the stack of a node's threads.
const STACK_BYTES: usize = 512 << 10;
/// The budget of an entry. It is below the real one, so that an entry that uses it up still ends soon.
const MAX_STEPS: u64 = 1 << 26;
/// The time that a step may take. An optimized build aims at one nanosecond.
const MAX_STEP_NANOS: u64 = if cfg!(debug_assertions) { 250 } else { 20 };
/// The steps that an entry is not charged: a fixed part, and one for each byte, which is decoded, hashed and stored.
const FREE_STEPS: u64 = 400_000;
const FREE_BYTE_STEPS: u64 = 8;
/// A slow entry counts only if it is slow in so many runs. The first also builds the tables of the libraries.
const ATTEMPTS: usize = 3;
/// Ends a case that would never end.
const MAX_CASE_TIME: Duration = Duration::from_secs(600);

/// The generator SplitMix64 (Steele, Lea and Flood, 2014), whose output does not depend on the version of a library.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((bits ^ (bits >> 31)) % end as u64) as usize
    }

    fn one_in(&mut self, odds: usize) -> bool {
        self.below(odds) == 0
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    /// A count up to `max`: often the maximum itself, where superlinear work shows, and otherwise of any magnitude.
    fn size(&mut self, max: usize) -> usize {
        if self.one_in(4) { max } else { (max >> self.below(max.ilog2() as usize + 1)).max(1) }
    }
}

/// The CPU time of this thread, which other work on the machine does not add to.
fn thread_time() -> Duration {
    let usage = getrusage(UsageWho::RUSAGE_THREAD).unwrap();
    Duration::from_micros((usage.user_time() + usage.system_time()).num_microseconds() as u64)
}

/// A state that measures its entries.
struct Subject {
    replica: Replica,
    report: Report,
}

#[derive(Default)]
struct Report {
    accepted: u64,
    rejected: u64,
    cpu_time: Duration,
    /// The greatest share of its permitted time that an entry took, and that entry.
    worst_share: f64,
    worst_entry: String,
}

impl Report {
    fn add(&mut self, other: Report) {
        self.accepted += other.accepted;
        self.rejected += other.rejected;
        self.cpu_time += other.cpu_time;
        if other.worst_share > self.worst_share {
            self.worst_share = other.worst_share;
            self.worst_entry = other.worst_entry;
        }
    }
}

impl Subject {
    /// Applies a command as [`State::apply_within`] does, with a smaller budget.
    fn run(&mut self, op: Op, bypasses_validation: bool) {
        // Definitions and the steps of an index build have limits of their own.
        let is_metered = !matches!(op, Op::Collection { .. } | Op::CreateIndex { .. } | Op::BuildIndex { .. });
        let head = Head { time_ms: Some(self.replica.now_ms), bypasses_validation, ..Head::default() };
        let bytes = Command::new(op).encode_with(&head);
        self.replica.index += 1;
        let index = self.replica.index;

        let start = thread_time();
        let applied = self.replica.state.staged(|stage| {
            stage.begin(index, b"position")?;
            stage.start_redo();
            stage.budget = StepBudget::new(MAX_STEPS).with_level(stage.core.feature_level);
            let outcome = apply::entry(stage, index, &Payload::Command(&bytes))?;
            stage.commit();
            Ok((outcome.result, stage.budget.used().min(MAX_STEPS), stage.core.feature_level))
        });
        let time = thread_time() - start;

        let text = String::from_utf8_lossy(&bytes);
        let entry = format!("entry {index} of {} bytes, {}", bytes.len(), &text[..text.floor_char_boundary(1_500)]);
        let (result, steps, level) = applied.unwrap_or_else(|halt| panic!("{halt} at {entry}"));
        let steps = if is_metered { steps } else { MAX_STEPS };
        let permitted = MAX_STEP_NANOS * (steps + FREE_STEPS + FREE_BYTE_STEPS * bytes.len() as u64);
        self.report.add(Report {
            accepted: result.is_ok().into(),
            rejected: result.is_err().into(),
            cpu_time: Duration::ZERO,
            // The prices of earlier levels cannot be corrected.
            worst_share: if level == feature::LEVEL { time.as_nanos() as f64 / permitted as f64 } else { 0.0 },
            worst_entry: format!("{time:?} for {steps} steps at {entry}"),
        });
    }
}

fn run_case(seed: u64) -> Report {
    let (sender, receiver) = mpsc::channel();
    let run = move || {
        let mut subject = Subject { replica: Replica::new(), report: Report::default() };
        Case::run(Random(seed), &mut subject);
        // A restart parses the stored definitions again.
        State::open(Arc::clone(subject.replica.state.store())).unwrap();
        sender.send(Report { cpu_time: thread_time(), ..subject.report }).unwrap();
    };

    // The messages of a panic and of a stack overflow both name the thread.
    let name = format!("JETTRA_FUZZ_SEED={seed}");
    let thread = std::thread::Builder::new().name(name.clone()).stack_size(STACK_BYTES).spawn(run).unwrap();
    let report = receiver.recv_timeout(MAX_CASE_TIME);
    assert!(!matches!(report, Err(RecvTimeoutError::Timeout)), "the case {name} does not end");
    assert!(thread.join().is_ok(), "the case {name} panicked");
    report.unwrap()
}

fn check_case(seed: u64) -> Report {
    let mut report = run_case(seed);
    for _ in 1..ATTEMPTS {
        if report.worst_share > 1.0 {
            report = run_case(seed);
        }
    }
    report.worst_entry.insert_str(0, &format!("JETTRA_FUZZ_SEED={seed}: "));
    assert!(report.worst_share <= 1.0, "an entry is slower than its steps allow: {}", report.worst_entry);
    report
}

#[test]
fn generated_entries_neither_abort_nor_outlast_their_steps() {
    let mut total = Report::default();
    // The last two seeds have overflowed the stack in `uniqueItems`, and ignored an abandoned value in `$or` for free.
    (0..24).chain([11_816, 12_254]).for_each(|seed| total.add(check_case(seed)));
    // Otherwise the generators would test little more than the parsers.
    assert!(total.accepted > total.rejected && total.rejected > 10, "{} and {}", total.accepted, total.rejected);
}

#[test]
#[ignore = "runs the seeds from JETTRA_FUZZ_SEED on for JETTRA_FUZZ_SECONDS of CPU time; 0 runs one seed"]
fn soak_generated_entries() {
    let number = |name: &str, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let first = number("JETTRA_FUZZ_SEED", 1_000);
    let limit = Duration::from_secs(number("JETTRA_FUZZ_SECONDS", 60));

    let mut total = Report::default();
    for seed in first.. {
        // This is not captured, so it shows the seed even if the process is killed for its memory.
        write!(std::io::stderr(), "\rJETTRA_FUZZ_SEED={seed} ").unwrap();
        total.add(check_case(seed));
        if total.cpu_time >= limit {
            break;
        }
    }
    let Report { accepted, rejected, worst_share, worst_entry, .. } = total;
    eprintln!(
        "\n{accepted} entries accepted, {rejected} rejected; the slowest took {worst_share:.2} of its time: {worst_entry}"
    );
}
