use std::env;

use jettra_client::JettraClient;
use orders::shop::Shop;
use orders::{routes, shipping};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    tracing_subscriber::fmt::init();
    let urls = env::var("JETTRA_URL").unwrap_or_else(|_| "http://localhost:8080".into());
    let address = env::var("ORDERS_ADDRESS").unwrap_or_else(|_| "127.0.0.1:3000".into());

    let client = JettraClient::builder().urls(urls.split(',')).build()?;
    let shop = Shop::open(client.database("store")).await?;

    let listener = tokio::net::TcpListener::bind(&address).await?;
    tracing::info!(address, "listening");

    tokio::spawn(shipping::run(shop.clone(), address));
    axum::serve(listener, routes::router(shop)).await?;
    Ok(())
}
