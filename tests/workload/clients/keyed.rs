//! Writes with an `Idempotency-Key`, which are retried on the next node until the outcome is definite.
//!
//! Some completed requests are sent again, either soon or after other writes and possibly under another leader. The `once`
//! check requires the same response both times.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use super::wire::{self, Sent};
use super::{Client, ClientContext};
use crate::transport::{Answer, RequestBuilder};
use crate::workload::history::{Call, Key, Op, Outcome, SendMode};

/// After retrying for this long, a client gives up.
const RETRY_TIMEOUT: Duration = Duration::from_secs(20);
/// The number of completed requests that a client keeps to send again.
const MAX_COMPLETED_REQUESTS: usize = 40;

pub struct Keyed {
    lane: Option<usize>,
    /// The most recent completed requests, oldest first.
    answered: VecDeque<Answered>,
}

/// A completed request, with its idempotency key and its response.
pub struct Answered {
    call: Call,
    idempotency: String,
    said: String,
}

impl Keyed {
    pub fn on(lane: usize) -> Self {
        Keyed { lane: Some(lane), answered: VecDeque::new() }
    }

    pub fn on_cold() -> Self {
        Keyed { lane: None, answered: VecDeque::new() }
    }
}

impl Client for Keyed {
    async fn step(&mut self, desk: &mut ClientContext) {
        if desk.seed.chance(10) && !self.answered.is_empty() && desk.work.options.repeats_old_requests {
            let at = desk.seed.below(self.answered.len());
            return ask_again(desk, &self.answered[at]).await;
        }
        let key = desk.document(self.lane);
        let (op, name, db) = (desk.write(key), desk.work.name(key), desk.work.options.database.clone());
        let make =
            |desk: &ClientContext, url: &str| wire::request(&desk.http, &desk.work.directory, url, &db, &name, &op);
        if let Some(answered) = call(desk, key, op, make, |answer| wire::outcome(&name, &op, answer)).await {
            self.answered.push_back(answered);
        }
        if self.answered.len() > MAX_COMPLETED_REQUESTS {
            self.answered.pop_front();
        }
    }
}

/// Sends a completed request again to a random node, and records the response if it is definite.
async fn ask_again(desk: &mut ClientContext, answered: &Answered) {
    let Some(target) = desk.node() else { return };
    let (op, name) = (answered.call.op, desk.work.name(answered.call.key));
    let db = desk.work.options.database.clone();
    let request = wire::request(&desk.http, &desk.work.directory, &target.url, &db, &name, &op);
    if let Sent::Answer(answer) = wire::send(request.header("Idempotency-Key", &answered.idempotency)).await
        && !matches!(wire::outcome(&name, &op, &answer), Outcome::Unknown(_) | Outcome::Refused(_))
    {
        desk.repeated(answered.call.clone(), &answered.said, &shown(&answer));
    }
}

/// Sends a write, retries it with the same idempotency key until the outcome is definite or time runs out, and records it.
pub async fn call(
    desk: &mut ClientContext,
    key: Key,
    op: Op,
    make: impl Fn(&ClientContext, &str) -> RequestBuilder,
    outcome: impl Fn(&Answer) -> Outcome,
) -> Option<Answered> {
    let mut target = desk.node()?;
    let idempotency = format!("{}-{}", desk.work.run, desk.work.tag());
    let with_key = |desk: &ClientContext, url: &str| make(desk, url).header("Idempotency-Key", &idempotency);
    let begun = desk.begin(key, SendMode::Keyed, op);
    let give_up = Instant::now() + RETRY_TIMEOUT;
    let longest_pause = desk.work.retry_pause();
    let mut in_doubt = false;
    let (settled, said) = loop {
        let why = match wire::send(with_key(desk, &target.url)).await {
            Sent::Answer(answer) => match outcome(&answer) {
                Outcome::Unknown(why) => {
                    in_doubt = true;
                    why
                }
                rejected @ Outcome::Refused(_) if !in_doubt && desk.trusts_rejection() => break (rejected, None),
                // A rejected attempt reveals nothing about earlier attempts, so keep retrying.
                Outcome::Refused(why) if why != "no version" => why,
                settled => break (exact(&op, settled), Some(shown(&answer))),
            },
            Sent::Lost(why) => {
                in_doubt = true;
                why
            }
            Sent::Never(why) => why,
        };
        if Instant::now() > give_up || desk.work.is_over() {
            break (if in_doubt { Outcome::Unknown(why) } else { Outcome::Refused(why) }, None);
        }
        tokio::time::sleep(desk.seed.between(Duration::from_millis(5), longest_pause)).await;
        if let Some(next) = desk.node_after(&target.name) {
            target = next;
        }
    };
    desk.end(begun, &target.name, settled);
    let (call, said) = (desk.last()?, said?);
    if desk.seed.chance(15) {
        let pause = desk.seed.between(Duration::ZERO, Duration::from_millis(300));
        tokio::time::sleep(pause).await;
        let other = desk.node()?;
        if let Sent::Answer(answer) = wire::send(with_key(desk, &other.url)).await
            && !matches!(outcome(&answer), Outcome::Unknown(_) | Outcome::Refused(_))
        {
            desk.repeated(call.clone(), &said, &shown(&answer));
        }
    }
    Some(Answered { call, idempotency, said })
}

/// Drops the revision of a delete. The response to a retry carries the retry's index, so the delete itself may be older.
fn exact(op: &Op, outcome: Outcome) -> Outcome {
    match (op, outcome) {
        (Op::Delete, Outcome::Written { index, .. }) => Outcome::Written { rev: None, index },
        (_, outcome) => outcome,
    }
}

/// Formats the parts of a response that must be the same for a retry.
fn shown(answer: &Answer) -> String {
    format!("{} {:?} {}", answer.status, wire::etag(answer), answer.body)
}
