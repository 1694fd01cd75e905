//! `jettra-server recover`: turns a surviving data directory into a new cluster after the permanent loss of a quorum.
//! `jettra-server clone` does the same with a copy, while the original cluster continues.
//!
//! - `plan`: inspects the directories and chooses the best one
//! - `apply`: converts one directory into that of a new single-member cluster
//! - [`backup`]: `jettra-server backup` and `jettra-server restore`, which inspect a backup and create a cluster from it
//! - `load`: opens a backup and builds a state from it
//! - `protection`: the keys with which a restored cluster continues its backups
//! - `timelines`: shows and removes the clusters in a folder
//! - `verify`: `jettra-server backup verify`
//! - `witnesses`: whether an entry that kills `apply` may have been acknowledged
//! - `switch`: replaces the old contents of the directory with the new, in crash-safe steps

mod apply;
pub mod backup;
mod load;
mod plan;
mod protection;
mod switch;
mod timelines;
mod verify;
mod witnesses;

use std::path::PathBuf;

use clap::Args;

use super::quarantine::Override;
use super::replay::SkipArgs;

pub use apply::{NewCluster, begin_in, behind};
pub use switch::unfinished;

/// The last resort for a data directory that neither `repair` nor `recover` can use.
pub const RESTORE_ADVICE: &str = "restore the data directory from a copy, or create a new one from a backup: jettra-server restore \
                                  <backup file> --data-dir <new directory>";

/// What to recover.
#[derive(Debug, Clone, Args)]
pub struct RecoverArgs {
    /// The surviving data directories of one cluster; stop their nodes first
    #[arg(value_name = "DIR", required_unless_present = "apply")]
    pub dirs: Vec<PathBuf>,
    /// Compare the directories and name the best candidate, without changing them (the default)
    #[arg(long, conflicts_with = "apply")]
    pub plan: bool,
    /// Turn this directory, which must be the best candidate, into a new single-node cluster
    #[arg(long, value_name = "DIR")]
    pub apply: Option<PathBuf>,
    /// With --apply: use the directory even if another has a newer log; the newer entries are lost
    #[arg(long, requires = "apply")]
    pub though_not_the_best: bool,
    /// With --apply: use the readable part of a corrupt log; entries after the corruption are lost
    #[arg(long, requires = "apply")]
    pub accept_loss: bool,
    #[command(flatten)]
    pub skip: SkipArgs,
    #[command(flatten)]
    pub quarantine: Override,
}

/// The copy that becomes an independent cluster.
#[derive(Debug, Clone, Args)]
pub struct CloneArgs {
    /// A copy of a node's data directory; it is changed in place
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    #[command(flatten)]
    pub skip: SkipArgs,
    #[command(flatten)]
    pub quarantine: Override,
}

/// Makes a copy independent. Returns the program's exit code, like [`run`].
pub fn run_clone(args: &CloneArgs) -> u8 {
    exit_code(apply::run_clone(args))
}

/// Prints the recovery plan, or applies it. Returns the program's exit code: 0, or 2 after printing an error.
pub fn run(args: &RecoverArgs) -> u8 {
    exit_code(match &args.apply {
        None if !args.skip.skip_entry.is_empty() => Err("--skip-entry needs --apply <DIR>".to_owned()),
        None => plan::show(&args.dirs, args.quarantine),
        Some(chosen) => apply::run(chosen, args),
    })
}

fn exit_code(done: Result<(), String>) -> u8 {
    match done {
        Ok(()) => 0,
        Err(why) => {
            crate::sys::stdio::complain(format_args!("jettra-server: {why}"));
            2
        }
    }
}
