//! Records since when no member has run an earlier release, as far as this node has seen.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::addresses::Addresses;
use super::json_file;
use super::node::LocalNode;

/// The content of `release.json`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    /// The highest feature level of the release.
    feature_level: u64,
    /// By this node's clock, in milliseconds since 1970.
    since_ms: u64,
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("release.json")
}

/// The milliseconds since the record was written. Without a readable one for this release, it is written now.
pub async fn measure(local: &LocalNode) -> io::Result<u64> {
    let measured = local.data_dir.write(|dir, environment| {
        let feature_level = environment.feature_level;
        let now_ms = environment.clock.now_ms();

        // A time in the future is from a clock that was wrong.
        let record = json_file::read::<Record>(&path(dir), &*environment.disk).ok().flatten();
        match record.filter(|record| record.feature_level == feature_level && record.since_ms <= now_ms) {
            Some(record) => Ok(now_ms - record.since_ms),
            None => json_file::write(&path(dir), &Record { feature_level, since_ms: now_ms }, &*environment.disk)
                .map(|()| 0),
        }
    });
    measured.await
}

/// Removes the record, if there is one.
pub async fn forget(local: &LocalNode) -> io::Result<()> {
    let removed = local.data_dir.write(|dir, environment| match environment.disk.exists(&path(dir)) {
        true => environment.disk.remove_file(&path(dir)),
        false => Ok(()),
    });
    removed.await
}

/// Removes the record if this node has gone back to an earlier release since. Call it before the addresses are stored.
pub async fn forget_after_rollback(local: &LocalNode) -> io::Result<()> {
    let has_gone_back =
        local.data_dir.read(|dir, environment| Ok(Addresses::are_from_earlier_release(dir, &*environment.disk)));
    if has_gone_back.await? { forget(local).await } else { Ok(()) }
}
