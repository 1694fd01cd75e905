//! A writer, two readers, checkpoints, upkeep and the merge thread use one store concurrently.
//!
//! A read must return a version that was current at some moment of its call. The seed does not fix the schedule.

use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;

use parking_lot::Mutex;

use super::options::Options;
use super::random::Random;
use super::subject::{self, Compaction, Merges, Subject};
use super::{Checked, checks};
use crate::storage::probe::Point;

/// The longest pause around a change of the tables, in which other threads can overtake it.
const MAX_PAUSE_MICROS: u64 = 2_000;
/// The writer is at most this many batches ahead of another thread, so their work overlaps on any machine.
const MAX_LEAD: usize = 2;

/// The work of one thread for each batch.
type Task = fn(&Subject, &mut Random) -> Checked;

pub(super) fn run(seed: u64, steps: u64) -> Checked {
    let mut random = Random::new(seed);
    let options = Options::draw(&mut random);
    let dir = subject::directory();
    let model = Arc::default();
    let subject = Subject::open(dir.path(), options, Merges::InBackground, &model, 0)?;
    add_pauses(&subject, random.fork());

    std::thread::scope(|scope| {
        let subject = &subject;
        let mut senders = Vec::new();
        let mut threads = Vec::new();
        for task in [read as Task, read, checkpoint, upkeep] {
            let (sender, batches) = sync_channel(MAX_LEAD);
            let mut random = random.fork();
            senders.push(sender);
            threads.push(scope.spawn(move || batches.iter().try_for_each(|()| task(subject, &mut random))));
        }

        let written = write(subject, steps, senders, &mut random);
        threads.into_iter().try_for_each(|thread| thread.join().unwrap()).and(written)
    })?;

    // This checkpoint also reports a failure of the merge thread.
    subject.write_durably(&mut random)?;
    let durable = subject.applied();
    drop(subject);
    checks::everything(&Subject::open(dir.path(), options, Merges::OnRequest, &model, durable)?)
}

fn add_pauses(subject: &Subject, random: Random) {
    let random = Mutex::new(random);
    subject.tree.folder.probe.attach(move |point| {
        let percent = match point {
            Point::Edit | Point::SyncManifest | Point::MarkCheckpoint => 50,
            Point::ReadBlock => 1,
            _ => return Ok(()),
        };
        let mut random = random.lock().fork();
        if random.chance(percent) {
            std::thread::sleep(Duration::from_micros(random.below(MAX_PAUSE_MICROS)));
        }
        Ok(())
    });
}

/// Ends early if another thread has failed. The others end when `senders` is dropped.
fn write(subject: &Subject, steps: u64, senders: Vec<SyncSender<()>>, random: &mut Random) -> Checked {
    for _ in 0..steps {
        if senders.iter().any(|sender| sender.send(()).is_err()) {
            break;
        }
        if random.chance(4) {
            subject.drop_collection(random)?;
        }
        subject.write(random)?;
    }
    Ok(())
}

fn read(subject: &Subject, random: &mut Random) -> Checked {
    if random.chance(3) {
        return checks::everything(subject);
    }
    (0..3).try_for_each(|_| checks::sample(subject, random))
}

fn checkpoint(subject: &Subject, _: &mut Random) -> Checked {
    Ok(subject.store.durable_point()?)
}

fn upkeep(subject: &Subject, random: &mut Random) -> Checked {
    match random.below(4) {
        0 => subject.compact(Compaction::draw(random), random),
        1 => Ok(subject.store.release_space(subject::urgency(random)).map(drop)?),
        _ => Ok(subject.store.check_files(&[], usize::MAX).map(drop)?),
    }
}
