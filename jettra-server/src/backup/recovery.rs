//! Point-in-time recovery from a repository: the choice of a full backup, and the archived revisions that follow it.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use futures_util::StreamExt as _;
use tokio::runtime::Handle;

use super::archive::{Archive, Head, Point, ReadError, Segment};
use super::chain::{Selection, Selector};
use super::names::{SCHEDULED, tag_in};
use super::outage::{Retries, unavailable};
use super::repository::{CONCURRENCY, Repository};
use crate::state::{ClockErrors, ClockReading, Neighbours, Redo, RestorePoint, When};
use crate::sys::age_key::Identities;

/// A listing is taken to be current if the head is older than this.
const MAX_LISTING_LAG_MS: u64 = 3_600_000;

/// A full backup in a repository.
#[derive(Clone)]
pub struct Base {
    pub name: String,
    pub bytes: u64,
    pub point: Point,
    /// The hash of the record of its revision; 0 without a chain.
    hash: u64,
    is_continuous: bool,
}

/// A full backup that cannot be read.
#[derive(Clone)]
pub struct Unreadable {
    pub name: String,
    pub error: String,
}

/// The extent of a recovery.
pub struct Progress {
    pub reached: Point,
    /// The last record that was read. The time of `reached` also includes the idle time after it.
    last_write: RestorePoint,
    /// The hash of the last record.
    hash: u64,
    /// The number of segments that were read.
    pub segments: u64,
    /// The number of applied records that have no link to their predecessor.
    pub unchained: u64,
    /// The number of encrypted segments of which only the checksum and the name were checked.
    pub locked: u64,
}

/// The files of one timeline in a repository.
pub struct Inventory {
    /// Oldest first.
    pub bases: Vec<Base>,
    /// The full backups whose manifest cannot be read, newest first.
    pub unreadable: Vec<Unreadable>,
    archive: Archive,
    retries: Retries,
    head: Option<Head>,
    clock_errors: ClockErrors,
    segments: Vec<Segment>,
    /// The revisions whose segments the store may not have listed yet, or the failure of the search for such segments.
    maybe_unlisted: Result<Range<u64>, String>,
    /// Whether [`Self::roll_forward`] passes over the segments that it cannot decrypt. Only for a verification.
    pub skips_locked: bool,
}

/// The names and sizes of one cluster's full backups.
pub async fn full_backups(repository: &Repository, tag: &str) -> Result<BTreeMap<String, u64>, String> {
    let mut files = repository.list(SCHEDULED).await?;
    files.retain(|name, _| tag_in(name) == Some(tag));
    Ok(files)
}

impl Point {
    pub fn is_after(self, when: When) -> bool {
        match when {
            When::Rev(rev) => self.rev > rev,
            When::Time(ms) => self.time > ms,
        }
    }

    fn reaches(self, when: When) -> bool {
        match when {
            When::Rev(rev) => self.rev >= rev,
            When::Time(ms) => self.time >= ms,
        }
    }
}

impl Inventory {
    /// Lists the files of `tag`. A manifest is retried only if a recovery to `when` may need it.
    pub async fn read(
        repository: &Repository,
        tag: &str,
        when: Option<When>,
        retries: &Retries,
    ) -> Result<Inventory, String> {
        let mut bases = Vec::new();
        let mut unreadable = Vec::new();
        let mut manifest_retries = retries.clone();
        for (name, bytes) in retries.run(|| full_backups(repository, tag)).await?.into_iter().rev() {
            match manifest_retries.run(|| repository.manifest(&name, bytes)).await {
                Ok(manifest) => {
                    let point = Point { rev: manifest.rev, time: manifest.time };
                    if !when.is_some_and(|when| point.is_after(when)) {
                        manifest_retries = Retries::default();
                    }
                    let hash = manifest.chain.unwrap_or(0);
                    bases.push(Base { name, bytes, point, hash, is_continuous: manifest.continuous });
                }
                Err(error) => unreadable.push(Unreadable { name, error }),
            }
        }
        bases.reverse();
        bases.sort_by_key(|base| base.point);

        // The head is read first: a cluster that is still running writes it after its segments.
        let archive = Archive::new(repository, tag);
        let file = retries.run(|| archive.head_file()).await.map_err(|error| unavailable(&error))?;
        let head = file.as_ref().map(|file| file.head);
        let mut segments = retries.run(|| archive.segments()).await?;
        // A failure matters only if the restore needs a segment that the listing lacks.
        let maybe_unlisted = match &file {
            Some(file) => archive.add_unlisted(&mut segments, file).await,
            None => Ok(0..0),
        };

        let clock_errors = file.map(|file| file.clock_errors).unwrap_or_default();
        Ok(Inventory {
            bases,
            unreadable,
            archive,
            retries: retries.clone(),
            head,
            clock_errors,
            segments,
            maybe_unlisted,
            skips_locked: false,
        })
    }

    /// Fails if a clock error obscures the restore point.
    pub fn check_clocks(&self, when: Option<When>, neighbours: Option<Neighbours>) -> Result<(), String> {
        let Some(When::Time(at_ms)) = when else { return Ok(()) };

        // The time of the head may be a reading of a clock, so only the times of writes count.
        let times = self.bases.iter().map(|base| base.point.time).chain(neighbours.map(|known| known.after_ms));
        let now = ClockReading { cluster_ms: times.max().unwrap_or(0), clock_ms: crate::sys::clock::now_ms() };
        self.clock_errors.check_restore(at_ms, neighbours, now)
    }

    /// Provides the keys for encrypted segments.
    pub fn unlock(&mut self, identities: &Identities) {
        self.archive.identities = identities.clone();
    }

    /// The segments for a recovery from `base` to `when`, or `None` if `base` is from another history.
    ///
    /// If a cluster has left this timeline at the time `left_at`, an earlier backup beyond the head may be from it.
    pub async fn select(&self, base: &Base, when: Option<When>, left_at: Option<u64>) -> Option<Selection> {
        let is_beyond_head = self.head.is_some_and(|head| head.rev < base.point.rev);
        if is_beyond_head && base.is_continuous && left_at >= Some(base.point.time) {
            return None;
        }

        let selector = Selector { archive: &self.archive, retries: &self.retries };
        let mut segments = self.segments.clone();
        segments.retain(|segment| segment.end.rev >= base.point.rev);
        let selection = selector.select(&segments, self.head, when).await;

        match selector.record(&selection.own, base.point.rev).await {
            Some(record) if record.hash() != base.hash || record.time_ms() != base.point.time => None,
            _ => Some(selection),
        }
    }

    /// Fails if no segment with the last revision that a recovery reads can be decrypted.
    pub async fn check_last_key(&self, base: &Base, segments: &[Segment], when: Option<When>) -> Result<(), String> {
        let last = match when {
            Some(When::Rev(rev)) => Some(rev),
            Some(when) if base.point.reaches(when) => None,
            _ => {
                let ends = || segments.iter().map(|segment| segment.end);
                let reaching = ends().filter(|end| when.is_some_and(|when| end.reaches(when))).min();
                reaching.or_else(|| ends().max()).map(|end| end.rev)
            }
        };
        let Some(last) = last.filter(|last| *last > base.point.rev) else { return Ok(()) };

        let mut result = Ok(());
        for segment in segments.iter().filter(|segment| segment.contains(last)) {
            match self.archive.read(*segment, &self.retries).await {
                Err(ReadError::Locked(error)) => result = Err(error),
                // The recovery itself reports other failures.
                _ => return Ok(()),
            }
        }
        result
    }

    /// Whether the archive extends to the newest readable backup, so that an older backup can serve as well.
    pub fn is_archived(&self) -> bool {
        self.head.zip(self.bases.last()).is_some_and(|(head, newest)| head.rev >= newest.point.rev)
    }

    /// Reads the segments that end after revision `rev`, in the order of their ends. Blocks.
    pub(super) fn read_after<'a>(
        &'a self,
        runtime: &'a Handle,
        rev: u64,
    ) -> impl Iterator<Item = Result<Vec<Redo>, ReadError>> + 'a {
        let mut segments: Vec<_> = self.segments.iter().copied().filter(|segment| segment.end.rev > rev).collect();
        segments.sort_by_key(|segment| segment.end);

        let read = |segment| self.archive.read(segment, &self.retries);
        let mut downloads = futures_util::stream::iter(segments).map(read).buffered(CONCURRENCY);
        std::iter::from_fn(move || runtime.block_on(downloads.next()))
    }

    /// `point`, with a later time if the cluster has been idle since.
    fn prolonged(&self, point: Point) -> Point {
        self.head.filter(|head| head.rev == point.rev).map_or(point, |head| head.point().max(point))
    }

    /// The restorable periods according to the file names, oldest first.
    pub fn periods(&self) -> Vec<(Point, Point)> {
        let mut periods: Vec<(Point, Point)> = Vec::new();
        for base in &self.bases {
            if periods.last().is_none_or(|(_, end)| end.rev < base.point.rev) {
                let extend =
                    |end: Point, next: &Segment| if next.first <= end.rev + 1 { end.max(next.end) } else { end };
                periods.push((base.point, self.prolonged(self.segments.iter().fold(base.point, extend))));
            }
        }
        periods
    }

    /// Passes the records of `segments` after `base` to `apply`, up to `when` or to the end. Blocks.
    ///
    /// # Errors
    /// A required segment is unavailable. Or it is missing, corrupt or foreign, or `apply` fails; then the message
    /// names the last restorable time.
    pub fn roll_forward(
        &self,
        runtime: &Handle,
        base: &Base,
        segments: &[Segment],
        when: Option<When>,
        mut apply: impl FnMut(&Redo) -> Result<(), String>,
    ) -> Result<Progress, String> {
        // Downloads are tasks, so that they continue while records are applied.
        let download = |segment: Segment| {
            let archive = self.archive.clone();
            let retries = self.retries.clone();
            runtime.spawn(async move { archive.read(segment, &retries).await })
        };
        let mut downloads = futures_util::stream::iter(segments.iter().copied()).map(download).buffered(CONCURRENCY);

        let last_write = RestorePoint { rev: base.point.rev, time_ms: base.point.time };
        let mut progress =
            Progress { reached: base.point, last_write, hash: base.hash, segments: 0, unchained: 0, locked: 0 };
        let mut failures = Vec::new();
        for segment in segments {
            if segment.first > progress.reached.rev + 1 || when == Some(When::Rev(progress.reached.rev)) {
                break;
            }
            let Some(downloaded) = runtime.block_on(downloads.next()) else { break };
            match downloaded.map_err(|e| e.to_string())? {
                Ok(records) => {
                    let flow = progress.advance(segment, &records, when, &mut apply);
                    if let ControlFlow::Break(after_ms) = flow.map_err(|why| stopped(&why, progress.reached))? {
                        self.check_clocks(when, Some(Neighbours { before: progress.last_write, after_ms }))?;
                        return Ok(progress);
                    }
                }
                Err(ReadError::Locked(_)) if self.skips_locked => {
                    progress.skip(segment).map_err(|why| stopped(&why, progress.reached))?;
                }
                // An overlapping segment may replace an unreadable one.
                Err(error) => failures.push((segment.end, error)),
            }
        }

        self.check_clocks(when, None)?;
        progress.reached = self.prolonged(progress.reached);
        let Some(mut why) = self.shortfall(segments, progress.reached, when) else { return Ok(progress) };
        for (_, failure) in failures.into_iter().filter(|(end, _)| *end > progress.reached) {
            match failure {
                ReadError::Unavailable(error) => return Err(unavailable(&error)),
                ReadError::Locked(error) => return Err(error),
                ReadError::Lost(error) => why = error,
            }
        }
        if let Err(error) = &self.maybe_unlisted {
            let advice =
                format!("{why}, unless the listing is late ({error}): run the command again; if that fails too");
            return Err(stopped(&advice, progress.reached));
        }
        if self.may_be_listed_late(progress.reached.rev + 1) {
            return Err(format!(
                "{why}, or the store has not listed it yet: run the command again in a few minutes; the last \
                 restorable time is {} until then",
                progress.reached
            ));
        }
        Err(stopped(&why, progress.reached))
    }

    fn may_be_listed_late(&self, rev: u64) -> bool {
        let is_recent = |head: Head| crate::sys::clock::now_ms().abs_diff(head.time) < MAX_LISTING_LAG_MS;
        self.maybe_unlisted.as_ref().is_ok_and(|revs| revs.contains(&rev)) && self.head.is_some_and(is_recent)
    }

    /// Why a recovery that cannot continue after `reached` is incomplete, if it is.
    fn shortfall(&self, segments: &[Segment], reached: Point, when: Option<When>) -> Option<String> {
        let folder = &self.archive.folder;
        let ends = segments.iter().map(|segment| segment.end).chain(self.bases.iter().map(|base| base.point));
        let has_gap = ends.chain(self.head.map(Head::point)).any(|end| end.rev > reached.rev);
        match when {
            Some(when) if reached.reaches(when) => None,
            _ if self.head.is_none() && self.segments.is_empty() => {
                let is_needed = when.is_some() || self.bases.last().is_some_and(|base| base.is_continuous);
                is_needed.then(|| format!("the archive of a continuous backup is missing from {folder}"))
            }
            _ if has_gap => Some(format!("the segment with revision {} is missing from {folder}", reached.rev + 1)),
            Some(_) => Some("the archive ends before the restore point".to_owned()),
            None if self.head.is_none() => Some(format!("{folder}/head.json is missing or corrupt")),
            None => None,
        }
    }
}

impl Progress {
    /// Passes over an encrypted segment, whose name has both ends of its part of the hash chain.
    fn skip(&mut self, segment: &Segment) -> Result<(), String> {
        if segment.first == self.reached.rev + 1 && segment.link != self.hash {
            return Err(foreign(segment));
        }

        self.segments += 1;
        self.locked += 1;
        if segment.end > self.reached {
            self.reached = segment.end;
            self.hash = segment.hash;
        }
        Ok(())
    }

    /// Applies the new records of a segment, and breaks with the time of the first one after `when`.
    fn advance(
        &mut self,
        segment: &Segment,
        records: &[Redo],
        when: Option<When>,
        apply: &mut impl FnMut(&Redo) -> Result<(), String>,
    ) -> Result<ControlFlow<u64>, String> {
        self.segments += 1;
        let after = self.reached.rev;
        for record in records.iter().filter(|record| record.rev > after) {
            debug_assert_eq!(record.rev, self.reached.rev + 1);
            if record.link() != self.hash {
                return Err(foreign(segment));
            }
            let next = Point { rev: record.rev, time: record.time_ms() };
            if when.is_some_and(|when| next.is_after(when)) {
                return Ok(ControlFlow::Break(next.time));
            }

            apply(record)?;
            self.reached = next;
            self.last_write = RestorePoint { rev: next.rev, time_ms: next.time };
            self.hash = record.hash();
            self.unchained += u64::from(!record.is_chained());
        }
        self.reached = self.reached.max(segment.end);
        Ok(ControlFlow::Continue(()))
    }
}

fn foreign(segment: &Segment) -> String {
    format!("the segment {} continues another history of the cluster", segment.name())
}

fn stopped(why: &str, reached: Point) -> String {
    format!("{why}: the last restorable time is {reached}; restore it with --at {}", reached.rev)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Fingerprint;
    use crate::sys::age_key::Recipients;

    fn base_at(rev: u64, hash: u64) -> Base {
        Base { name: String::new(), bytes: 0, point: Point { rev, time: 10 * rev }, hash, is_continuous: true }
    }

    /// The chained records of revisions 0 to 9, which depend on `variant` from revision 4 on.
    fn history(variant: u8) -> Vec<Redo> {
        let mut records: Vec<Redo> = Vec::new();
        for rev in 0..10_u64 {
            let link = records.last().map_or(0, Redo::hash).to_be_bytes();
            let bytes = [&(10 * rev).to_be_bytes()[..], &[7], &link, &[variant * u8::from(rev == 4)]].concat();
            records.push(Redo { rev, bytes: bytes.into() });
        }
        records
    }

    #[test]
    fn racing_uploads_of_two_histories_are_neither_overwritten_nor_mixed() {
        let dir = tempfile::tempdir().unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let repository = Repository::Directory(dir.path().to_owned());
        let archive = Archive::new(&repository, "tag");
        let histories = [history(1), history(2)];
        for (n, first, last) in [(0, 1, 3), (0, 4, 4), (0, 4, 5), (0, 6, 7), (1, 4, 5), (1, 6, 8), (1, 9, 9)] {
            let end = base_at(last as u64, 0).point;
            runtime.block_on(archive.store(histories[n][first..=last].to_vec(), end, Recipients::default())).unwrap();
        }

        for (own, other, last) in [(&histories[0], &histories[1], 7), (&histories[1], &histories[0], 9)] {
            let fingerprint = Fingerprint { chain: own[last].hash(), event: 0 };
            runtime
                .block_on(archive.set_head(
                    Head { rev: last as u64, time: 100, fingerprint },
                    &ClockErrors::default(),
                    &[],
                ))
                .unwrap();
            let inventory = runtime.block_on(Inventory::read(&repository, "tag", None, &Retries::default())).unwrap();
            let base = base_at(2, own[2].hash());
            let selection = runtime.block_on(inventory.select(&base, None, None)).unwrap();
            assert_eq!(selection.foreign.len(), 3);

            let mut applied = Vec::new();
            let apply = |record: &Redo| {
                applied.push(record.clone());
                Ok(())
            };
            inventory.roll_forward(runtime.handle(), &base, &selection.own, None, apply).unwrap();
            assert_eq!(applied, own[3..=last]);

            let foreign = base_at(5, other[5].hash());
            assert!(runtime.block_on(inventory.select(&foreign, None, None)).is_none());
            let mixed = inventory.roll_forward(runtime.handle(), &foreign, &selection.own, None, |_| Ok(()));
            assert!(mixed.err().unwrap().contains("another history"));
        }
    }

    /// Recovers from revision 2 of an archive in which revision n has the time 10 n, after `damage` to its sorted files.
    fn recover(when: Option<When>, damage: impl Fn(&[std::path::PathBuf])) -> Result<u64, String> {
        let (dir, runtime) = (tempfile::tempdir().unwrap(), tokio::runtime::Runtime::new().unwrap());
        let repository = Repository::Directory(dir.path().to_owned());
        let archive = Archive::new(&repository, "tag");
        let inventory = runtime.block_on(async {
            for (first, last) in [(1, 3), (4, 5), (4, 6), (7, 9_u64)] {
                let records = (first..=last).map(|rev| Redo { rev, bytes: (10 * rev).to_be_bytes().to_vec().into() });
                archive
                    .store(records.collect(), Point { rev: last, time: 10 * last + 5 }, Recipients::default())
                    .await
                    .unwrap();
            }
            archive
                .set_head(Head { rev: 9, time: 500, fingerprint: Fingerprint::default() }, &ClockErrors::default(), &[])
                .await
                .unwrap();
            let names = archive.folder.list("").await.unwrap().into_keys();
            damage(&names.map(|name| dir.path().join("_archive_tag").join(name)).collect::<Vec<_>>());
            Inventory::read(&repository, "tag", when, &Retries::default()).await.unwrap()
        });
        let mut applied = Vec::new();
        let base = base_at(2, 0);
        let own = runtime.block_on(inventory.select(&base, when, None)).unwrap().own;
        let Progress { reached, .. } = inventory.roll_forward(runtime.handle(), &base, &own, when, |record| {
            applied.push(record.rev);
            Ok(())
        })?;
        assert_eq!(applied, (3..=reached.rev).collect::<Vec<_>>());
        Ok(reached.rev)
    }

    #[test]
    fn recovery_stops_exactly_at_the_restore_point() {
        assert_eq!(recover(None, |_| ()), Ok(9));
        for (when, rev) in [(When::Rev(2), 2), (When::Rev(9), 9), (When::Time(49), 4), (When::Time(500), 9)] {
            assert_eq!(recover(Some(when), |_| ()), Ok(rev));
        }
        for late in [When::Rev(10), When::Time(501)] {
            assert!(recover(Some(late), |_| ()).unwrap_err().contains("ends before"));
        }
    }

    #[test]
    fn a_lost_file_is_an_error_that_names_a_time_that_can_be_restored() {
        for is_deleted in [true, false] {
            let lose = |n: usize| {
                move |files: &[std::path::PathBuf]| {
                    if is_deleted { std::fs::remove_file(&files[n]) } else { std::fs::write(&files[n], "x") }.unwrap();
                }
            };
            assert_eq!(recover(None, lose(1)), Ok(9), "another segment overlaps it");
            for (file, rev, time) in [(0, 2, 20), (2, 5, 55), (3, 6, 65), (4, 9, 95)] {
                let error = recover(None, lose(file)).unwrap_err();
                assert!(error.contains(if is_deleted { "missing" } else { "corrupt" }), "{error}");
                assert!(error.contains(&Point { rev, time }.to_string()), "{error}");
                assert_eq!(recover(Some(When::Time(time)), lose(file)), Ok(rev));
            }
        }
    }
}
