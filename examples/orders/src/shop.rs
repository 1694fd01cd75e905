//! The documents, and the operations on them.

use std::num::NonZeroU32;

use jettra_client::values::{Date, new_id};
use jettra_client::wire::Position;
use jettra_client::{Changes, Collection, Database, IndexSpec, WatchOptions};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::error::ShopError;

const MAX_PAGE: u64 = 100;

#[derive(Debug, Serialize, Deserialize)]
pub struct Stock {
    #[serde(rename = "_id")]
    pub item: String,
    pub left: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Order {
    #[serde(rename = "_id")]
    pub id: String,
    pub item: String,
    pub quantity: u32,
    pub placed: Date,
    /// The fencing token of the instance that shipped the order.
    pub shipped_by: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub struct NewOrder {
    /// With its own id, a caller can repeat a request without ordering twice.
    pub id: Option<String>,
    pub item: String,
    pub quantity: NonZeroU32,
}

/// Cheap to clone: all handles share the client's connections.
#[derive(Clone)]
pub struct Shop {
    pub database: Database,
    pub stock: Collection<Stock>,
    pub orders: Collection<Order>,
}

impl Shop {
    pub async fn open(database: Database) -> Result<Shop, ShopError> {
        let stock = database.collection("stock");
        let orders = database.collection("orders");
        orders.ensure_index(&IndexSpec::ascending("shipped_by")).await?;
        Ok(Shop { database, stock, orders })
    }

    pub async fn restock(&self, item: &str, quantity: u32) -> Result<(), ShopError> {
        self.stock.upsert_one(json!({"_id": item}), json!({"$inc": {"left": quantity}})).await?;
        Ok(())
    }

    /// Takes the items from the stock and stores the order, or does neither.
    pub async fn place_order(&self, new: NewOrder) -> Result<Order, ShopError> {
        let id = new.id.unwrap_or_else(new_id);
        let order = Order { id, item: new.item, quantity: new.quantity.get(), placed: Date::now(), shipped_by: None };

        let client = self.database.client();
        client
            .run_transaction(async |tx| {
                self.orders.with_client(&tx).insert_one(&order).await?;

                let stock = self.stock.with_client(&tx);
                let item = stock.get(&order.item).await?.ok_or(ShopError::UnknownItem)?;
                let left = item.left.checked_sub(order.quantity.into()).ok_or(ShopError::SoldOut)?;
                stock.save(&Stock { left, ..item }).await?;
                Ok::<_, ShopError>(())
            })
            .await?;
        Ok(order)
    }

    /// The orders whose ids follow `after`. Unlike an offset, an id stays valid while orders are added.
    pub async fn page(&self, after: &str, limit: u64) -> Result<Vec<Order>, ShopError> {
        let page = self.orders.find(json!({"_id": {"$gt": after}})).sort("_id").limit(limit.clamp(1, MAX_PAGE));
        Ok(page.all().await?)
    }

    /// The changes to orders after a position, or from now on.
    pub async fn feed(&self, after: Option<Position>) -> Result<Changes<Order>, ShopError> {
        let options = match after {
            Some(position) => WatchOptions::new().after(position),
            None => WatchOptions::new(),
        };
        Ok(self.orders.changes(&options).await?)
    }
}
