//! The setting `recoveryWindowLocked`.

use serde_json::json;

use super::{as_eva, create_user, roles};
use crate::common::{LIMIT, Node, eventually};

const RETENTION: &str = "PUT /api/history/retention?db=shop&col=orders";
const OUT: &str = r#"[{"$out":"orders"}]"#;

/// Also returns the revision of the only order.
async fn locked_shop() -> (Node, u64) {
    let node = Node::standalone(json!({})).await;
    create_user(&node, "eva", "dbOwner@shop").await;
    node.put("/api/cluster/settings", json!({ "recoveryWindowLocked": 1, "recoveryWindowBytes": 1 << 20 })).await.ok();
    let rev = node.post("/api/doc?db=shop&col=orders", r#"{"_id":"x"}"#).await.number("x-jettra-index");
    (node, rev)
}

#[tokio::test(flavor = "multi_thread")]
async fn no_other_role_can_erase_the_history_of_a_locked_window() {
    let (node, rev) = locked_shop().await;
    as_eva(&node, "DELETE /api/doc?db=shop&col=orders&id=x", "").await.ok();

    as_eva(&node, RETENTION, json!({ "maxVersions": 200 })).await.ok();
    for lower in [json!({ "maxVersions": 0 }), json!({ "maxVersions": 200, "maxAgeMs": 1 }), json!({})] {
        as_eva(&node, RETENTION, lower).await.error("forbidden");
    }
    for drops_target in [false, true] {
        let command = format!("db.orders.renameCollection('restoring.1.0123456789abcdef', {drops_target})");
        as_eva(&node, "POST /api/command?db=shop", json!({ "command": command })).await.error("forbidden");
    }

    // Twice the size of the window.
    for n in 0..10 {
        let large = json!({ "_id": "large", "text": n.to_string().repeat(250_000) });
        as_eva(&node, "POST /api/doc?db=shop&col=noise", large).await.ok();
    }
    as_eva(&node, "POST /api/aggregate?db=shop&col=empty", OUT).await.ok();
    as_eva(&node, "DELETE /api/dbs?name=shop", "").await.ok();

    node.post("/api/undo", json!({ "db": "shop", "at": rev, "as": "shop" })).await.ok();
    as_eva(&node, "GET /api/doc?db=shop&col=orders&id=x", "").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lock_spares_administrators_and_ends_with_its_setting() {
    let (node, _) = locked_shop().await;
    node.put("/api/history/retention?db=shop&col=orders", json!({ "maxVersions": 5 })).await.ok();

    // The output takes the lowered retention of its target.
    as_eva(&node, "POST /api/aggregate?db=shop&col=orders", OUT).await.ok();
    node.put("/api/users?id=eva", json!({ "roles": roles("writereader@shop") })).await.ok();
    as_eva(&node, "POST /api/aggregate?db=shop&col=orders", OUT).await.error("forbidden");

    node.put("/api/cluster/settings", json!({ "recoveryWindowLocked": 0 })).await.ok();
    as_eva(&node, "POST /api/aggregate?db=shop&col=orders", OUT).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_names_the_lock_and_shortens_the_window_once_it_is_lifted() {
    let (mut node, rev) = locked_shop().await;
    for digit in ["1", "2"] {
        node.post("/api/doc?db=shop&col=orders", json!({ "_id": "x", "text": digit.repeat(200_000) })).await.ok();
    }
    node.configure("DiskReserveBytes", 1_u64 << 40);
    node.restart().await;

    eventually(LIMIT, "the error of a write names the lock", async || {
        let response = node.try_post("/api/doc?db=shop&col=orders", "{}").await?;
        if response.status == 507 && response.body.contains("recoveryWindowLocked") {
            Ok(())
        } else {
            Err(response.summary())
        }
    })
    .await;
    let oldest = async || node.get("/api/history").await.ok()["window"]["oldestRestorableRev"].as_u64().unwrap();
    assert!(oldest().await <= rev);

    node.put("/api/cluster/settings", json!({ "recoveryWindowLocked": 0 })).await.ok();
    eventually(LIMIT, "the window is shortened", async || match oldest().await {
        oldest if oldest > rev => Ok(()),
        oldest => Err(format!("it starts at {oldest}")),
    })
    .await;
}
