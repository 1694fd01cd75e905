//! The job queue of the client's guide. Each run submits one job, and then books all jobs up to that one in a ledger.

use jettra_client::{ChangeOp, Database, Error, JettraClient, LockGuard, Position, WatchOptions, values};
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Serialize, Deserialize)]
struct Job {
    _id: String,
    account: String,
    amount: i64,
}

#[derive(Serialize, Deserialize)]
struct Checkpoint {
    _id: String,
    position: Position,
}

#[derive(Deserialize)]
struct Balance {
    account: String,
    total: i64,
}

#[tokio::main]
async fn main() -> jettra_client::Result<()> {
    let url = std::env::var("JETTRA_URL").unwrap_or_else(|_| "http://localhost:8080".into());
    let client = JettraClient::builder().url(url).build()?;
    let bank = client.database("bank");
    create_checkpoint(&bank).await?;

    let job = Job { _id: values::new_id(), account: "ada".into(), amount: 5 };
    bank.collection("jobs").insert_one(&job).await?;

    let guard = bank.lock("worker").acquire().await?;
    let worked = work(&bank, &guard, &job._id).await;
    guard.release().await?;
    worked?;

    let sql = "SELECT account, SUM(amount) AS total FROM ledger WHERE amount >= $1 GROUP BY account ORDER BY account";
    let balances: Vec<Balance> = bank.command(sql, &[json!(1)]).await?.parse()?;
    for balance in balances {
        println!("{}: {}", balance.account, balance.total);
    }
    Ok(())
}

/// Stores the present position, unless an earlier run has stored one.
async fn create_checkpoint(bank: &Database) -> jettra_client::Result<()> {
    let position = bank.collection::<Job>("jobs").changes(&WatchOptions::new()).await?.position();
    match bank.collection("checkpoints").insert_one(&Checkpoint { _id: "jobs".into(), position }).await {
        Err(error) if !error.is_duplicate_key() => Err(error),
        _ => Ok(()),
    }
}

/// Books each job once, until the job `last`. A service would continue until `guard.lost()`.
async fn work(bank: &Database, guard: &LockGuard, last: &str) -> jettra_client::Result<()> {
    // Another worker may have booked that job during the wait for the lock.
    if bank.collection::<Job>("ledger").get(last).await?.is_some() {
        return Ok(());
    }

    let checkpoints = bank.collection::<Checkpoint>("checkpoints");
    let mut options = WatchOptions::new().matching(json!({"amount": {"$ne": 0}}));
    if let Some(checkpoint) = checkpoints.get("jobs").await? {
        options = options.after(checkpoint.position);
    }

    let mut changes = bank.collection::<Job>("jobs").changes(&options).await?;
    loop {
        let change = changes.next().await?;
        let (ChangeOp::Save, Some(job)) = (change.op, &change.document) else { continue };

        guard
            .run_transaction(async |tx| {
                let sql = "INSERT INTO ledger (_id, account, amount) VALUES ($1, $2, $3)";
                tx.database("bank").command(sql, &[json!(job._id), json!(job.account), json!(job.amount)]).await?;
                checkpoints
                    .with_client(&tx)
                    .save(&Checkpoint { _id: "jobs".into(), position: change.position })
                    .await?;
                Ok::<_, Error>(())
            })
            .await?;

        if job._id == last {
            return Ok(());
        }
    }
}
