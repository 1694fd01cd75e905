//! The HTTP interface. If a caller hangs up, axum drops its handler, and an open transaction rolls back.

use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::routing::get;
use axum::{BoxError, Json, Router};
use futures_util::{Stream, StreamExt};
use jettra_client::wire::Position;
use serde::Deserialize;

use crate::error::ShopError;
use crate::shop::{NewOrder, Order, Shop, Stock};

pub fn router(shop: Shop) -> Router {
    Router::new()
        .route("/stock/{item}", get(stock).post(restock))
        .route("/orders", get(list_orders).post(place_order))
        .route("/orders/feed", get(feed))
        .with_state(shop)
}

#[derive(Deserialize)]
struct Delivery {
    quantity: u32,
}

#[derive(Deserialize)]
struct Page {
    #[serde(default)]
    after: String,
    limit: Option<u64>,
}

async fn stock(State(shop): State<Shop>, Path(item): Path<String>) -> Result<Json<Stock>, ShopError> {
    shop.stock.get(&item).await?.map(Json).ok_or(ShopError::UnknownItem)
}

async fn restock(
    State(shop): State<Shop>,
    Path(item): Path<String>,
    Json(delivery): Json<Delivery>,
) -> Result<StatusCode, ShopError> {
    shop.restock(&item, delivery.quantity).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn place_order(
    State(shop): State<Shop>,
    Json(new): Json<NewOrder>,
) -> Result<(StatusCode, Json<Order>), ShopError> {
    Ok((StatusCode::CREATED, Json(shop.place_order(new).await?)))
}

async fn list_orders(State(shop): State<Shop>, Query(page): Query<Page>) -> Result<Json<Vec<Order>>, ShopError> {
    Ok(Json(shop.page(&page.after, page.limit.unwrap_or(20)).await?))
}

/// Server-Sent Events whose ids are positions. A browser resumes from the last one, on any instance.
async fn feed(
    State(shop): State<Shop>,
    headers: HeaderMap,
) -> Result<Sse<impl Stream<Item = Result<Event, BoxError>>>, ShopError> {
    let after = match headers.get("Last-Event-ID") {
        Some(id) => {
            let position = id.to_str().ok().and_then(|id| id.parse::<Position>().ok());
            Some(position.ok_or(ShopError::Invalid("Last-Event-ID is not the id of an event"))?)
        }
        None => None,
    };

    let events = shop.feed(after).await?.into_stream().map(|change| {
        let change = change?;
        Ok(Event::default().id(change.position.to_string()).json_data(change.document)?)
    });
    Ok(Sse::new(events).keep_alive(KeepAlive::default()))
}
