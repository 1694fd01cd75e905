//! This node by itself: identity, lifecycle, disk and clock.
//!
//! - `node`: [`LocalNode`](node::LocalNode), which every other component holds; `options`: its configuration
//! - `identity`, `addresses`: the files `node.json` and `members.json`; `identity_store`: identity and secrets at run time
//! - `lifecycle`: starting, running or stopping; `startup`, `shutdown`: opening and closing the stores
//! - `repair`: replaces a corrupt state; `retired`: a member with a corrupt log; `incident`: the record of either
//! - `refetch`: replaces a state that differs from the others'
//! - `upgrade`: the steps of an old directory's upgrade; `upgrade_stage`: how far it is, and what that allows
//! - `release_age`: how long the members have run this release
//! - `leftovers`: the copies of data that repairs and recoveries leave behind
//! - `oversized`: gets past an entry for which this node lacks the memory; `fatal_entry`: past one that kills it
//! - `avoided_entry`: the record of the entry at which `apply` has halted
//! - `library_changes`: stays equal to members whose libraries are older
//! - `liveness`: which other members are known to be down
//! - `maintenance`: checkpoints and log purging
//! - `disk_guard`: rejects writes when the disk is nearly full; `write_throttle`: slows them when compaction is behind
//! - `disk_pressure`: when freeing garbage and log is not enough; `garbage_monitor`: reports the garbage
//! - `clock`: cluster time
//! - `task_failures`: the background tasks that keep failing; `task_table`: all such tasks
//! - `split_brain`: fences a second cluster; `cluster_id`: which of two clusters is older
//! - `copies`: the copied nodes that this one has met, and its own last move; `moves`: the moves that are not registered yet
//! - `founding`: the promise to found a cluster
//! - `timeouts`: time limits that scale with the Raft timing
//! - `node_url`: the canonical form of a node's URL
//! - `data_dir`: blocking work on the data directory; `json_file`: the form of its small files

pub mod addresses;
mod avoided_entry;
pub mod clock;
pub mod cluster_id;
pub mod copies;
pub mod data_dir;
pub mod disk_guard;
pub mod disk_pressure;
pub mod fatal_entry;
pub mod founding;
pub mod garbage_monitor;
pub mod identity;
pub mod identity_store;
pub mod incident;
mod json_file;
pub mod leftovers;
mod library_changes;
pub mod lifecycle;
pub mod liveness;
pub mod maintenance;
pub mod moves;
pub mod node;
pub mod node_url;
pub mod options;
pub mod oversized;
pub mod refetch;
pub mod release_age;
pub mod repair;
pub mod retired;
pub mod shutdown;
pub mod split_brain;
pub mod startup;
pub mod task_failures;
pub mod task_table;
pub mod timeouts;
pub mod upgrade;
pub mod upgrade_stage;
pub mod write_throttle;
