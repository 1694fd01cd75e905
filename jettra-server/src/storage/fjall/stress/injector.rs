//! Interrupts the operations of a history with I/O errors, crashes and other operations.
//!
//! An operation that runs inside the probe's callback sees what another thread would see at that point. The seed
//! therefore decides the interleaving.

use std::io;
use std::path::Path;
use std::sync::Arc;

use nix::errno::Errno;
use parking_lot::Mutex;
use tempfile::TempDir;

use super::random::Random;
use super::subject::{self, Compaction, Subject};
use super::{Checked, Failure};
use crate::storage::fjall::policy::STOP_RUNS;
use crate::storage::probe::Point;

/// The points that can fail, each with the most visits that may succeed first.
const FALLIBLE: [(Point, u64); 9] = [
    (Point::CreateTable, 3),
    (Point::WriteItem, 60),
    (Point::SyncTable, 3),
    (Point::OpenTable, 3),
    (Point::ReadBlock, 20),
    (Point::WriteManifest, 1),
    (Point::SwitchManifest, 1),
    (Point::SyncManifest, 1),
    (Point::MarkCheckpoint, 0),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FaultKind {
    Io,
    DiskFull,
    NoDescriptors,
    /// The process ends, and no destructor cleans up.
    Crash,
}

struct Fault {
    kind: FaultKind,
    point: Point,
    visits_left: u64,
}

impl Fault {
    fn draw(random: &mut Random) -> Fault {
        let (point, max_visits) = random.pick(&FALLIBLE);
        let shortage = match point {
            Point::OpenTable | Point::ReadBlock => FaultKind::NoDescriptors,
            Point::CreateTable => random.pick(&[FaultKind::NoDescriptors, FaultKind::DiskFull]),
            _ => FaultKind::DiskFull,
        };
        let kind = random.pick(&[FaultKind::Io, FaultKind::Crash, shortage, shortage]);
        Fault { kind, point, visits_left: random.below(max_visits + 1) }
    }
}

/// What happened during one step.
#[derive(Default)]
pub(super) struct Report {
    pub events: Vec<String>,
    /// Whether a fault entitles the store to stop.
    pub may_stop: bool,
    /// The last batch that a checkpoint made durable before any crash.
    pub durable: Option<u64>,
    /// The files at the moment of a crash.
    pub image: Option<TempDir>,
    /// The failure of an interleaved operation.
    pub failure: Option<Failure>,
}

struct Step {
    name: String,
    random: Random,
    fault: Option<Fault>,
    is_in_checkpoint: bool,
    is_interleaving: bool,
    report: Report,
}

/// Does nothing between steps.
#[derive(Default)]
pub(super) struct Injector(Mutex<Option<Step>>);

impl Injector {
    pub fn attach(self: &Arc<Self>, subject: &Arc<Subject>) {
        let injector = self.clone();
        let weak = Arc::downgrade(subject);
        subject.tree.folder.probe.attach(move |point| {
            let subject = weak.upgrade().unwrap();
            injector.interleave(&subject, point);
            injector.0.lock().as_mut().map_or(Ok(()), |step| step.reach(&subject, point))
        });
    }

    pub fn begin_step(&self, name: String, fault_percent: u64, mut random: Random) {
        let fault = random.chance(fault_percent).then(|| Fault::draw(&mut random));
        let report = Report::default();
        *self.0.lock() = Some(Step { name, random, fault, is_in_checkpoint: false, is_interleaving: false, report });
    }

    pub fn end_step(&self) -> Report {
        self.0.lock().take().unwrap().report
    }

    fn interleave(&self, subject: &Subject, point: Point) {
        let Some(mut random) = self.0.lock().as_mut().and_then(|step| step.begin_interleaving(subject, point)) else {
            return;
        };

        // The lock is free, because this operation reaches points too.
        let result = match point {
            Point::InstallCheckpoint => subject.compact(Compaction::draw(&mut random), &mut random),
            _ => subject.write_durably(&mut random),
        };
        self.0.lock().as_mut().unwrap().end_interleaving(result);
    }
}

impl Step {
    /// Names the pending change of the tables. Only a merge has a reservation.
    fn edit_name(&self, subject: &Subject) -> String {
        let kind = if subject.tree.lock_edits().reserved.is_some() { "merge" } else { "rewrite" };
        format!("{kind} by {}", self.name)
    }

    fn begin_interleaving(&mut self, subject: &Subject, point: Point) -> Option<Random> {
        let percent = match point {
            _ if self.is_interleaving || self.report.may_stop => return None,
            Point::InstallCheckpoint => 15,
            // With more runs, the checkpoint would wait for the compaction that it interrupts. A write makes up to
            // two checkpoints of two runs each.
            Point::Edit if !self.is_in_checkpoint && subject.tree.shape().runs + 2 < STOP_RUNS => 35,
            _ => return None,
        };
        if !self.random.chance(percent) {
            return None;
        }

        self.is_interleaving = true;
        self.report.events.push(match point {
            Point::Edit => format!("checkpoint inside {}", self.edit_name(subject)),
            _ => "compaction inside a checkpoint".to_owned(),
        });
        Some(self.random.fork())
    }

    fn end_interleaving(&mut self, result: Checked) {
        self.is_interleaving = false;
        if let Err(failure) = result {
            self.report.failure.get_or_insert(failure);
        }
    }

    fn reach(&mut self, subject: &Subject, point: Point) -> io::Result<()> {
        if let Some(fault) = self.fault.as_mut().filter(|fault| fault.point == point) {
            if fault.visits_left == 0 {
                let kind = fault.kind;
                self.fault = None;
                return Err(self.inject(subject, kind, point).into());
            }
            fault.visits_left -= 1;
        }

        match point {
            Point::BeginCheckpoint => self.is_in_checkpoint = true,
            Point::MarkCheckpoint if self.report.image.is_none() => {
                self.is_in_checkpoint = false;
                self.report.durable = Some(subject.applied());
            }
            Point::Edit if !self.is_in_checkpoint => self.report.events.push(self.edit_name(subject)),
            _ => {}
        }
        Ok(())
    }

    fn inject(&mut self, subject: &Subject, kind: FaultKind, point: Point) -> Errno {
        self.report.events.extend([format!("fault {kind:?}"), format!("fault at {point:?}")]);
        if kind == FaultKind::Crash {
            let image = subject::directory();
            copy_directory(&subject.tree.path, image.path());
            self.report.image = Some(image);
        }

        // A compaction must survive a shortage, unless it cannot know which manifest is on disk.
        let (errno, may_stop) = match kind {
            FaultKind::Io | FaultKind::Crash => (Errno::EIO, true),
            FaultKind::DiskFull => (Errno::ENOSPC, self.is_in_checkpoint || point == Point::SyncManifest),
            FaultKind::NoDescriptors => (Errno::EMFILE, false),
        };
        self.report.may_stop = may_stop;
        errno
    }
}

fn copy_directory(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        if entry.file_type().unwrap().is_dir() {
            copy_directory(&entry.path(), &to.join(entry.file_name()));
        } else {
            std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}
