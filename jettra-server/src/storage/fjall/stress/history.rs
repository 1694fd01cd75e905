//! One thread performs random operations and restarts, and checks the store after each.

use std::sync::Arc;

use bytes::Bytes;
use lsm_tree::compaction::Leveled;
use lsm_tree::{AbstractTree as _, SeqNo};
use parking_lot::RwLock;
use tempfile::TempDir;

use super::injector::Injector;
use super::model::Model;
use super::options::Options;
use super::random::Random;
use super::subject::{self, Compaction, Merges, Subject};
use super::{Checked, Coverage, Failure, checks};
use crate::storage::fjall::tests::open_with_library;
use crate::storage::probe::TreeBug;
use crate::sys::fatal::Kind;

/// The steps between two checks of every key.
const FULL_CHECK_STEPS: u64 = 20;
/// The number of steps that a failure shows.
const SHOWN_STEPS: usize = 25;

#[derive(Debug, Clone, Copy)]
enum Action {
    Write,
    Checkpoint,
    Compact(Compaction),
    /// The store's own choice of checkpoints and compactions.
    Upkeep,
    DropCollection,
    Restart,
    /// Reads and compacts the store as 0.3.0 would.
    Downgrade,
}

impl Action {
    fn draw(random: &mut Random) -> Action {
        match random.below(100) {
            0..14 => Action::Write,
            14..50 => Action::Checkpoint,
            50..88 => Action::Compact(Compaction::draw(random)),
            88..94 => Action::Upkeep,
            94..98 => Action::DropCollection,
            98 => Action::Restart,
            _ => Action::Downgrade,
        }
    }

    fn name(self) -> String {
        match self {
            Action::Compact(Compaction::Release(_)) => "Release".to_owned(),
            Action::Compact(compaction) => format!("{compaction:?}"),
            _ => format!("{self:?}"),
        }
    }

    fn perform(self, subject: &Subject, random: &mut Random) -> Checked {
        match self {
            Action::Write => subject.write(random),
            Action::Checkpoint | Action::Downgrade => subject.write_durably(random),
            Action::Compact(compaction) => subject.compact(compaction, random),
            Action::Upkeep => Ok(subject.store.release_space(subject::urgency(random)).map(drop)?),
            Action::DropCollection => subject.drop_collection(random),
            Action::Restart => Ok(()),
        }
    }
}

struct History<'a> {
    options: Options,
    fault_percent: u64,
    bug: Option<TreeBug>,
    dir: TempDir,
    model: Arc<RwLock<Model>>,
    injector: Arc<Injector>,
    /// The last batch that must survive a restart.
    durable: u64,
    /// Whether a fault since the last start entitles the store to stop.
    may_stop: bool,
    trace: Vec<String>,
    coverage: &'a mut Coverage,
}

pub(super) fn run(seed: u64, steps: u64, bug: Option<TreeBug>, coverage: &mut Coverage) -> Checked {
    let mut random = Random::new(seed);
    let mut history = History {
        options: Options::draw(&mut random),
        fault_percent: random.pick(&[10, 30, 50]),
        bug,
        dir: subject::directory(),
        model: Arc::default(),
        injector: Arc::default(),
        durable: 0,
        may_stop: false,
        trace: Vec::new(),
        coverage,
    };

    history.run(steps, &mut random).map_err(|failure| {
        let last_steps = history.trace[history.trace.len().saturating_sub(SHOWN_STEPS)..].join("\n");
        Failure::Violation(format!("{failure}\n{:?}\n{last_steps}", history.options))
    })
}

impl History<'_> {
    fn run(&mut self, steps: u64, random: &mut Random) -> Checked {
        let mut subject = self.start(random)?;
        for number in 1..=steps {
            subject = self.step(subject, number, &mut random.fork())?;
        }
        drop(subject);
        self.start(random).map(drop)
    }

    fn start(&mut self, random: &mut Random) -> Checked<Arc<Subject>> {
        let options = self.options.reconfigured(random);
        let subject = Arc::new(Subject::open(self.dir.path(), options, Merges::OnRequest, &self.model, self.durable)?);
        self.trace.push(format!("start at batch {}", subject.applied()));
        self.durable = subject.applied();
        self.may_stop = false;

        let checked = checks::everything(&subject).and_then(|()| checks::files(&subject));
        checked.map_err(|failure| Failure::Violation(format!("after a restart, {failure}")))?;

        self.injector.attach(&subject);
        if let Some(bug) = self.bug {
            subject.store.probe.inject(bug);
            subject.tree.folder.probe.inject(bug);
        }
        Ok(subject)
    }

    /// Returns the store for the next step.
    fn step(&mut self, subject: Arc<Subject>, number: u64, random: &mut Random) -> Checked<Arc<Subject>> {
        let action = Action::draw(random);
        self.injector.begin_step(action.name(), self.fault_percent, random.fork());
        let result = action.perform(&subject, &mut random.fork()).and_then(|()| checks::sample(&subject, random));
        let report = self.injector.end_step();

        self.trace.push(format!("{number}: {action:?} {:?} {:?}", report.events, subject.tree.shape().level_bytes));
        self.durable = report.durable.unwrap_or(self.durable);
        self.may_stop |= report.may_stop;
        self.count_shape(&subject);
        report.events.into_iter().for_each(|event| self.count(event));

        let mut has_failed = report.image.is_some();
        for failure in report.failure.into_iter().chain(result.err()) {
            match failure {
                // A fault must never be reported as corruption.
                Failure::Store(error) if self.may_stop && matches!(error.kind, Kind::Disk | Kind::DiskFull) => {
                    has_failed = true;
                }
                failure => return Err(failure),
            }
        }

        match action {
            _ if has_failed => {
                self.count("restart after a failure");
                drop(subject);
                if let Some(image) = report.image {
                    self.dir = image;
                }
            }
            Action::Restart => drop(subject),
            // Only a drop removes live data from the files, so a restart directly after it is of special interest.
            Action::DropCollection if random.chance(60) => drop(subject),
            Action::Downgrade if !self.may_stop => self.downgrade(subject)?,
            _ => return self.check(&subject, number).map(|()| subject),
        }
        self.start(random)
    }

    fn check(&self, subject: &Subject, number: u64) -> Checked {
        if number.is_multiple_of(FULL_CHECK_STEPS) {
            checks::everything(subject)?;
        }
        // A tree that has failed keeps the files of two manifests.
        if subject.tree.lock_edits().failure.is_some() { Ok(()) } else { checks::files(subject) }
    }

    fn downgrade(&mut self, subject: Arc<Subject>) -> Checked {
        // The library can move tables into an empty level, but one of its debug assertions forbids that.
        let has_gap = !subject.tree.shape().level_bytes[1..].is_sorted_by_key(|bytes| *bytes > 0);
        let table_bytes = if has_gap { 16 << 20 } else { self.options.table_bytes.max(4 << 10) };
        drop(subject);
        self.count("downgrade");

        let tree = open_with_library(self.dir.path()).unwrap();
        let strategy = Arc::new(Leveled::default().with_table_target_size(table_bytes).with_l0_threshold(2));
        (0..3).for_each(|_| tree.compact(strategy.clone(), SeqNo::MAX).unwrap());

        let model = self.model.read();
        model.keys().iter().try_for_each(|key| {
            let found = tree.get(key, SeqNo::MAX).unwrap().map(Bytes::from);
            model.check_get(key, found.as_ref(), self.durable)
        })
    }

    fn count_shape(&mut self, subject: &Subject) {
        let tables = subject.tree.tables();
        self.count(format!("{} levels", tables.levels.iter().filter(|level| !level.is_empty()).count()));
        if tables.runs().flatten().any(|table| table.index_levels() > 1) {
            self.count("partitioned index");
        }
        if tables.runs().flatten().any(|table| table.index_levels() == 1 && table.pinned_block_index_size() > 0) {
            self.count("pinned index");
        }
    }

    fn count(&mut self, situation: impl Into<String>) {
        *self.coverage.entry(situation.into()).or_default() += 1;
    }
}
