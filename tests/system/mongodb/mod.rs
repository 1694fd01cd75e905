//! MongoDB's wire protocol.
//!
//! - `framing`: valid and invalid messages
//! - `login`: SCRAM, throttling and password changes
//! - `retained_passwords`: two passwords during a rotation; `stale_clients`: repeats of a wrong password
//! - `user_changes`: running requests of a user who is changed or deleted
//! - `access`: each command without a login, with each role, and on another user's database
//! - `audit`: the audit log of both ports; `cluster_streams`: change streams over all databases
//! - `activity`: listing and killing operations; index usage; `kill_sessions`: `killSessions`
//! - `sessions`: retryable writes and transactions; `late_copies`: delayed writes and hanging nodes
//! - `update_many`: updates in several steps; `parsing`: requests that are expensive to parse
//! - `replica_set`: discovery and failover; `names`: collection names; `unique`: duplicate keys
//! - `load_balancer`: clients with `loadBalanced=true`
//! - `dumps`: the commands and database names of a whole-server restore
//! - `users`: the user commands; `roles`: roles on both ports; `counters`, `monitoring`: statistics
//! - `validation`: the concurrent writes that a transaction tolerates
//! - `vector_filters`: the filter fields of a vector index
//! - `released_keys`: unique keys that a transaction holds only between its statements
//! - `leases`: transactions under contention; `job_claims`: queues whose index has keys after the sort
//! - `admission`: writes that wait on the leader; `overload`: writes that wait in a node's queue, and time limits
//! - `type_loss`: typed values in `json` databases
//! - `bulk_writes`: statements that share log entries; `single_updates`: contended updates of one document
//! - `large_jobs`: steps at limits, races and rejected documents
//! - `explain`: plans and hints; `long_ids`: long values of `_id`
//! - `cursors`: snapshots and ownership; `suspended`: their memory and their end
//! - `idle_streams`: the cost of waiting for changes; `limits`: time limits and quotas
//! - `sizes`: limits as BSON; `streams`: change events; `arguments`: options and DBRefs

#[path = "../../common/mongo/mod.rs"]
pub mod wire;

mod access;
mod activity;
mod admission;
mod appends;
mod arguments;
mod array_indexes;
mod audit;
mod background_jobs;
mod bulk_writes;
mod cluster_streams;
mod conversions;
mod counters;
mod cursors;
mod dumps;
mod erasure;
mod explain;
mod framing;
pub mod helpers;
mod idle_streams;
mod insertion_order;
mod job_claims;
mod kill_sessions;
mod large_documents;
mod large_jobs;
mod late_copies;
mod leases;
mod limits;
mod listings;
mod load_balancer;
mod login;
mod long_ids;
mod migration_checks;
mod monitoring;
mod names;
mod operands;
mod oplog;
mod overload;
mod parsing;
mod released_keys;
mod replica_set;
mod resume_point;
mod retained_passwords;
mod roles;
mod sessions;
mod single_updates;
mod sizes;
mod skipping_reads;
mod slices;
mod stages;
mod stale_clients;
mod streams;
mod suspended;
mod type_loss;
mod unique;
mod update_many;
mod user_changes;
mod users;
mod validation;
mod vector_cache;
mod vector_filters;
mod vector_search;

use self::helpers::*;
