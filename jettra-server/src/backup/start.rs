//! Chooses the full backup from which a recovery starts, and follows the archive from there.

use super::archive::Segment;
use super::clusters::StoredCluster;
use super::file::Backup;
use super::outage::{is_outage, unavailable};
use super::recovery::{Base, Inventory, Progress, Unreadable};
use super::shelf::{stamp, time_in};
use super::source::Source;
use super::timeline::Timeline;
use crate::state::{Redo, When};

/// The state to recover.
pub struct Target<'a> {
    pub cluster: &'a StoredCluster,
    pub timeline: Timeline,
    /// Whether the user knows of a fork, so that the files of another history may be skipped.
    pub skips_foreign: bool,
    /// `None` is the latest state.
    pub when: Option<When>,
}

/// The way from a full backup to a [`Target`].
pub struct Recovery<'a> {
    source: &'a Source,
    pub inventory: Inventory,
    pub base: Base,
    segments: Vec<Segment>,
    when: Option<When>,
}

impl Target<'_> {
    fn skip_foreign(&self, source: &Source, file: &str) -> Result<(), String> {
        let problem = format!("{file} is not part of the history that leads to the end of the archive");
        if !self.skips_foreign {
            return Err(format!(
                "{problem}: the archive has forked, because a data directory was copied or rolled back; to restore \
                 the history that was archived last, pass --timeline {}",
                self.timeline
            ));
        }
        (source.warn)(&format!("skipping a file: {problem}"));
        Ok(())
    }
}

impl<'a> Recovery<'a> {
    /// Like [`Self::start`], but fails if the result of a restore would be older than requested.
    pub fn for_restore(source: &'a Source, target: &Target<'_>) -> Result<(Backup, Self), String> {
        let inventory = source.inventory(&target.timeline.tag(&target.cluster.tag), target.when)?;
        let (backup, recovery) = Recovery::start(source, inventory, target)?;
        recovery.check_skipped()?;
        Ok((backup, recovery))
    }

    /// Opens the newest readable full backup that is not after the target.
    pub fn start(source: &'a Source, mut inventory: Inventory, target: &Target<'_>) -> Result<(Backup, Self), String> {
        let when = target.when;
        let is_late = |base: &Base| when.is_some_and(|when| base.point.is_after(when));
        let left_at = target.cluster.left_at(target.timeline);

        for base in inventory.bases.clone().into_iter().rev().filter(|base| !is_late(base)) {
            let Some(selection) = source.runtime.block_on(inventory.select(&base, when, left_at)) else {
                target.skip_foreign(source, &base.name)?;
                inventory.bases.retain(|other| other.name != base.name);
                continue;
            };
            selection.foreign.iter().try_for_each(|segment| target.skip_foreign(source, &segment.name()))?;

            match source.fetch(&base.name, base.bytes) {
                Ok(backup) => return Ok((backup, Recovery { source, inventory, base, segments: selection.own, when })),
                Err(error) => inventory.unreadable.push(Unreadable { name: base.name, error }),
            }
        }

        if let Some(file) = inventory.unreadable.iter().find(|file| is_outage(&file.error)) {
            return Err(unavailable(&file.error));
        }
        report_skipped(source, &inventory);
        inventory.check_clocks(when, None)?;
        let later = inventory.bases.iter().find(|base| is_late(base));
        let hint = later.map_or_else(String::new, |base| format!(": the first restorable time is {}", base.point));
        Err(format!("{} has no intact full backup from before the restore point{hint}", source.repository))
    }

    /// The unreadable backups that may be newer than the chosen one. Without a manifest, only the name shows that.
    pub fn skipped(&self) -> impl Iterator<Item = &Unreadable> {
        self.inventory.unreadable.iter().filter(|file| {
            time_in(&file.name) >= time_in(&self.base.name)
                || self.inventory.bases.iter().any(|base| base.name == file.name)
        })
    }

    /// Reports the unreadable backups, and fails if the archive cannot make up for a newer one.
    fn check_skipped(&self) -> Result<(), String> {
        if self.when.is_none()
            && !self.inventory.is_archived()
            && let Some(Unreadable { error, .. }) = self.skipped().next()
        {
            let lost = || format!("{error}; to restore another backup, name its file");
            return Err(if is_outage(error) { unavailable(error) } else { lost() });
        }
        report_skipped(self.source, &self.inventory);
        Ok(())
    }

    /// Fails early if the key for the end of the recovery is missing, as after a rotation.
    pub fn check_last_key(&self) -> Result<(), String> {
        self.source.runtime.block_on(self.inventory.check_last_key(&self.base, &self.segments, self.when))
    }

    /// See [`Inventory::roll_forward`].
    pub fn roll_forward(&self, apply: impl FnMut(&Redo) -> Result<(), String>) -> Result<Progress, String> {
        let runtime = self.source.runtime.handle();
        let result = self.inventory.roll_forward(runtime, &self.base, &self.segments, self.when, apply);

        // A backup that an outage hides may lead further than the archive does.
        let is_needed = |file: &Unreadable| match &result {
            Ok(progress) => self.when.is_none() && *stamp(progress.reached.time) < *time_in(&file.name),
            Err(_) => true,
        };
        match self.skipped().find(|file| is_outage(&file.error) && is_needed(file)) {
            Some(file) => Err(unavailable(&file.error)),
            None => result,
        }
    }
}

fn report_skipped(source: &Source, inventory: &Inventory) {
    for file in &inventory.unreadable {
        (source.warn)(&format!("skipping a backup: {}", file.error));
    }
}
