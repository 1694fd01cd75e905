//! What surrounds a node.
//!
//! - `users`: other users of the machine can open nothing that it keeps
//! - `output`: it goes on though nobody takes what it writes
//! - `full_disk`: a disk that is full can be emptied, and is named
//! - `open_files`: no more files can be opened when the log needs a new one
//! - `lost_disk`: a first node without its data begins no second cluster
//! - `clock`: one wrong clock ends nothing
//! - `corrected_clocks`: all clocks were wrong, and cluster time stays ahead

mod clock;
mod corrected_clocks;
mod full_disk;
mod lost_disk;
mod open_files;
mod output;
mod users;
