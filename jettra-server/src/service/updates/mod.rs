//! Updates and deletes by filter.
//!
//! - [`update_spec`]: a parsed update, and its result
//! - `update_one`, `modify_command`: an update that `apply` evaluates; `update_sequence`: several in one log entry
//! - [`update_many`]: an update that this node evaluates; `update_writes`: the writes that it computes
//! - `update_parts`, `update_slices`: an update that takes several commands; `update_check`: its checks in advance
//! - `transactional_update`: an update inside a transaction

mod modify_command;
mod transactional_update;
pub(super) mod update_check;
pub mod update_many;
mod update_one;
pub(super) mod update_parts;
pub(super) mod update_sequence;
mod update_slices;
pub mod update_spec;
pub(super) mod update_writes;
