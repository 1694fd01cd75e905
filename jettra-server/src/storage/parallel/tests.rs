use std::ops::Bound::{Excluded, Included};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::*;
use crate::storage::{Batch, Options, Order};

const KEYS: u32 = 24_000;

/// Two overlapping runs and buffered writes, each with deletes. A value begins with its key.
fn filled(mut store: Store) -> Arc<Store> {
    store.cores = Cores::new(4);
    for step in [1, 7, 101] {
        store.durable_point().unwrap();
        let mut batch = Batch::default();
        for n in (0..KEYS).step_by(step) {
            if n as usize % 13 == step % 13 {
                batch.delete(n.to_be_bytes().to_vec());
            } else {
                batch.put(n.to_be_bytes(), [&n.to_be_bytes()[..], &[step as u8; 300]].concat().into());
            }
        }
        store.apply(batch).unwrap();
    }
    Arc::new(store)
}

fn scan(store: &Arc<Store>, order: Order) -> Scan<Arc<Store>> {
    Scan::new(store.clone(), Excluded(5_u32.to_be_bytes().into()), Included((KEYS - 5).to_be_bytes().into()), order)
}

/// Accepts, rejects and defers values, and counts the calls of workers.
fn screen(by_workers: &Arc<AtomicUsize>) -> Screen {
    let by_workers = by_workers.clone();
    Arc::new(move |value| {
        by_workers.fetch_add(usize::from(std::thread::current().name() == Some("scan")), Relaxed);
        [None, Some(true), Some(false), Some(false)][usize::from(value[3] % 4)]
    })
}

/// One entry for each pair: `None` if it was rejected.
fn expanded(items: impl IntoIterator<Item = Result<Screened<Pair>>>) -> Vec<Option<Screened<Pair>>> {
    let mut all = Vec::new();
    for item in items {
        match item.unwrap() {
            Screened::Rejected { count, .. } => all.extend((0..count).map(|_| None)),
            item => all.push(Some(item)),
        }
    }
    all
}

fn until_parallel(scan: &mut ParallelScan) -> Vec<Result<Screened<Pair>>> {
    std::iter::from_fn(|| scan.parts.is_none().then(|| scan.next().unwrap())).collect()
}

#[test]
fn a_parallel_scan_equals_a_sequential_one_also_after_a_pause() {
    let folder = tempfile::tempdir().unwrap();
    let on_disk = filled(Store::open(folder.path(), &Options::default()).unwrap());
    for store in [on_disk, filled(Store::in_memory())] {
        for order in [Order::Ascending, Order::Descending] {
            let by_workers = Arc::default();
            let screen = screen(&by_workers);
            let expected = expanded(scan(&store, order).map(|pair| Ok(screened(pair?, Some(&screen)))));
            assert!(expanded(ParallelScan::new(scan(&store, order), Some(screen.clone()))) == expected);

            let mut paused = ParallelScan::new(scan(&store, order), Some(screen));
            let first = until_parallel(&mut paused);
            paused.workers.drain(..).for_each(|worker| worker.join().unwrap());
            assert!(by_workers.load(Relaxed) > 0);
            assert!(expanded(first.into_iter().chain(paused)) == expected);

            until_parallel(&mut ParallelScan::new(scan(&store, order), None));
            assert_eq!(Arc::strong_count(&store), 1, "an abandoned scan leaves no worker behind");
        }
    }
}

#[test]
fn the_default_engine_splits_a_range_into_parts_of_the_requested_size() {
    let folder = tempfile::tempdir().unwrap();
    let store = filled(Store::open(folder.path(), &Options::default()).unwrap());
    for order in [Order::Ascending, Order::Descending] {
        let mut range = scan(&store, order);
        let mut sizes = Vec::new();
        while let [key, ..] = &range.split_keys(512 << 10).unwrap()[..] {
            let rest = range.split_after(key);
            sizes.push(std::mem::replace(&mut range, rest).count());
        }
        sizes.push(range.count());
        assert!(sizes.len() < 60 && sizes.iter().all(|pairs| *pairs < 3_000), "{sizes:?}");
    }
}

#[test]
fn a_scan_leaves_the_cores_to_other_queries() {
    let store = filled(Store::in_memory());
    let by_workers = Arc::default();
    let _queries = [(); 4].map(|()| store.cores.occupy());

    let all = expanded(ParallelScan::new(scan(&store, Order::Ascending), Some(screen(&by_workers))));
    assert_eq!(all.len(), scan(&store, Order::Ascending).count());
    assert_eq!(by_workers.load(Relaxed), 0);
}

#[test]
fn a_fold_visits_each_part_once_and_takes_only_idle_cores() {
    let cores = Cores::new(4);
    for (queries, workers, threads) in [(1, 9, 4), (1, 1, 2), (3, 9, 2), (4, 9, 1)] {
        let _queries: Vec<_> = (0..queries).map(|_| cores.occupy()).collect();
        // No worker may end and return its core before all have been started.
        let started = std::sync::Barrier::new(threads);
        let init = || {
            started.wait();
            Vec::new()
        };
        let visited = cores.fold(1_000, workers, init, Vec::push);
        assert_eq!(visited.len(), threads);

        let mut parts = visited.concat();
        parts.sort_unstable();
        assert_eq!(parts, Vec::from_iter(0..1_000));
    }
}
