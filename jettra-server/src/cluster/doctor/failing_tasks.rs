//! Notices about background tasks that keep failing on any member.

use super::finding::Found;
use super::input::HealthInput;
use super::text::said;
use crate::cluster::local::task_table::Task;

/// One notice for each task, which names all members on which it fails.
pub(super) fn notices(input: &HealthInput) -> impl Iterator<Item = Found> {
    Task::ALL.iter().filter_map(|task| notice(input, task))
}

fn notice(input: &HealthInput, task: &Task) -> Option<Found> {
    let text = task.notice.as_ref()?;

    let mut nodes = Vec::new();
    let mut failures = Vec::new();
    for member in &input.members {
        let mut reported = member.report.iter().flat_map(|report| &report.failing_tasks);
        if let Some(failing) = reported.find(|failing| failing.task == task.name) {
            nodes.push(member.id.clone());
            failures.push(failing);
        }
    }
    let oldest = failures.into_iter().min_by_key(|failing| failing.since_ms)?;

    let verb = if nodes.len() == 1 { "keeps" } else { "keep" };
    Some(Found {
        key: format!("task {}", task.name),
        since: Some(oldest.since_ms),
        what: format!("{} {verb} failing to {}: {}", said(&nodes), text.work, oldest.error),
        works: "the task is retried automatically".to_owned(),
        at_risk: text.at_risk.to_owned(),
        next: text.next.to_owned(),
    })
}
