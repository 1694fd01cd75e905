//! `corruption.json`: corruption that this node has found and not yet reported in the cluster event log.
//!
//! The file is informational. The marker in `state/` is what keeps a corrupt state from being served.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::json_file;
use crate::sys::environment::{Disk, Environment};

/// Characters of a cause that are stored.
const MAX_CAUSE_CHARS: usize = 400;

/// One episode, from the first detection until the node follows a leader again.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Incident {
    /// Makes the events idempotent.
    pub id: String,
    pub cause: String,
    /// The time of detection on this node's clock, in milliseconds since 1970.
    pub found_ms: u64,
    /// How often corruption has stopped the node in this episode.
    pub stops: u32,
    /// The completed repair, such as "fetched its state from node2".
    pub remedy: Option<String>,
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("corruption.json")
}

impl Incident {
    /// The unreported incident, if there is a readable one. Blocks.
    pub fn load(data_dir: &Path, disk: &dyn Disk) -> Option<Incident> {
        json_file::read(&path(data_dir), disk).ok()?
    }

    /// Changes the unreported incident, or a new one with `cause`, and stores it. Blocks.
    pub fn update(
        data_dir: &Path,
        cause: &str,
        change: impl FnOnce(&mut Incident),
        environment: &Environment,
    ) -> io::Result<Incident> {
        let mut incident = Incident::load(data_dir, &*environment.disk).unwrap_or_else(|| Incident {
            id: environment.random.hex::<16>(),
            cause: cause.chars().take(MAX_CAUSE_CHARS).collect(),
            found_ms: environment.clock.now_ms(),
            stops: 0,
            remedy: None,
        });

        change(&mut incident);
        json_file::write(&path(data_dir), &incident, &*environment.disk)?;
        Ok(incident)
    }

    /// Records a completed repair. Blocks.
    pub fn record_repair(data_dir: &Path, cause: &str, remedy: &str, environment: &Environment) -> io::Result<()> {
        tracing::warn!(cause, remedy, "repaired corruption");
        Incident::update(data_dir, cause, |incident| incident.remedy = Some(remedy.to_owned()), environment).map(drop)
    }

    /// Removes the incident after it was reported. Blocks.
    pub fn clear(data_dir: &Path, disk: &dyn Disk) -> io::Result<()> {
        disk.remove_file(&path(data_dir))
    }
}
