//! Opens a backup and builds a state from it, for a restore or a verification.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use jettra_client::period;

use crate::backup::file::Backup;
use crate::backup::recovery::Progress;
use crate::backup::source::Source;
use crate::backup::start::Recovery;
use crate::state::{Importer, Replay, State};
use crate::storage::{Options, Store};
use crate::sys::age_key::Identities;

/// The cache size of the restored store, in bytes.
const CACHE_BYTES: usize = 64 << 20;

/// The keys of encrypted backups.
#[derive(Debug, Clone, Default, Args)]
pub struct KeyArgs {
    /// A file with private keys that decrypt the backups; repeat it for the keys from before a rotation
    #[arg(long, value_name = "FILE")]
    pub identity: Vec<PathBuf>,
}

/// How a command waits for a bucket.
#[derive(Debug, Clone, Args)]
pub struct RetryArgs {
    /// Retry a request for this long while the bucket is unavailable
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = parse_period)]
    pub retry_for: Duration,
}

fn parse_period(text: &str) -> Result<Duration, &'static str> {
    period::parse(text).ok_or("expected a period such as 90s, 10m or 2h")
}

pub(super) fn open_source(location: &Path, retry_for: Duration, keys: &KeyArgs) -> Result<Source, String> {
    Source::open(location, retry_for, Identities::read(&keys.identity)?, warn)
}

pub(super) fn warn(message: &str) {
    crate::sys::stdio::complain(format_args!("jettra-server: {message}"));
}

/// Builds a state in the data directory `dir` from a full backup and the archive after it.
pub(super) fn load(
    dir: &Path,
    backup: &mut Backup,
    recovery: Option<&Recovery<'_>>,
) -> Result<(State, Option<Progress>), String> {
    let options = Options { cache_bytes: CACHE_BYTES, ..Options::default() };
    let store = Arc::new(Store::open(&dir.join("state/1"), &options).map_err(|e| e.to_string())?);
    let mut importer = Importer::new(store.clone()).map_err(|e| e.to_string())?;
    backup.read_verified(|key, value| importer.put(key, value).map_err(|e| e.to_string()))?;
    importer.finish().map_err(|e| e.to_string())?;
    let state = State::open(store).map_err(|e| e.to_string())?;

    let Some(recovery) = recovery else { return Ok((state, None)) };
    let mut replay = Replay::new(&state);
    let progress = recovery.roll_forward(|redo| replay.apply(redo).map_err(|e| e.to_string()))?;
    replay.finish().map_err(|e| e.to_string())?;
    Ok((state, Some(progress)))
}
