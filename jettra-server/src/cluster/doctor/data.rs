//! Protection of the data that is configured but not in effect: missing backups and unenforced rules.

use jettra_client::wire::ClusterEvent;
use serde_json::Value;

use super::finding::Found;
use super::input::HealthInput;
use super::text::shell;
use crate::cluster::status::alarms::{
    ARCHIVE_FAILED, ARCHIVE_FORK, ARCHIVE_GAP, BACKUP_MISSING, BACKUP_UNREADABLE, BEFORE_DOCUMENT_IDS,
    RULE_NOT_ENFORCED,
};

fn alarms<'a>(input: &'a HealthInput, name: &'a str) -> impl Iterator<Item = &'a ClusterEvent> {
    input.alarms.iter().filter(move |alarm| alarm.details.get("alarm").is_some_and(|own| own == name))
}

pub(super) fn missing_backups(input: &HealthInput, found: &mut Vec<Found>) {
    found.extend(alarms(input, BACKUP_MISSING).map(|alarm| Found {
        key: format!("missing backups of {}", alarm.node.as_deref().unwrap_or_default()),
        since: Some(alarm.time),
        what: alarm.message.clone(),
        works: "everything else; the next backup will be created on schedule".to_owned(),
        at_risk: "that backup cannot be restored from the cluster".to_owned(),
        next: format!(
            "put the file back into BackupDir, or find out what removed it and back up all databases now: {}",
            shell(input, "backup")
        ),
    }));
}

pub(super) fn unreadable_backups(input: &HealthInput, found: &mut Vec<Found>) {
    found.extend(alarms(input, BACKUP_UNREADABLE).map(|alarm| {
        Found {
            key: "unreadable backups".to_owned(),
            since: Some(alarm.time),
            what: alarm.message.clone(),
            works: "everything else, including restores from the readable backups".to_owned(),
            at_risk: "the times that need this backup cannot be restored".to_owned(),
            next: "check the file's permissions and storage class; jettra-server backup inspect lists all such files"
                .to_owned(),
        }
    }));
}

pub(super) fn interrupted_archive(input: &HealthInput, found: &mut Vec<Found>) {
    let count = input.archive_interruptions;
    if count < 2 {
        return;
    }

    found.push(Found {
        key: "interrupted archive".to_owned(),
        since: None,
        what: format!("the continuous backup was interrupted {count} times within one backup interval"),
        works: "everything else; older backups are retained, and extra ones follow at growing intervals".to_owned(),
        at_risk: "the time from each gap to the next full backup cannot be restored".to_owned(),
        next: "reduce the write rate, speed up the link to the destination, or raise the setting backupBacklogBytes; \
               the cluster event log names each cause"
            .to_owned(),
    });
}

pub(super) fn archive(input: &HealthInput, found: &mut Vec<Found>) {
    found.extend(alarms(input, ARCHIVE_FORK).map(|alarm| {
        Found {
            key: "archive fork".to_owned(),
            since: Some(alarm.time),
            what: alarm.message.clone(),
            works: "everything else; each history has its own timeline, and a new one begins with a full backup"
                .to_owned(),
            at_risk: "a restore needs --timeline; after a rollback, this cluster lacks writes that were archived"
                .to_owned(),
            next: "list the timelines with jettra-server backup inspect, end the schedule of any copy, and delete a \
                   timeline that you do not need with jettra-server backup remove"
                .to_owned(),
        }
    }));
    found.extend(alarms(input, ARCHIVE_FAILED).map(|alarm| Found {
        key: format!("archive access of {}", alarm.node.as_deref().unwrap_or_default()),
        since: Some(alarm.time),
        what: alarm.message.clone(),
        works: "everything else; each node holds up to backupBacklogBytes of changes and retries".to_owned(),
        at_risk: "unless another node reaches the archive, recent writes exist only in the cluster".to_owned(),
        next: format!("restore the node's access to the destination in: {}", shell(input, "show backup schedule")),
    }));
    found.extend(alarms(input, ARCHIVE_GAP).map(|alarm| Found {
        key: "archive gap".to_owned(),
        since: Some(alarm.time),
        what: alarm.message.clone(),
        works: "everything else; a full backup starts automatically".to_owned(),
        at_risk: "the time from the gap to that backup cannot be restored from the archive".to_owned(),
        next: "wait for the backup; to outlast longer outages, raise the setting backupBacklogBytes".to_owned(),
    }));
}

pub(super) fn unenforced_rules(input: &HealthInput, found: &mut Vec<Found>) {
    found.extend(alarms(input, RULE_NOT_ENFORCED).map(|alarm| Found {
        key: format!("rules of {}", alarm.details.get("collection").and_then(Value::as_str).unwrap_or_default()),
        since: Some(alarm.time),
        what: alarm.message.split(BEFORE_DOCUMENT_IDS).next().unwrap_or_default().to_owned(),
        works: "everything else".to_owned(),
        at_risk: "a unique rule accepts duplicates; writes that a referenced rule must check fail".to_owned(),
        next: "correct the documents that POST /api/rules/check lists, then save the rule in _rules again".to_owned(),
    }));
}
