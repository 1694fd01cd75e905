//! Scripted runs, for behaviour that depends only on the cluster's timers, messages and syncs.
//!
//! Tests that need a real engine, the MongoDB port, metrics or a generated cluster secret are in `tests/system/cluster/`.

mod admission;
mod announcements;
mod autopilot;
mod bulk_retries;
mod consensus;
mod copies;
mod elections;
mod erasure;
mod failover;
mod feature_level;
mod formation;
mod former_urls;
mod harness;
mod health;
mod histories;
mod interrupted_writes;
mod late_responses;
mod membership;
mod minority;
mod partial_failures;
mod quarantine;
mod read_barriers;
mod reservations;
mod skipping_reads;
mod slow_setup;
mod snapshots;
mod stale_copies;
mod stale_names;
mod stale_reads;
mod waiting_moves;
mod write_queue;
