//! The statements of a transaction, and the ways to end it. All responses to its commits and rollbacks must agree with its
//! effect, even if they race or come much later.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::number;
use super::write::{Write, id};
use crate::workload::clients::ClientContext;
use crate::workload::clients::retry::DATABASE;
use crate::workload::clients::transactions::Transport as _;
use crate::workload::clients::transactions::http::Transaction;
use crate::workload::history::End;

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
pub async fn run(desk: &mut ClientContext, write: &Write, failed: Option<&Transaction>) -> Option<Ended> {
    let url = desk.node()?.url;
    let mut transaction = match failed {
        Some(failed) => failed.begin_retry(desk, url.clone()).await?,
        None => Transaction::begin(desk, url.clone(), DATABASE).await?,
    };
    for slot in &write.slots {
        update(desk, &transaction, write, *slot).await?;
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

/// Appends the tag of `write` to one tally.
async fn update(desk: &mut ClientContext, transaction: &Transaction, write: &Write, slot: usize) -> Option<()> {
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
        transaction.command(desk, &format!("db.tallies.updateOne({filter}, {update})")).await?;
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
