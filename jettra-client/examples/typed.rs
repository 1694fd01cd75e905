//! Documents as values of one's own types, and a query for some of them.

use jettra_client::JettraClient;
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Debug, Serialize, Deserialize)]
struct Customer {
    _id: String,
    name: String,
    city: String,
}

#[tokio::main]
async fn main() -> jettra_client::Result<()> {
    let urls = std::env::var("JETTRA_URL").unwrap_or_else(|_| "http://localhost:8080".into());
    let client = JettraClient::builder().urls(urls.split(',')).build()?;

    let customer = |id: &str, name: &str, city: &str| Customer { _id: id.into(), name: name.into(), city: city.into() };
    let customers = client.database("shop").collection::<Customer>("customers");
    customers.save_many(&[customer("ada", "Ada", "London"), customer("luis", "Luis", "Panamá")]).await?;

    let mut found = customers.find(json!({ "city": "Panamá" })).sort("name").stream();
    while let Some(customer) = found.next().await? {
        println!("{} lives in {}", customer.name, customer.city);
    }
    Ok(())
}
