//! A job that only one instance runs: it ships the open orders.

use std::time::Duration;

use jettra_client::{LockGuard, Result};
use serde_json::json;

use crate::shop::Shop;

const BATCH_SIZE: u64 = 50;
const PAUSE: Duration = Duration::from_millis(200);

/// Every instance runs this function. One of them leads, and the others wait to take over.
pub async fn run(shop: Shop, instance: String) {
    let election = shop.database.lock("shipping").holder_name(instance);
    loop {
        match election.acquire().await {
            Ok(guard) => tokio::select! {
                () = lead(&shop, &guard) => {}
                () = guard.lost() => {}
            },
            Err(error) => tracing::warn!(%error, "cannot contend for the shipping job"),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn lead(shop: &Shop, guard: &LockGuard) {
    tracing::info!(token = guard.token(), "this instance ships the orders");
    loop {
        match ship_batch(shop, guard).await {
            Ok(shipped) if shipped == BATCH_SIZE => continue,
            Ok(_) => {}
            Err(error) if error.is_lock_lost() => return,
            Err(error) => tracing::warn!(%error, "cannot ship orders"),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// The guard's transaction commits only while the lock is held, so a paused leader cannot ship after a takeover.
async fn ship_batch(shop: &Shop, guard: &LockGuard) -> Result<u64> {
    let open = shop.orders.find(json!({"shipped_by": null})).limit(BATCH_SIZE).all().await?;
    if open.is_empty() {
        return Ok(0);
    }

    let ids: Vec<&str> = open.iter().map(|order| order.id.as_str()).collect();
    let still_open = json!({"_id": {"$in": ids}, "shipped_by": null});
    let ship = json!({"$set": {"shipped_by": guard.token()}});

    let shipped = guard.run_transaction(async |tx| shop.orders.with_client(&tx).update_many(&still_open, &ship).await);
    Ok(shipped.await?.count.unwrap_or(0))
}
