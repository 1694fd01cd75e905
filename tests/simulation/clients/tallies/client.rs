//! Sends writes, reads them back on other nodes, and later repeats some of them.

use std::rc::Rc;
use std::time::Duration;

use serde_json::Value;

use super::Tallies;
use super::transactions::{self, Ended};
use super::write::{Form, Write, id};
use crate::clients::deadlines;
use crate::clients::stale_reads::lagging_node;
use crate::workload::clients::ClientContext;
use crate::workload::clients::retry::{self, Command, Commands, DATABASE, Retryable as _};
use crate::workload::clients::transactions::http::Transaction;
use crate::workload::clients::wire::LIMIT;
use crate::workload::history::{End, SendMode};
use crate::workload::updates::Reply;
use crate::world::World;

/// The completed requests that a client keeps to send again.
const MAX_COMPLETED: usize = 8;
/// A third attempt leases whole collections.
const TRANSACTION_ATTEMPTS: usize = 3;

/// A write that a client may ask about again.
enum Completed {
    Command { command: Command, response: Value },
    Transaction(Ended),
}

pub struct Client {
    world: World,
    tallies: Rc<Tallies>,
    way: SendMode,
    commands: Commands,
    completed: Vec<(Write, Completed)>,
    /// A transaction that only lacks its commit.
    prepared: Option<(Write, Transaction)>,
}

impl Client {
    /// A session leaves its latest `unacknowledged` results stored.
    pub fn new(world: &World, tallies: &Rc<Tallies>, way: SendMode, unacknowledged: u64) -> Self {
        let commands = Commands::new(way).leaving_unacknowledged(unacknowledged);
        Client { world: world.clone(), tallies: tallies.clone(), way, commands, completed: Vec::new(), prepared: None }
    }

    pub async fn step(&mut self, desk: &mut ClientContext) {
        if desk.seed.chance(25) {
            self.revisit(desk).await;
        }

        let form = *desk.seed.pick(&Form::ALL);
        let write = Write::draw(desk, form);
        let applied = match write.statement() {
            Some(_) => {
                let limit = deadlines::draw(&self.world, desk);
                self.send(desk, write, limit).await
            }
            None => self.transact(desk, write).await,
        };
        if let Some(write) = applied.filter(|_| desk.seed.chance(60)) {
            self.read_back(desk, &write).await;
        }
    }

    /// Sends a write that takes one log entry and no read, so that even a leader without a majority proposes it.
    pub async fn write_blindly(&mut self, desk: &mut ClientContext) {
        let write = Write::draw(desk, Form::UpdateById);
        let limit = if desk.seed.chance(40) { deadlines::LONG } else { deadlines::draw(&self.world, desk) };
        self.send(desk, write, limit).await;
    }

    /// Commits the transaction that the previous call has prepared, so that a fault meets the commit and not a statement.
    pub async fn commit_prepared(&mut self, desk: &mut ClientContext) -> Option<()> {
        desk.next_node = None;
        if let Some((write, transaction)) = self.prepared.take() {
            let ended = transactions::commit_hastily(&self.world, desk, transaction).await?;
            ended.outcomes.iter().for_each(|outcome| self.tallies.record(&write, reply_of(*outcome)));
            self.keep(desk, &write, Completed::Transaction(ended));
        }
        if desk.seed.chance(25) {
            self.revisit(desk).await;
        }

        let write = Write::draw(desk, Form::UpdateById);
        let transaction = transactions::prepare(desk, &write).await?;
        self.prepared = Some((write, transaction));
        Some(())
    }

    /// Asks two nodes at once to end a transaction.
    pub async fn dispute(&self, desk: &mut ClientContext) {
        let write = Write::draw(desk, Form::InsertMany);
        let outcomes =
            transactions::dispute(&self.world, desk, &write).await.map_or(vec![End::Not], |ended| ended.outcomes);
        outcomes.into_iter().for_each(|outcome| self.tallies.record(&write, reply_of(outcome)));
    }

    /// Returns the write if it was acknowledged.
    async fn send(&mut self, desk: &mut ClientContext, write: Write, first_limit: Duration) -> Option<Write> {
        let command = self.commands.command(desk, &write.statement()?).first_within(first_limit);
        let mut command = command.that_may_conflict().that_fails_at(write.duplicate);
        let reply = match self.way {
            SendMode::Plain => {
                let target = desk.node()?;
                command.attempt(desk, &target).await
            }
            _ => retry::apply(desk, write.tag, &mut command, |response| Some(response.clone())).await.reply,
        };

        self.tallies.record(&write, counted(&write, reply.clone()));
        let Reply::Done(response) = reply else { return None };

        // The results of older requests may be evicted.
        if self.way != SendMode::Plain && desk.work.options.repeats_old_requests {
            self.keep(desk, &write, Completed::Command { command, response });
        }
        Some(write)
    }

    /// Repeats a transaction after a conflict, with a lease. Returns the attempt that has committed.
    async fn transact(&mut self, desk: &mut ClientContext, mut write: Write) -> Option<Write> {
        let mut failed = None;
        for _ in 0..TRANSACTION_ATTEMPTS {
            let Some(ended) = transactions::run(&self.world, desk, &write, failed.as_ref()).await else {
                self.tallies.record(&write, reply_of(End::Not));
                return None;
            };
            ended.outcomes.iter().for_each(|outcome| self.tallies.record(&write, reply_of(*outcome)));
            self.keep(desk, &write, Completed::Transaction(ended.clone()));

            if ended.is_committed() {
                self.tallies.record_commit(&write, ended.transaction);
                return Some(write);
            }
            if !ended.has_failed() || desk.work.is_over() || desk.seed.chance(25) {
                break;
            }
            write.tag = desk.work.tag();
            failed = Some(ended.transaction);
        }
        None
    }

    /// Forgets a random request, so that some are repeated much later.
    fn keep(&mut self, desk: &mut ClientContext, write: &Write, completed: Completed) {
        if self.completed.len() == MAX_COMPLETED {
            self.completed.swap_remove(desk.seed.below(MAX_COMPLETED));
        }
        self.completed.push((write.clone(), completed));
    }

    /// Sends a completed request again to any node, or another write under its key.
    async fn revisit(&mut self, desk: &mut ClientContext) -> Option<()> {
        let position = desk.seed.below(self.completed.len().max(1));
        let (write, completed) = self.completed.get_mut(position)?;
        let target = desk.node()?;

        match completed {
            Completed::Transaction(ended) => {
                let outcome = ended.ask_again(desk, &target.url).await;
                self.tallies.record(write, reply_of(outcome));
            }
            Completed::Command { command, .. } if self.way == SendMode::Keyed && desk.seed.chance(30) => {
                let other = Write::draw(desk, Form::UpdateById);
                let reply = command.with_text(&other.statement()?).attempt(desk, &target).await;
                self.tallies.record(&other, counted(&other, reply));
            }
            // A session rejects the numbers that it has acknowledged.
            Completed::Command { command, response } => {
                if let Reply::Done(again) = command.attempt(desk, &target).await
                    && again != *response
                {
                    self.tallies.record(write, Reply::Invalid(format!("{response}, then {again} for a late retry")));
                }
            }
        }
        Some(())
    }

    /// A read must find an acknowledged write, although it may skip the entries that its node has not applied.
    async fn read_back(&self, desk: &mut ClientContext, write: &Write) -> Option<()> {
        let url = lagging_node(&self.world, desk)?.url;
        let slot = *write.changed_slots().last()?;
        let has_tag = |tally: &Value| tally[write.fields.1].as_array().unwrap().contains(&write.tag.into());
        let consistency = *desk.seed.pick(&["linearizable", "lease"]);
        let by_id = desk.seed.chance(50);

        let read = async |path: String| {
            desk.fetch(&url, &format!("/api/{path}&db={DATABASE}&consistency={consistency}&{LIMIT}")).await
        };
        let is_found = if write.form.inserts() {
            let filter = format!("%7B%22tag%22:{},%22slot%22:{slot}%7D", write.tag);
            read(format!("query?col=inserts&filter={filter}")).await?[0].is_object()
        } else if by_id {
            has_tag(&read(format!("doc?col=tallies&id={}", id(slot))).await?)
        } else {
            has_tag(&read(format!("query?col=tallies&filter=%7B%22name%22:%22{}%22%7D", id(slot))).await?[0])
        };

        if !is_found {
            self.world.fail("a read finds an acknowledged write", format!("{url} lacks slot {slot} of {write:?}"));
        }
        Some(())
    }
}

/// The outcome of `write`, which is invalid if its response has a wrong count.
pub(super) fn counted(write: &Write, reply: Reply<Value>) -> Reply<()> {
    match reply {
        Reply::Done(response) if write.is_counted_by(&response) => Reply::Done(()),
        Reply::Done(response) => Reply::Invalid(response.to_string()),
        Reply::Rejected(why) => Reply::Rejected(why),
        Reply::Unknown(why) => Reply::Unknown(why),
        Reply::Invalid(why) => Reply::Invalid(why),
    }
}

fn reply_of(outcome: End) -> Reply<()> {
    match outcome {
        End::Committed(_) | End::Acknowledged => Reply::Done(()),
        End::Not => Reply::Rejected("not committed".to_owned()),
        End::Unknown => Reply::Unknown("no outcome of the commit".to_owned()),
    }
}
