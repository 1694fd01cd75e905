//! A node on its machine: startup, disks, clocks and process limits.

mod leader_probe;
mod log_level;
mod removed_keys;
mod startup;
mod surroundings;
mod variables;
