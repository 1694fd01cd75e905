//! Checks that the simulated disk loses and rejects what a real one does.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use jettra_server::environment::{
    Batch, Entry, LogId, StorageOptions, SyncWaiters, SystemBackend, Vote, Wal, WalBackend as _, WalRecord,
};
use openraft::EntryPayload;
use tokio::sync::oneshot;

use super::{Disk, Mount};
use crate::world::{Hardware, Ledger, Rng, Time, Trace};

fn new_disk(seed: u64) -> Disk {
    let time = Time::default();
    let trace = Trace::new(time.clone());
    Disk::new(
        Hardware { id: 0, name: "n1".to_owned(), rng: Rng::new(seed), time, trace, ledger: Ledger::default() },
        1..=3,
    )
}

fn open_log(mount: &Mount) -> Box<dyn Wal> {
    mount.backend.open_wal(Path::new("/"), 0, None).unwrap()
}

fn append(term: u64, index: u64) -> WalRecord {
    WalRecord::Append(Entry { log_id: LogId::new_term_index(term, index), payload: EntryPayload::Blank })
}

struct Waiter(oneshot::Sender<io::Result<()>>);

impl SyncWaiters for Waiter {
    fn complete(self: Box<Self>, result: io::Result<()>) {
        self.0.send(result).unwrap();
    }

    fn why_stopped(&self) -> Option<io::Error> {
        None
    }
}

fn sync(log: &mut dyn Wal) -> oneshot::Receiver<io::Result<()>> {
    let (sender, synced) = oneshot::channel();
    log.sync(Box::new(Waiter(sender))).unwrap();
    synced
}

#[tokio::test]
async fn the_log_accepts_the_same_records_as_the_log_in_files() {
    let mut outcomes = BTreeSet::new();
    for seed in 0..20 {
        let rng = Rng::new(seed);
        let dir = tempfile::tempdir().unwrap();
        let mut real = SystemBackend.open_wal(dir.path(), 0, None).unwrap();
        let mut simulated = open_log(&new_disk(seed).boot());

        for _ in 0..200 {
            let last = real.state().last.unwrap_or(LogId::new_term_index(1, 0));
            let term = (last.committed_leader_id().term + *rng.pick(&[0, 1, 1, 1, 2])).saturating_sub(1);
            let index = (last.index + *rng.pick(&[0, 1, 2, 3, 3, 3, 4])).saturating_sub(2);
            let (kind, record) = match rng.below(8) {
                0 => ("vote", WalRecord::Vote(Vote::new(term, rng.range(1..=2)))),
                1 => ("commit", WalRecord::Commit(LogId::new_term_index(term, index))),
                2 => ("truncate", WalRecord::Truncate(index)),
                3 => ("purge", WalRecord::Purge(LogId::new_term_index(term, index))),
                _ => ("append", append(term, index)),
            };

            let expected = real.write(record.clone()).map_err(|error| error.kind());
            assert_eq!(simulated.write(record.clone()).map_err(|error| error.kind()), expected, "{seed}: {record:?}");
            assert_eq!(simulated.state(), real.state(), "{seed}: {record:?}");
            assert_eq!(simulated.read(0..u64::MAX).count(), real.read(0..u64::MAX).count());
            outcomes.insert((kind, expected.is_ok()));
        }
    }
    assert_eq!(outcomes.len(), 9, "each kind is accepted, and each but a purge is rejected: {outcomes:?}");
}

#[tokio::test(start_paused = true)]
async fn a_power_loss_keeps_the_synced_records_and_any_prefix_of_the_others() {
    let mut ends = BTreeSet::new();
    for seed in 0..100 {
        let disk = new_disk(seed);
        let mut log = open_log(&disk.boot());
        log.write(append(1, 0)).unwrap();
        let synced = sync(&mut *log);
        log.write(append(1, 1)).unwrap();
        log.write(append(1, 2)).unwrap();
        synced.await.unwrap().unwrap();

        disk.power_off();
        ends.insert(open_log(&disk.boot()).state().last.unwrap().index);
        assert!(log.write(append(1, 3)).is_err(), "the old process has no access");
    }
    assert_eq!(ends, BTreeSet::from([0, 1, 2]));
}

#[tokio::test(start_paused = true)]
async fn a_sync_waits_for_a_hung_disk_and_fails_on_a_full_one() {
    let disk = new_disk(1);
    let mut log = open_log(&disk.boot());
    let mut synced = sync(&mut *log);
    disk.set_hung(true);
    assert!(tokio::time::timeout(Duration::from_secs(600), &mut synced).await.is_err());
    disk.set_hung(false);
    synced.await.unwrap().unwrap();

    disk.set_free_bytes(Some(0));
    assert_eq!(sync(&mut *log).await.unwrap().unwrap_err().kind(), ErrorKind::StorageFull);
}

#[test]
fn an_interrupted_replacement_survives_a_kill_but_not_every_power_loss() {
    let path = Path::new("/file");
    let mut contents = BTreeSet::new();
    for seed in 0..30 {
        let disk = new_disk(seed);
        let files = disk.boot().disk;
        files.write(path, b"old").unwrap();
        disk.fail_after(1);
        assert!(files.write(path, b"new").is_err() && disk.has_failed());

        disk.kill();
        assert_eq!(disk.boot().disk.read(path).unwrap().unwrap(), b"new");
        disk.power_off();
        contents.insert(disk.boot().disk.read(path).unwrap().unwrap());
    }
    assert_eq!(contents, BTreeSet::from([b"old".to_vec(), b"new".to_vec()]));
}

#[test]
fn an_image_holds_the_last_checkpoint_and_no_later_write() {
    let open = |disk: &Disk| disk.boot().backend.open_store(Path::new("/"), &StorageOptions::default()).unwrap();
    let original = new_disk(1);
    let store = open(&original);
    let put = |value: &'static str| {
        let mut batch = Batch::default();
        batch.put(b"key", Bytes::from(value));
        store.apply(batch).unwrap();
    };

    put("first");
    store.durable_point().unwrap();
    put("second");
    let image = original.image();
    store.durable_point().unwrap();

    let copy = new_disk(2);
    copy.restore(&image);
    assert_eq!(open(&copy).get(b"key").unwrap().unwrap(), "first");
    copy.kill();
    copy.wipe();
    assert_eq!(open(&copy).get(b"key").unwrap(), None);
}
