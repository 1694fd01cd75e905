//! Timelines: the separate sets of backups of data directories that share a cluster id but not their history.
//!
//! A cluster that finds foreign history in its archive continues under a new tag, and records that fork:
//!
//! ```text
//! <cluster tag>                                 the tag of the initial timeline
//! <cluster tag>-<timeline>                      the tag of a later one
//! _forks_<cluster tag>/<time>-<from>-<to>.txt   a fork, with a description for operators
//! ```

use std::fmt;
use std::str::FromStr;

use super::repository::Repository;

const INITIAL: &str = "initial";
const MAX_DESCRIPTION_BYTES: u64 = 4 << 10;

/// The number of a timeline. The default is the initial one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Timeline(pub u32);

impl Timeline {
    pub fn random() -> Timeline {
        Timeline(u32::from_be_bytes(crate::sys::random::bytes()).max(1))
    }

    /// The tag in the names of this timeline's files.
    pub fn tag(self, cluster_tag: &str) -> String {
        if self == Timeline::default() { cluster_tag.to_owned() } else { format!("{cluster_tag}-{self}") }
    }

    /// The inverse of [`Timeline::tag`].
    pub fn split(tag: &str) -> (&str, Timeline) {
        let parts = tag.rsplit_once('-').and_then(|(cluster, timeline)| Some((cluster, timeline.parse().ok()?)));
        parts.unwrap_or((tag, Timeline::default()))
    }
}

impl fmt::Display for Timeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Timeline::default() { f.write_str(INITIAL) } else { write!(f, "{:08x}", self.0) }
    }
}

impl FromStr for Timeline {
    type Err = String;

    fn from_str(text: &str) -> Result<Timeline, String> {
        let timeline = Timeline(u32::from_str_radix(text, 16).unwrap_or(0));
        if timeline.to_string() != text {
            return Err(format!("expected `{INITIAL}` or eight hexadecimal digits, as `backup inspect` lists them"));
        }
        Ok(timeline)
    }
}

/// A cluster's move to a new timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fork {
    /// When it was detected, in milliseconds since 1970.
    pub time: u64,
    pub from: Timeline,
    pub to: Timeline,
}

impl Fork {
    fn name(&self) -> String {
        format!("{}-{}-{}.txt", self.time, self.from, self.to)
    }

    fn parse(name: &str) -> Option<Fork> {
        let (time, timelines) = name.strip_suffix(".txt")?.split_once('-')?;
        let (from, to) = timelines.split_once('-')?;
        Some(Fork { time: time.parse().ok()?, from: from.parse().ok()?, to: to.parse().ok()? })
    }
}

/// The recorded forks of one cluster. Every error is a message that names the folder.
pub struct ForkLog(Repository);

impl ForkLog {
    pub fn new(repository: &Repository, cluster_tag: &str) -> ForkLog {
        ForkLog(repository.subfolder(&format!("_forks_{cluster_tag}")))
    }

    /// All forks, oldest first.
    pub async fn list(&self) -> Result<Vec<Fork>, String> {
        Ok(self.0.list("").await?.keys().filter_map(|name| Fork::parse(name)).collect())
    }

    pub async fn record(&self, fork: Fork, description: String) -> Result<(), String> {
        self.0.write(&fork.name(), description.into()).await
    }

    pub async fn description(&self, fork: Fork) -> Result<String, String> {
        let text = self.0.read(&fork.name(), 0..MAX_DESCRIPTION_BYTES).await?;
        Ok(String::from_utf8_lossy(&text.unwrap_or_default()).into_owned())
    }

    /// Removes the forks from and to a timeline.
    pub async fn forget(&self, timeline: Timeline) -> Result<(), String> {
        let mut forks = self.list().await?;
        forks.retain(|fork| fork.from == timeline || fork.to == timeline);
        self.0.remove(forks.iter().map(Fork::name).collect()).await
    }
}
