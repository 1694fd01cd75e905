//! A session whose requests the network reorders, delays and duplicates.
//!
//! A number that the session has not acknowledged must be applied once, and must keep its response. An acknowledged number
//! must never be applied again, nor for the first time.

use std::rc::Rc;

use futures_util::future::join_all;
use serde_json::Value;

use super::Tallies;
use super::client::counted;
use super::write::{Form, Write};
use crate::workload::clients::ClientContext;
use crate::workload::clients::retry::{Command, Retryable as _};
use crate::workload::directory::Target;
use crate::workload::updates::Reply;

/// A part of the error for an acknowledged number.
const SUPERSEDED: &str = "of the session was acknowledged";
const MAX_CONCURRENT: usize = 3;
/// The most numbers that stay unacknowledged before new ones.
const MAX_WINDOW: usize = 5;

struct Request {
    sequence: u64,
    /// The acknowledged number of its first attempt.
    acked: u64,
    write: Write,
    was_sent: bool,
    response: Option<Value>,
}

pub struct Session {
    tallies: Rc<Tallies>,
    /// In the order of their numbers, which start at 1.
    requests: Vec<Request>,
    /// The highest number that any request may have acknowledged.
    acked: u64,
    /// The highest number that the cluster certainly knows to be acknowledged.
    confirmed: u64,
}

impl Session {
    pub fn new(tallies: &Rc<Tallies>) -> Self {
        Session { tallies: tallies.clone(), requests: Vec::new(), acked: 0, confirmed: 0 }
    }

    pub async fn step(&mut self, desk: &mut ClientContext) -> Option<()> {
        if self.requests.is_empty() || desk.seed.chance(35) {
            return self.send_new(desk).await;
        }

        // Most mistakes are near the acknowledged number.
        let last = self.requests.len() - 1;
        let nearby = (self.acked as usize + desk.seed.below(MAX_WINDOW + 1)).saturating_sub(3).min(last);
        let position = if desk.seed.chance(80) { nearby } else { desk.seed.below(last + 1) };
        if desk.seed.chance(10) { self.reuse(desk, position).await } else { self.send_late(desk, position).await }
    }

    /// Sends new requests at once, each to any node. Some are delayed until a later step.
    async fn send_new(&mut self, desk: &mut ClientContext) -> Option<()> {
        let first = self.requests.len();
        self.acked = self.acked.max(first.saturating_sub(desk.seed.below(MAX_WINDOW + 1)) as u64);

        let mut attempts = Vec::new();
        for position in first..=first + desk.seed.below(MAX_CONCURRENT) {
            let write = draw_write(desk);
            let sequence = position as u64 + 1;
            self.requests.push(Request { sequence, acked: self.acked, write, was_sent: false, response: None });
            if desk.seed.chance(75) {
                attempts.push((position, desk.node()?));
            }
        }

        let sent = attempts.iter().map(|(position, node)| self.requests[*position].send(desk, node, self.acked));
        let replies = join_all(sent).await;
        for ((position, _), reply) in attempts.iter().zip(replies) {
            self.judge(*position, self.acked, reply);
        }
        Some(())
    }

    /// Delivers an earlier request: a copy with its old acknowledged number, or a retry with the current one.
    async fn send_late(&mut self, desk: &mut ClientContext, position: usize) -> Option<()> {
        let request = &self.requests[position];
        let is_retry = request.sequence > self.acked && desk.seed.chance(40);
        let acked = if is_retry { self.acked } else { request.acked };
        if !request.was_sent && request.sequence <= self.confirmed {
            self.tallies.record(&request.write, Reply::Rejected("its number is acknowledged".to_owned()));
        }

        let node = desk.node()?;
        let reply = request.send(desk, &node, acked).await;
        self.judge(position, acked, reply);
        Some(())
    }

    /// Sends another write under a number that has a response.
    async fn reuse(&mut self, desk: &mut ClientContext, position: usize) -> Option<()> {
        let first = &self.requests[position];
        if first.response.is_none() || !first.write.form.is_atomic() {
            return None;
        }

        let write = Write::draw(desk, Form::UpdateById);
        self.tallies.record(&write, Reply::Rejected("its number is taken".to_owned()));
        let node = desk.node()?;
        Request { write, response: None, ..*first }.send(desk, &node, first.acked).await;
        Some(())
    }

    /// Records the `reply` to an attempt that has acknowledged `acked`.
    fn judge(&mut self, position: usize, acked: u64, reply: Reply<Value>) {
        let request = &mut self.requests[position];
        let is_first_attempt = !std::mem::replace(&mut request.was_sent, true);
        let sequence = request.sequence;

        let reply = match reply {
            Reply::Done(response) => {
                // The steps of a bulk write have records of their own.
                if is_first_attempt && request.write.form.is_atomic() {
                    self.confirmed = self.confirmed.max(acked);
                }
                let first = request.response.get_or_insert_with(|| response.clone());
                match *first == response {
                    true => Reply::Done(response),
                    false => Reply::Invalid(format!("number {sequence} got {first}, then {response}")),
                }
            }
            Reply::Invalid(why) | Reply::Rejected(why) | Reply::Unknown(why)
                if why.contains(SUPERSEDED) && sequence > self.acked =>
            {
                Reply::Invalid(format!("only {} is acknowledged: {why}", self.acked))
            }
            Reply::Invalid(why) if !why.contains(SUPERSEDED) => Reply::Invalid(why),
            // An earlier or a later attempt may be applied.
            Reply::Invalid(why) | Reply::Rejected(why) | Reply::Unknown(why) => Reply::Unknown(why),
        };
        self.tallies.record(&request.write, counted(&request.write, reply));
    }
}

impl Request {
    async fn send(&self, desk: &ClientContext, node: &Target, acked: u64) -> Reply<Value> {
        let header = format!("{}-session-{};{};{acked}", desk.work.run, desk.number, self.sequence);
        let command = Command::in_session(header, &self.write.statement().unwrap());
        command.that_may_conflict().that_fails_at(self.write.duplicate).attempt(desk, node).await
    }
}

fn draw_write(desk: &mut ClientContext) -> Write {
    // The records of steps are evicted like those of keys.
    let forms: &[Form] = match desk.work.options.repeats_old_requests && desk.seed.chance(25) {
        true => &[Form::BulkInsert, Form::BulkUpdate],
        false => &[Form::UpdateById, Form::UpdateById, Form::UpdateById, Form::UpdateByPattern],
    };
    let form = *desk.seed.pick(forms);
    Write::draw(desk, form)
}
