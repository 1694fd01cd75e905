//! The statements of a transaction, and the ways to end it. All responses to its commits and rollbacks must agree with its
//! effect, even if they race or come much later.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::write::{Write, id};
use super::{number, statements};
use crate::clients::deadlines;
use crate::workload::clients::ClientContext;
use crate::workload::clients::retry::DATABASE;
use crate::workload::clients::transactions::Transport as _;
use crate::workload::clients::transactions::http::Transaction;
use crate::workload::history::End;
use crate::world::World;

const COMMIT_ATTEMPTS: usize = 8;
/// The longest lead of a commit over the request that races with it.
const MAX_LEAD_MS: [u64; 3] = [2, 20, 200];

/// A transaction whose end was requested.
#[derive(Clone)]
pub struct Ended {
    pub transaction: Transaction,
    /// What each request to end it has reported.
    pub outcomes: Vec<End>,
}

/// Runs `write` as a transaction, which may be the retry of a `failed` one. Returns `None` if a statement fails.
pub async fn run(
    world: &World,
    desk: &mut ClientContext,
    write: &Write,
    failed: Option<&Transaction>,
) -> Option<Ended> {
    let url = desk.node()?.url;
    let mut transaction = match failed {
        Some(failed) => failed.begin_retry(desk, url.clone()).await?,
        None => Transaction::begin(desk, url.clone(), DATABASE).await?,
    };
    for slot in &write.slots {
        update(world, desk, &transaction, write, *slot).await?;
        if desk.seed.chance(12) {
            statements::fail_halfway(world, desk, &transaction, write).await?;
        }
    }

    if desk.seed.chance(25) {
        return commit_hastily(world, desk, transaction).await;
    }

    let other_url = desk.node()?.url;
    let outcomes = match desk.seed.below(10) {
        0 => vec![transaction.roll_back(desk, &other_url).await, transaction.try_commit(desk, &url).await],
        race @ (1 | 2) => {
            let max_lead = Duration::from_millis(*desk.seed.pick(&MAX_LEAD_MS));
            let lead = desk.seed.between(Duration::ZERO, max_lead);
            let rival = async {
                sleep(lead).await;
                match race {
                    1 => transaction.roll_back(desk, &other_url).await,
                    _ => transaction.try_commit(desk, &other_url).await,
                }
            };
            <[End; 2]>::from(tokio::join!(transaction.try_commit(desk, &url), rival)).to_vec()
        }
        3..6 => match transaction.commit(desk, 1).await {
            End::Unknown => vec![transaction.roll_back(desk, &other_url).await],
            outcome => vec![outcome],
        },
        _ => vec![transaction.commit(desk, COMMIT_ATTEMPTS).await],
    };
    Some(Ended { transaction, outcomes })
}

/// Begins a transaction on any node, and runs the statement of `write` in it.
pub async fn prepare(desk: &mut ClientContext, write: &Write) -> Option<Transaction> {
    let url = desk.node()?.url;
    let transaction = Transaction::begin(desk, url, DATABASE).await?;
    transaction.command(desk, &write.statement()?).await?;
    Some(transaction)
}

/// Commits with any time limit. If that leaves the outcome unknown, asks any node at once, while the commit may be in flight.
pub async fn commit_hastily(world: &World, desk: &mut ClientContext, transaction: Transaction) -> Option<Ended> {
    let limit = deadlines::draw(world, desk);
    let gives_up = desk.trusts_rejection();
    let url = desk.node()?.url;

    let outcome = match transaction.commit_within(desk, limit, gives_up).await {
        End::Unknown if desk.seed.chance(50) => transaction.roll_back(desk, &url).await,
        End::Unknown => transaction.try_commit(desk, &url).await,
        outcome => outcome,
    };
    Some(Ended { transaction, outcomes: vec![outcome] })
}

/// Runs the inserts of `write`, which cannot conflict, as a transaction. Another node is asked to end it within about one
/// commit of its owner. If that node cannot reach the owner, its fence races with the commit.
pub async fn dispute(world: &World, desk: &mut ClientContext, write: &Write) -> Option<Ended> {
    let owner = desk.node()?;
    let transaction = Transaction::begin(desk, owner.url.clone(), DATABASE).await?;
    let statement = write.statement()?;
    let key = format!("{}-dispute-{}", desk.work.run, write.tag);
    transaction.attempt(desk, &owner.url, ("Idempotency-Key", &key), &statement).await?;

    let mut others = desk.work.directory.targets();
    others.retain(|other| other.name != owner.name);
    let rival_url = &others.get(desk.seed.below(others.len().max(1)))?.url;
    let rolls_back = desk.seed.chance(50);
    let max_delay = Duration::from_millis(world.settings().commit_ms());
    let [commit_delay, rival_delay] = [(); 2].map(|()| desk.seed.between(Duration::ZERO, max_delay));

    let commit = async {
        sleep(commit_delay).await;
        transaction.try_commit(desk, &owner.url).await
    };
    let rival = async {
        sleep(rival_delay).await;
        match rolls_back {
            true => transaction.roll_back(desk, rival_url).await,
            false => transaction.try_commit(desk, rival_url).await,
        }
    };
    let outcomes = <[End; 2]>::from(tokio::join!(commit, rival)).to_vec();
    world.trace().count("commit-disputed");
    Some(Ended { transaction, outcomes })
}

/// Appends the tag of `write` to one tally.
async fn update(
    world: &World,
    desk: &mut ClientContext,
    transaction: &Transaction,
    write: &Write,
    slot: usize,
) -> Option<()> {
    let (count, list) = write.fields;
    let filter = json!({ *desk.seed.pick(&["_id", "name"]): id(slot) });

    let updates = match desk.seed.below(5) {
        0 | 1 => vec![write.increment()],
        2 => vec![json!({ "$inc": { count: 1 } }), json!({ "$push": { list: write.tag } })],
        _ => {
            let found = transaction.command(desk, &format!("db.tallies.findOne({filter}, {{{count}: 1}})")).await?;
            vec![json!({ "$set": { count: number(&found[count]) + 1 }, "$push": { list: write.tag } })]
        }
    };
    for update in updates {
        statements::write(world, desk, transaction, &format!("db.tallies.updateOne({filter}, {update})")).await?;
    }

    if desk.seed.chance(15) {
        let tally = transaction.command(desk, &format!("db.tallies.findOne({filter})")).await?;
        let tags = tally[list].as_array().unwrap();
        let has_own_write = tags.last() == Some(&write.tag.into()) && tally[count] == tags.len();
        assert!(has_own_write, "the transaction of {write:?} does not read its own write: {tally}");
    }
    Some(())
}

impl Ended {
    pub fn is_committed(&self) -> bool {
        self.outcomes.iter().any(|outcome| matches!(outcome, End::Committed(_)))
    }

    pub fn has_failed(&self) -> bool {
        self.outcomes.contains(&End::Not)
    }

    /// Sends a further commit or rollback.
    pub async fn ask_again(&mut self, desk: &mut ClientContext, url: &str) -> End {
        // After a rejected commit, the transaction may still be open, and another commit would rightly succeed.
        let outcome = if self.has_failed() || desk.seed.chance(50) {
            self.transaction.roll_back(desk, url).await
        } else {
            self.transaction.try_commit(desk, url).await
        };

        let is_other_revision =
            |first: &End| matches!((first, outcome), (End::Committed(a), End::Committed(b)) if *a != b);
        assert!(!self.outcomes.iter().any(is_other_revision), "a commit was {:?}, then {outcome:?}", self.outcomes);
        outcome
    }
}
