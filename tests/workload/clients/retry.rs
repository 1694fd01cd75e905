//! Writes that must be applied once although they are retried on other nodes, and their HTTP form.

use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::ClientContext;
use super::wire::{self, LIMIT_TIME, Sent};
use crate::workload::directory::Target;
use crate::workload::history::SendMode;
use crate::workload::updates::{Reply, Request};

/// The database of the HTTP counter and the job queue.
pub const DATABASE: &str = "updates";
/// How long a write is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(20);

/// A write that carries the same identity in every attempt.
pub trait Retryable: Send {
    fn attempt(&mut self, desk: &ClientContext, target: &Target) -> impl Future<Output = Reply<Value>> + Send;
}

/// Sends `write` to one node after the other until one acknowledges it, and sometimes once more after that. `parse`
/// extracts the result from the response, or returns `None` if the response is invalid.
pub async fn apply<T>(
    desk: &mut ClientContext,
    tag: u64,
    write: &mut impl Retryable,
    parse: impl FnOnce(&Value) -> Option<T>,
) -> Request<T> {
    let start = desk.work.now();
    let mut reply = settle(desk, write).await;
    let end = desk.work.now();
    if let Reply::Done(first) = &reply
        && desk.seed.chance(15)
        && let Some(target) = desk.node()
    {
        match write.attempt(desk, &target).await {
            Reply::Done(again) if again != *first => {
                reply = Reply::Invalid(format!("{first}, then {again} for a retry"))
            }
            Reply::Invalid(why) => reply = Reply::Invalid(format!("{first}, then {why} for a retry")),
            _ => {}
        }
    }
    desk.work.operations.fetch_add(1, Ordering::Relaxed);
    let reply = match reply {
        Reply::Done(response) => parse(&response).map_or_else(|| Reply::Invalid(response.to_string()), Reply::Done),
        Reply::Rejected(why) => Reply::Rejected(why),
        Reply::Unknown(why) => Reply::Unknown(why),
        Reply::Invalid(why) => Reply::Invalid(why),
    };
    Request { tag, start, end, reply }
}

async fn settle(desk: &mut ClientContext, write: &mut impl Retryable) -> Reply<Value> {
    let give_up = Instant::now() + RETRY_TIMEOUT;
    let longest_pause = desk.work.retry_pause();
    let mut outcome = Reply::Rejected("no node".to_owned());
    let mut next = desk.node();
    while let Some(target) = next {
        match write.attempt(desk, &target).await {
            settled @ (Reply::Done(_) | Reply::Invalid(_)) => return settled,
            // A rejection says nothing about earlier attempts.
            Reply::Rejected(_) if matches!(outcome, Reply::Unknown(_)) => {}
            rejected @ Reply::Rejected(_) if desk.trusts_rejection() => return rejected,
            failed => outcome = failed,
        }
        if Instant::now() > give_up || desk.work.is_over() {
            break;
        }
        tokio::time::sleep(desk.seed.between(Duration::from_millis(5), longest_pause)).await;
        next = desk.node_after(&target.name);
    }
    outcome
}

/// Gives the commands of one HTTP client their `Idempotency-Key` or `Jettra-Session` header. Plain commands have neither.
pub struct Commands {
    way: SendMode,
    sequence: u64,
    /// The latest results that a session does not acknowledge yet.
    unacknowledged: u64,
}

impl Commands {
    pub fn new(way: SendMode) -> Self {
        Commands { way, sequence: 0, unacknowledged: 0 }
    }

    #[must_use]
    #[allow(dead_code, reason = "only the simulator uses it")]
    pub fn leaving_unacknowledged(self, unacknowledged: u64) -> Self {
        Commands { unacknowledged, ..self }
    }

    /// The client's next command, in mongosh syntax.
    pub fn command(&mut self, desk: &ClientContext, text: &str) -> Command {
        self.sequence += 1;
        let client = format!("{}-client-{}", desk.work.run, desk.number);
        let acknowledged = self.sequence.saturating_sub(1 + self.unacknowledged);

        // Concurrent requests of a session reach the log in any order, so this swaps each pair of numbers.
        let sequence = if self.unacknowledged > 0 { ((self.sequence - 1) ^ 1) + 1 } else { self.sequence };
        let header = match self.way {
            SendMode::Plain => None,
            SendMode::Session => Some(("Jettra-Session", format!("{client};{sequence};{acknowledged}"))),
            _ => Some(("Idempotency-Key", format!("{client}-{sequence}"))),
        };
        Command { header, body: body_of(text), may_conflict: false, failing_operation: None, first_limit: None }
    }
}

/// A request to `POST /api/command`.
pub struct Command {
    header: Option<(&'static str, String)>,
    body: String,
    may_conflict: bool,
    failing_operation: Option<usize>,
    /// The time limit of the first attempt, unless it is the usual one.
    first_limit: Option<Duration>,
}

fn body_of(text: &str) -> String {
    json!({ "command": text }).to_string()
}

#[allow(dead_code, reason = "only the simulator uses them")]
impl Command {
    /// A command with this `Jettra-Session` header.
    pub fn in_session(header: String, text: &str) -> Self {
        Command {
            header: Some(("Jettra-Session", header)),
            body: body_of(text),
            may_conflict: false,
            failing_operation: None,
            first_limit: None,
        }
    }

    /// Sets the time limit of the first attempt.
    #[must_use]
    pub fn first_within(self, limit: Duration) -> Self {
        Command { first_limit: Some(limit), ..self }
    }

    /// Marks a command that runs like a transaction, and so may fail under contention.
    #[must_use]
    pub fn that_may_conflict(self) -> Self {
        Command { may_conflict: true, ..self }
    }

    /// Marks a bulk write that is complete if exactly this operation has failed.
    #[must_use]
    pub fn that_fails_at(self, failing_operation: Option<usize>) -> Self {
        Command { failing_operation, ..self }
    }

    /// Another statement with the identity of this one.
    #[must_use]
    pub fn with_text(&self, text: &str) -> Self {
        Command { header: self.header.clone(), body: body_of(text), failing_operation: None, ..*self }
    }
}

impl Retryable for Command {
    async fn attempt(&mut self, desk: &ClientContext, target: &Target) -> Reply<Value> {
        let url = format!("{}/api/command?db={DATABASE}", target.url);
        let limit = self.first_limit.take().unwrap_or(LIMIT_TIME);
        let mut request = desk.http.post_within(&desk.work.directory, &url, limit);
        if let Some((name, value)) = self.header.clone() {
            request = request.header(name, value);
        }
        let answer = match wire::send(request.body(self.body.clone())).await {
            Sent::Answer(answer) => answer,
            Sent::Never(why) => return Reply::Rejected(why),
            Sent::Lost(why) => return Reply::Unknown(why),
        };
        if answer.status == 200 {
            return answer.success().map_or_else(Reply::Invalid, Reply::Done);
        }

        // A bulk write counts the operations that it has applied before the error.
        let error = serde_json::from_str::<Value>(&answer.body).unwrap_or_default()["error"].take();
        let is_expected =
            |operation: usize| error["errors"][0]["operation"] == operation && error["errors"][1].is_null();
        match answer.error_code().as_str() {
            "conflict" if self.failing_operation.is_some_and(is_expected) => {
                Reply::Done(json!({ "result": error["result"] }))
            }
            _ if error["result"].is_object() => Reply::Unknown(answer.summary()),
            "conflict" if self.may_conflict => Reply::Rejected(answer.summary()),
            "timeout" | "internal" => Reply::Unknown(answer.summary()),
            // The state machine evaluates the other commands, so they never conflict.
            "conflict" | "bad_request" | "not_found" => Reply::Invalid(answer.summary()),
            _ => Reply::Rejected(answer.summary()),
        }
    }
}
