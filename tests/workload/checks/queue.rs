//! No job is handed out twice or lost, and the queue is not reported empty while a job waits.

use std::collections::HashMap;

use super::Verdict;
use crate::workload::updates::{Claim, Job, Reply, Submission, Updates};

pub fn exactly_once(updates: &Updates) -> Verdict {
    let Some(jobs) = &updates.jobs else { return Verdict::Unknown("no node returned the jobs at the end".to_owned()) };
    let queue = Queue {
        updates,
        jobs: jobs.iter().map(|job| (job.number, job)).collect(),
        submissions: updates.submissions.iter().map(|submission| (submission.tag, submission)).collect(),
        claims: updates.claims.iter().map(|claim| (claim.tag, claim)).collect(),
    };
    let checked = queue.check_replies().and_then(|()| queue.check_jobs()).and_then(|()| queue.check_empty_replies());
    checked.map_or_else(Verdict::False, |()| Verdict::True)
}

/// The history, with jobs by number and requests by tag.
struct Queue<'a> {
    updates: &'a Updates,
    jobs: HashMap<u64, &'a Job>,
    submissions: HashMap<u64, &'a Submission>,
    claims: HashMap<u64, &'a Claim>,
}

impl Queue<'_> {
    /// Every acknowledged request has had its effect.
    fn check_replies(&self) -> Result<(), String> {
        for submission in &self.updates.submissions {
            match submission.reply {
                Reply::Done(()) if !self.jobs.contains_key(&submission.tag) => {
                    return Err(format!("a job is lost: {submission:?}"));
                }
                Reply::Invalid(_) => return Err(format!("invalid response: {submission:?}")),
                _ => {}
            }
        }
        for claim in &self.updates.claims {
            match claim.reply {
                Reply::Done(Some(number)) if self.jobs.get(&number).is_none_or(|job| job.claim != claim.tag) => {
                    return Err(format!(
                        "a claim does not hold its job: {claim:?}; stored: {:?}",
                        self.jobs.get(&number)
                    ));
                }
                Reply::Invalid(_) => return Err(format!("invalid response: {claim:?}")),
                _ => {}
            }
        }
        Ok(())
    }

    /// Every stored job is explained by requests.
    fn check_jobs(&self) -> Result<(), String> {
        let mut by_claim = HashMap::new();
        for job in self.jobs.values() {
            let submission = self.submissions.get(&job.number);
            if submission.is_none_or(|submission| matches!(submission.reply, Reply::Rejected(_))) {
                return Err(format!("{job:?} exists although its submission is {submission:?}"));
            }
            if job.claims != u64::from(job.claim != 0) {
                return Err(format!("a job was handed out {} times: {job:?}", job.claims));
            }
            if job.claim == 0 {
                continue;
            }
            let claim = self.claims.get(&job.claim);
            let has_worker = claim.is_some_and(|claim| {
                claim.reply == Reply::Done(Some(job.number)) || matches!(claim.reply, Reply::Unknown(_))
            });
            if !has_worker {
                return Err(format!("{job:?} was taken by a claim that did not return it: {claim:?}"));
            }
            if let Some(other) = by_claim.insert(job.claim, job) {
                return Err(format!("one claim took two jobs: {other:?} and {job:?}"));
            }
        }
        Ok(())
    }

    /// No claim that found nothing ran entirely between a job's submission and the start of the claim that took it.
    fn check_empty_replies(&self) -> Result<(), String> {
        let mut empty: Vec<&Claim> =
            self.updates.claims.iter().filter(|claim| claim.reply == Reply::Done(None)).collect();
        empty.sort_by_key(|claim| claim.start);
        for submission in self.updates.submissions.iter().filter(|submission| submission.reply == Reply::Done(())) {
            let job = self.jobs[&submission.tag];
            let waits_until = self.claims.get(&job.claim).map_or(u64::MAX, |claim| claim.start);
            let later = &empty[empty.partition_point(|claim| claim.start <= submission.end)..];
            let mut during = later.iter().take_while(|claim| claim.start < waits_until);
            if let Some(claim) = during.find(|claim| claim.end < waits_until) {
                return Err(format!("{claim:?} found the queue empty while {job:?} waited, after {submission:?}"));
            }
        }
        Ok(())
    }
}
