//! Lists, selects and removes the clusters in a folder and their timelines.

use std::collections::{BTreeMap, BTreeSet};

use super::source::Source;
use crate::backup::archive::{ARCHIVE, Archive};
use crate::backup::file::moment;
use crate::backup::names::{SCHEDULED, cluster_tag, tag_in};
use crate::backup::recovery::full_backups;
use crate::backup::timeline::{Fork, ForkLog, Timeline};
use crate::sys::plural::count_of;
use crate::sys::stdio::{complain, say};

/// The timelines of one cluster in a folder.
pub(super) struct StoredCluster {
    pub tag: String,
    /// Those that have a full backup or are named by a fork.
    pub timelines: BTreeSet<Timeline>,
    forks: Vec<Fork>,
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
    fn backed_up(&self) -> Result<BTreeMap<String, BTreeSet<Timeline>>, String> {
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

    fn with_forks(&self, tag: String, mut timelines: BTreeSet<Timeline>) -> Result<StoredCluster, String> {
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

    /// Prints the restorable periods of each cluster.
    pub fn inspect(&self) -> Result<(), String> {
        self.report_orphans()?;
        for cluster in self.clusters()? {
            cluster.timelines.iter().try_for_each(|timeline| self.inspect_timeline(&cluster, *timeline))?;
        }
        Ok(())
    }

    /// Names the archives of clusters that have no full backup, from which nothing can be restored.
    fn report_orphans(&self) -> Result<(), String> {
        let backed_up = self.backed_up()?;
        for tag in self.request(|| self.repository.folders())?.iter().filter_map(|name| name.strip_prefix(ARCHIVE)) {
            let (cluster, timeline) = Timeline::split(tag);
            if !backed_up.contains_key(cluster) && self.has_archive(tag)? {
                complain(format_args!(
                    "jettra-server: cluster {cluster} has an archive but no full backup; if it no longer exists, run: \
                     jettra-server backup remove {} --cluster {cluster} --timeline {timeline}",
                    self.repository
                ));
            }
        }
        Ok(())
    }

    fn has_archive(&self, tag: &str) -> Result<bool, String> {
        let archive = Archive::new(&self.repository, tag).folder;
        Ok(!self.request(|| archive.list(""))?.is_empty())
    }

    fn inspect_timeline(&self, cluster: &StoredCluster, timeline: Timeline) -> Result<(), String> {
        let inventory = self.inventory(&timeline.tag(&cluster.tag), None)?;
        say!("{}: {}", cluster.label(timeline), count_of(inventory.bases.len() as u64, "full backup"));

        let log = ForkLog::new(&self.repository, &cluster.tag);
        for fork in cluster.forks.iter().filter(|fork| fork.to == timeline) {
            let node = self.request(|| log.description(*fork))?;
            say!("  forked from timeline {} at {} by {node}", fork.from, moment(fork.time));
        }
        for (from, to) in inventory.periods() {
            let period = if from == to { format!("at {from}") } else { format!("from {from} to {to}") };
            say!("  restorable {period}");
        }
        for file in inventory.unreadable.iter().rev() {
            say!("  unreadable: {}", file.error);
        }
        Ok(())
    }

    /// Deletes the scheduled backups and the archive of one timeline of a cluster.
    pub fn remove(&self, cluster: &str, timeline: Option<Timeline>) -> Result<(), String> {
        // A cluster that ran only briefly has an archive, but no full backup.
        let tag = cluster_tag(cluster);
        let mut timelines = self.backed_up()?.remove(&tag).unwrap_or_default();
        let named = timeline.unwrap_or_default();
        if tag.chars().all(|c| c.is_ascii_alphanumeric()) && self.has_archive(&named.tag(&tag))? {
            timelines.insert(named);
        }
        let cluster =
            if timelines.is_empty() { self.select_cluster(Some(cluster))? } else { self.with_forks(tag, timelines)? };

        let timeline = cluster.select(self, timeline)?;
        let tag = timeline.tag(&cluster.tag);
        let archive = Archive::new(&self.repository, &tag).folder;
        self.runtime.block_on(async {
            archive.remove(archive.list("").await?.into_keys().collect()).await?;
            self.repository.remove(full_backups(&self.repository, &tag).await?.into_keys().collect()).await?;
            ForkLog::new(&self.repository, &cluster.tag).forget(timeline).await
        })?;
        say!("removed the backups of {} from {}", cluster.label(timeline), self.repository);
        Ok(())
    }
}

fn not_a_folder(location: impl std::fmt::Display) -> String {
    format!("{location} is not a folder with scheduled backups")
}
