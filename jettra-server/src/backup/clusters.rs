//! Lists and selects the clusters in a folder and their timelines.

use std::collections::{BTreeMap, BTreeSet};

use super::names::{SCHEDULED, cluster_tag, tag_in};
use super::source::Source;
use super::timeline::{Fork, ForkLog, Timeline};

/// The timelines of one cluster in a folder.
pub struct StoredCluster {
    pub tag: String,
    /// Those that have a full backup or are named by a fork.
    pub timelines: BTreeSet<Timeline>,
    pub forks: Vec<Fork>,
}

impl StoredCluster {
    pub fn has_forked(&self) -> bool {
        self.timelines.len() > 1
    }

    /// The last time at which a data directory left `timeline`.
    pub fn left_at(&self, timeline: Timeline) -> Option<u64> {
        self.forks.iter().filter(|fork| fork.from == timeline).map(|fork| fork.time).max()
    }

    /// The name of a timeline in the output.
    pub fn label(&self, timeline: Timeline) -> String {
        let suffix = if self.has_forked() { format!(" timeline {timeline}") } else { String::new() };
        format!("cluster {}{suffix}", self.tag)
    }

    /// The `requested` timeline, or the only one.
    pub fn select(&self, source: &Source, requested: Option<Timeline>) -> Result<Timeline, String> {
        let problem = match (requested, self.timelines.first()) {
            (Some(requested), _) if self.timelines.contains(&requested) => return Ok(requested),
            (None, Some(only)) if !self.has_forked() => return Ok(*only),
            (Some(requested), _) => format!("has no timeline {requested}"),
            (None, _) => "has forked, because a data directory was copied or rolled back".to_owned(),
        };
        let names: Vec<String> = self.timelines.iter().map(Timeline::to_string).collect();
        Err(format!(
            "cluster {} {problem}: choose one of these with --timeline: {}; jettra-server backup inspect {} shows \
             their origins and times",
            self.tag,
            names.join(", "),
            source.repository
        ))
    }
}

impl Source {
    /// The timelines that have a full backup, by cluster tag.
    pub fn backed_up(&self) -> Result<BTreeMap<String, BTreeSet<Timeline>>, String> {
        if let Some(file) = &self.file {
            return Err(not_a_folder(file.display()));
        }

        let mut clusters = BTreeMap::<_, BTreeSet<_>>::new();
        for tag in self.request(|| self.repository.list(SCHEDULED))?.keys().filter_map(|name| tag_in(name)) {
            let (cluster, timeline) = Timeline::split(tag);
            clusters.entry(cluster.to_owned()).or_default().insert(timeline);
        }
        Ok(clusters)
    }

    pub fn with_forks(&self, tag: String, mut timelines: BTreeSet<Timeline>) -> Result<StoredCluster, String> {
        let log = ForkLog::new(&self.repository, &tag);
        let forks = self.request(|| log.list())?;
        timelines.extend(forks.iter().flat_map(|fork| [fork.from, fork.to]));
        Ok(StoredCluster { tag, timelines, forks })
    }

    /// All clusters that have a full backup, at least one.
    pub fn clusters(&self) -> Result<Vec<StoredCluster>, String> {
        let clusters = self.backed_up()?;
        if clusters.is_empty() {
            return Err(not_a_folder(&self.repository));
        }
        clusters.into_iter().map(|(tag, timelines)| self.with_forks(tag, timelines)).collect()
    }

    /// The cluster with the `requested` id or tag, or the only cluster.
    pub fn select_cluster(&self, requested: Option<&str>) -> Result<StoredCluster, String> {
        let mut clusters = self.clusters()?;
        let position = match requested {
            Some(requested) => clusters.iter().position(|cluster| cluster.tag == cluster_tag(requested)),
            None => (clusters.len() == 1).then_some(0),
        };
        if let Some(position) = position {
            return Ok(clusters.swap_remove(position));
        }

        let tags: Vec<&str> = clusters.iter().map(|cluster| cluster.tag.as_str()).collect();
        Err(format!(
            "{0} contains backups of these clusters: {1}: choose one with --cluster; jettra-server backup inspect {0} \
             shows their times",
            self.repository,
            tags.join(", ")
        ))
    }
}

fn not_a_folder(location: impl std::fmt::Display) -> String {
    format!("{location} is not a folder with scheduled backups")
}
