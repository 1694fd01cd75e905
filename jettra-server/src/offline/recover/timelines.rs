//! `jettra-server backup inspect` and `backup remove` for the clusters in a folder.

use crate::backup::archive::{ARCHIVE, Archive};
use crate::backup::clusters::StoredCluster;
use crate::backup::file::moment;
use crate::backup::names::cluster_tag;
use crate::backup::recovery::full_backups;
use crate::backup::source::Source;
use crate::backup::timeline::{ForkLog, Timeline};
use crate::sys::plural::count_of;
use crate::sys::stdio::{complain, say};

impl Source {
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
