//! The source of `jettra-server restore`: one backup, or the scheduled backups and the archive in a bucket or directory.

use std::fs::File;
use std::path::{Path, PathBuf};

use tokio::runtime::Runtime;

use crate::backup::archive::{Archive, Point};
use crate::backup::bucket::Bucket;
use crate::backup::file::Backup;
use crate::backup::names::cluster_tag;
use crate::backup::recovery::{Inventory, clusters, full_backups};
use crate::backup::repository::Repository;
use crate::state::{Redo, When};
use crate::sys::plural::count_of;
use crate::sys::stdio::{complain, say};

/// A folder in a bucket or a directory, or one file in it. All methods block.
pub(super) struct Source {
    runtime: Runtime,
    repository: Repository,
    file: Option<PathBuf>,
}

impl Source {
    pub fn open(location: &Path) -> Result<Source, String> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|e| format!("cannot start threads: {e}: raise the process limit (ulimit -u)"))?;
        let (repository, file) = match location.to_str().filter(|location| location.starts_with("s3://")) {
            Some(url) => {
                let split = url.rsplit_once('/').filter(|(_, name)| name.ends_with(".zip"));
                let bucket =
                    Bucket::open(split.map_or(url, |(folder, _)| folder)).map_err(|why| format!("{url}: {why}"))?;
                (Repository::Bucket(bucket), split.map(|(_, name)| name.into()))
            }
            None if location.is_dir() => (Repository::Directory(location.to_owned()), None),
            None => (Repository::Directory(PathBuf::new()), Some(location.to_owned())),
        };
        Ok(Source { runtime, repository, file })
    }

    /// Opens the one backup that the source names, if it is not a folder. A download is stored in `scratch`.
    pub fn single_backup(&self, scratch: &Path) -> Result<Option<Backup>, String> {
        let Some(file) = &self.file else { return Ok(None) };
        if let Repository::Directory(_) = self.repository {
            return Backup::open(file).map(Some);
        }
        let name = file.to_string_lossy();
        let size = self.runtime.block_on(self.repository.list(&name))?.remove(&*name);
        self.fetch(&name, size.ok_or_else(|| format!("{}/{name} does not exist", self.repository))?, scratch).map(Some)
    }

    pub fn is_folder(&self) -> bool {
        self.file.is_none()
    }

    fn fetch(&self, name: &str, size: u64, scratch: &Path) -> Result<Backup, String> {
        if let Repository::Directory(dir) = &self.repository {
            return Backup::open(&dir.join(name));
        }
        let url = format!("{}/{name}", self.repository);
        let _context = self.runtime.enter();
        let download = |mut file: File| std::io::copy(&mut self.repository.open(name, size), &mut file).map(|_| file);
        let file = tempfile::tempfile_in(scratch).and_then(download);
        let file = file.map_err(|e| format!("cannot download {url} to {}: {e}", scratch.display()))?;
        Backup::from_file(file, Path::new(&url))
    }

    /// The tags of all clusters in the folder, at least one.
    pub fn clusters(&self) -> Result<Vec<String>, String> {
        let tags = if self.is_folder() { self.runtime.block_on(clusters(&self.repository))? } else { [].into() };
        if tags.is_empty() {
            let shown =
                self.file.as_ref().map_or_else(|| self.repository.to_string(), |file| file.display().to_string());
            return Err(format!("{shown} is not a folder with scheduled backups"));
        }
        Ok(tags.into_iter().collect())
    }

    /// The tag of the cluster with the id or tag `wanted`, or of the only cluster.
    pub fn select_cluster(&self, wanted: Option<&str>) -> Result<String, String> {
        let tags = self.clusters()?;
        match (wanted, &tags[..]) {
            (Some(wanted), _) if tags.contains(&cluster_tag(wanted)) => Ok(cluster_tag(wanted)),
            (None, [only]) => Ok(only.clone()),
            _ => Err(format!(
                "{0} contains backups of these clusters: {1}: choose one with --cluster; jettra-server backup inspect {0} \
                 shows their times",
                self.repository,
                tags.join(", ")
            )),
        }
    }

    pub fn inventory(&self, tag: &str) -> Result<Inventory, String> {
        self.runtime.block_on(Inventory::read(&self.repository, tag))
    }

    /// Opens the newest full backup that is not after `when`. A corrupt one is skipped if the archive makes up for it.
    pub fn base(&self, inventory: &Inventory, when: Option<When>, scratch: &Path) -> Result<Backup, String> {
        let skip = |why: &str| {
            if when.is_none() && !inventory.is_archived() {
                return Err(format!("{why}; to restore another backup, name its file"));
            }
            complain(format_args!("jettra-server: skipping a backup: {why}"));
            Ok(())
        };
        inventory.unreadable.iter().try_for_each(|why| skip(why))?;
        for base in inventory.bases.iter().rev().filter(|base| !when.is_some_and(|when| base.point.is_after(when))) {
            match self.fetch(&base.name, base.bytes, scratch) {
                Ok(backup) => return Ok(backup),
                Err(why) => skip(&why)?,
            }
        }
        let later = inventory.bases.iter().find(|base| when.is_some_and(|when| base.point.is_after(when)));
        let hint = later.map_or_else(String::new, |base| format!(": the first restorable time is {}", base.point));
        Err(format!("{} has no intact full backup from before the restore point{hint}", self.repository))
    }

    /// See [`Inventory::roll_forward`].
    pub fn roll_forward(
        &self,
        inventory: &Inventory,
        base: &Backup,
        when: Option<When>,
        apply: impl FnMut(&Redo) -> Result<(), String>,
    ) -> Result<Point, String> {
        let base = Point { rev: base.manifest.rev, time: base.manifest.time };
        inventory.roll_forward(self.runtime.handle(), base, when, apply)
    }

    /// Prints the restorable periods of each cluster.
    pub fn inspect(&self) -> Result<(), String> {
        for tag in self.clusters()? {
            let inventory = self.inventory(&tag)?;
            say!("cluster {tag}: {}", count_of(inventory.bases.len() as u64, "full backup"));
            for (from, to) in inventory.periods() {
                let period = if from == to { format!("at {from}") } else { format!("from {from} to {to}") };
                say!("  restorable {period}");
            }
            for why in &inventory.unreadable {
                say!("  unreadable: {why}");
            }
        }
        Ok(())
    }

    /// Verifies the newest full backup of each cluster, and the segments after it.
    pub fn verify(&self, scratch: &Path) -> Result<(), String> {
        for tag in self.clusters()? {
            let inventory = self.inventory(&tag)?;
            let Some(newest) = inventory.bases.last().filter(|_| inventory.unreadable.is_empty()) else {
                return Err(inventory.unreadable.join("; "));
            };
            let mut backup = self.fetch(&newest.name, newest.bytes, scratch)?;
            backup.verify()?;
            let end = self.roll_forward(&inventory, &backup, None, |_| Ok(()))?;
            say!("cluster {tag} is intact from {} to {end}", newest.point);
        }
        Ok(())
    }

    /// Deletes all scheduled backups and the archive of one cluster.
    pub fn remove(&self, cluster: &str) -> Result<(), String> {
        let tag = self.select_cluster(Some(cluster))?;
        let archive = Archive::new(&self.repository, &tag).folder;
        // The full backups go last, so that an interrupted removal can be repeated.
        self.runtime.block_on(async {
            archive.remove(archive.list("").await?.into_keys().collect()).await?;
            self.repository.remove(full_backups(&self.repository, &tag).await?.into_keys().collect()).await
        })?;
        say!("removed the backups of cluster {tag} from {}", self.repository);
        Ok(())
    }
}
