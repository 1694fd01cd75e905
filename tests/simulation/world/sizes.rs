//! Draws the limits of a run and the size of each machine. Each limit is either the real one, or so small that the
//! ordinary workload exceeds it.

use jettra_server::environment::{SharedTunables, Tunables};
use serde_json::{Map, Value};

use super::rng::Rng;
use super::settings::Settings;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// The bytes that a lagging member can still fetch in each millisecond, so that it recovers in time.
const CATCH_UP_BYTES_PER_MS: usize = 128;

/// The limits that are equal on all members.
pub fn draw_shared(rng: &Rng) -> SharedTunables {
    let real = SharedTunables::default();
    SharedTunables {
        // A small document still fits, but a batch needs a reservation.
        entry_memory: *rng.pick(&[4 << 10, 8 << 10, real.entry_memory, real.entry_memory]),
        // A finale needs the record of a leadership for a few further elections.
        leaderships: *rng.pick(&[6, real.leaderships]),
        max_requests: if rng.percent(30) { 256 } else { real.max_requests },
        bulk_step_documents: *rng.pick(&[2, 5, real.bulk_step_documents]),
    }
}

/// The limits of one machine.
pub fn draw_tunables(rng: &Rng, settings: &Settings) -> Tunables {
    let real = Tunables::default();
    let entry_memory = settings.limits.entry_memory;
    let is_entry_memory_real = entry_memory == real.shared.entry_memory;
    // A distant node stays distant while it recovers.
    let append_ms = settings.commit_ms() + settings.distant_delay_ms();

    Tunables {
        shared: settings.limits,
        append_bytes: *rng.pick(&[CATCH_UP_BYTES_PER_MS * append_ms as usize, real.append_bytes]),
        log_cache_bytes: *rng.pick(&[KIB, 8 * KIB, real.log_cache_bytes]),
        committed_range_bytes: *rng.pick(&[0, 1 << 10, real.committed_range_bytes]),
        apply_batch_entries: *rng.pick(&[1, 3, real.apply_batch_entries, real.apply_batch_entries]),
        apply_reserve: if is_entry_memory_real { real.apply_reserve } else { 2 * entry_memory as usize },
        snapshot_chunk_bytes: *rng.pick(&[Some(8 * KIB), None]),
        index_step_documents: *rng.pick(&[Some(2), None]),
        transaction_idle: settings.transaction_idle,
        quarantine_wait: real.quarantine_wait,
    }
}

/// The keys of `config.json` that depend on the memory of one machine.
pub fn draw_memory(rng: &Rng) -> Map<String, Value> {
    let total = *rng.pick(&[512 * MIB, 1024 * MIB, 4096 * MIB]);
    let write_buffer = *rng.pick(&[MIB, 64 * MIB]);
    Map::from_iter([("MemoryBytes".to_owned(), total.into()), ("WriteBufferBytes".to_owned(), write_buffer.into())])
}
