//! The status of the cleanup that follows an erasure: which members are done, and where the data may remain.

use jettra_client::wire::{CleanupStatus, MemberCleanup, Status, UncleanedPlace};

use super::history::archive_location;
use crate::backup::shelf::{stamp, time_in};
use crate::error::{Error, Result};
use crate::service::access::ADMINISTER;
use crate::service::context::Context;
use crate::service::frame::Need;
use crate::service::shared::Service;
use crate::state::{CleanupStep, Cleanups, MemberDoc, RestorePoint, Settings};

/// The backup files of one member, which are `None` if it did not respond.
pub type MemberBackups = (String, Option<Vec<String>>);

/// The status of the cleanup that was requested at `rev`, or of all cleanups, and the log index that it reflects.
/// `list_backups` is awaited after the state is read, so it misses no backup that the status must name.
pub async fn status(
    service: &Service,
    context: &Context,
    rev: Option<u64>,
    list_backups: impl Future<Output = Result<Vec<MemberBackups>>>,
) -> Result<(CleanupStatus, u64)> {
    let state = service.read_catalog(context, Need::Cluster(ADMINISTER)).await?;
    let index = state.index;
    let cleanups = state.cleanups();

    let request = match rev {
        None => cleanups.requests.last().copied(),
        Some(rev) => Some(cleanups.request_at(rev).ok_or_else(|| {
            Error::not_found(format!(
                "rev: no cleanup was requested at revision {rev}: give the revision of an erasure, or of a \
                 purge with clean=true"
            ))
        })?),
    };
    let Some(request) = request else {
        let mut status = CleanupStatus::default();
        status.complete = true;
        return Ok((status, index));
    };

    let mut status = progress(&cleanups, request, &state.members());

    // A member that is not done may still write records into a backup that it has not deleted yet.
    let last_done_ms = status.members.iter().filter_map(|member| member.done_time).max();
    let end_ms = last_done_ms.filter(|_| status.complete).unwrap_or_else(|| service.cluster.time_ms());
    let backups = Backups {
        settings: &state.settings(),
        scheduled_prefix: service.cluster.scheduled_backup_prefix()?,
        last_stamp: status.complete.then(|| stamp(end_ms)),
        end_ms,
    };
    status.remaining.extend(backups.places(list_backups.await?));
    Ok((status, index))
}

fn place(kind: &str, node: Option<&str>, location: &str, removal: &str) -> UncleanedPlace {
    let mut place = UncleanedPlace::default();
    place.kind = kind.to_owned();
    place.node = node.map(str::to_owned);
    place.location = location.to_owned();
    place.removal = removal.to_owned();
    place
}

/// The part of the status that the members have reported.
fn progress(cleanups: &Cleanups, request: RestorePoint, members: &[MemberDoc]) -> CleanupStatus {
    let due_rev = request.rev;
    let mut status = CleanupStatus::default();
    status.rev = Some(due_rev);
    status.requested_time = Some(request.time_ms);

    // A member is done for the present, until the last one has finished. Each must then confirm that it still is.
    let needs_confirmation = members.iter().all(|doc| cleanups.progress_of(doc.raft_id).cleaned >= due_rev);
    for doc in members {
        let progress = cleanups.progress_of(doc.raft_id);
        let mut member = MemberCleanup::default();
        member.node.clone_from(&doc.id);
        member.done = due_rev <= if needs_confirmation { progress.confirmed } else { progress.cleaned };

        if member.done {
            member.done_time = cleanups.reports.get(&doc.raft_id).map(|report| report.cleaned_ms);
        } else {
            let step = progress.waiting_for.filter(|_| doc.status != Status::Inactive && !needs_confirmation);
            member.waiting_for = Some(step.map_or("member", CleanupStep::name).to_owned());
        }
        status.members.push(member);

        for remnant in &progress.remains {
            status.remaining.push(place(&remnant.kind, Some(&doc.id), &remnant.location, &remnant.removal));
        }
    }
    status.complete = status.members.iter().all(|member| member.done);

    for (raft_id, report) in &cleanups.reports {
        if report.progress.confirmed < due_rev && members.iter().all(|doc| doc.raft_id != *raft_id) {
            let removal = "this member was removed before the cleanup was complete: wipe its disk";
            status.remaining.push(place("member", Some(&report.node), "DataDir and BackupDir", removal));
        }
    }
    status
}

/// Decides which backups may contain the data, and for how long.
struct Backups<'a> {
    settings: &'a Settings,
    /// The start of the names that the schedule's retention covers.
    scheduled_prefix: String,
    /// The latest time in the name of an affected backup; `None` if all are affected.
    last_stamp: Option<String>,
    /// The time from which new backups are clean, at the earliest.
    end_ms: u64,
}

impl Backups<'_> {
    fn places(&self, members: Vec<MemberBackups>) -> Vec<UncleanedPlace> {
        let mut places = Vec::new();
        for (node, files) in members {
            let Some(files) = files else {
                let removal = "its files could not be listed: check them on that node";
                places.push(place("backup", Some(&node), "BackupDir", removal));
                continue;
            };
            for file in files.iter().filter(|file| self.last_stamp.as_deref().is_none_or(|last| time_in(file) <= last))
            {
                places.push(self.copy("backup", Some(&node), file, file.starts_with(&self.scheduled_prefix)));
            }
        }

        if let Some(location) = archive_location(self.settings) {
            places.push(self.copy("archive", None, location, true));
        }
        places
    }

    fn copy(&self, kind: &str, node: Option<&str>, location: &str, is_scheduled: bool) -> UncleanedPlace {
        let every_ms = self.settings.backup_every_ms;
        if !is_scheduled || every_ms == 0 {
            return place(kind, node, location, "no retention applies: delete it if it includes the data");
        }

        // The next backup comes within one interval, and is the oldest retained one `keep - 1` intervals later.
        let retained_ms = every_ms.saturating_mul(self.settings.backup_keep.max(1));
        let mut copy = place(kind, node, location, "the schedule's retention deletes the data, if its backups succeed");
        copy.until_time = Some(self.end_ms.saturating_add(retained_ms));
        copy
    }
}
