//! A node on its machine: startup, disks, clocks and process limits.

mod startup;
mod surroundings;
