//! The examples of the guides that are not part of `examples/orders`, as one program. It imports `stock.csv`, with the
//! columns `sku` and `left`, from the current directory.

use futures_util::TryStreamExt;
use jettra_client::{
    BatchOperation, ColumnType, CsvOptions, ImportOptions, IndexSpec, JettraClient, NewUser, UserRole, WatchOptions,
    WriteOptions,
};
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Serialize, Deserialize)]
struct Item {
    _id: String,
    left: u32,
}

#[tokio::main]
async fn main() -> jettra_client::Result<()> {
    let url = std::env::var("JETTRA_URL").unwrap_or_else(|_| "http://localhost:8080".into());
    let client = JettraClient::builder().url(url).build()?;
    let stock = client.database("shop").collection::<Item>("stock");

    stock.save(&Item { _id: "pen".into(), left: 3 }).await?;
    for item in stock.find(json!({"left": {"$lt": 5}})).sort("left").all().await? {
        println!("{}: {} left", item._id, item.left);
    }

    if let Some((mut pen, rev)) = stock.get_with_rev("pen").await? {
        pen.left += 10;
        stock.replace("pen", &pen, &WriteOptions::new().if_match(rev)).await?;
    }

    let mut items = stock.find(json!({})).snapshot().into_stream();
    while let Some(item) = items.try_next().await? {
        println!("{}", item._id);
    }

    let mut changes = stock.changes(&WatchOptions::new()).await?.into_stream();
    stock.patch("pen", json!({"left": 12})).await?;
    if let Some(change) = changes.try_next().await? {
        println!("{:?} {:?} at {}", change.op, change.id, change.position);
    }

    let orders = client.database("shop").collection::<serde_json::Value>("orders");
    client
        .write_batch([
            BatchOperation::save(&orders, &json!({"_id": "4711", "item": "pen"})).if_absent(),
            BatchOperation::patch(&stock, "pen", json!({"left": 11})),
        ])
        .await?;

    let sold = client
        .run_transaction(async |tx| {
            let shop = tx.database("shop");
            let stock = shop.collection::<Item>("stock");
            let Some(pen) = stock.get("pen").await?.filter(|pen| pen.left > 0) else { return Ok(false) };
            stock.save(&Item { left: pen.left - 1, ..pen }).await?;
            shop.collection("orders").save(&json!({"item": "pen"})).await?;
            Ok::<_, jettra_client::Error>(true)
        })
        .await?;
    println!("sold: {sold}");

    let lock = client.database("shop").lock("inventory");
    let guard = lock.acquire().await?;
    let write = BatchOperation::patch(&stock, "pen", json!({"counted": true}));
    client.write_batch([guard.check(), write]).await?;
    guard.release().await?;

    let guard = lock.acquire().await?;
    guard
        .run_transaction(async |tx| {
            let shop = tx.database("shop");
            let items = shop.collection::<Item>("stock").count(json!({})).await?;
            shop.collection("inventories").save(&json!({"items": items})).await
        })
        .await?;
    guard.release().await?;

    stock.ensure_index(&IndexSpec::ascending("left")).await?;

    let layout = CsvOptions::new().key_column("sku").column("left", ColumnType::Number);
    let report = stock.import("stock.csv", &ImportOptions::csv(layout).skip_errors()).await?;
    println!("{} imported, {} skipped", report.count, report.skipped);

    client.add_user(&NewUser::new("eva", "correct horse").role(UserRole::WriteReader).databases(["shop"])).await?;
    Ok(())
}
