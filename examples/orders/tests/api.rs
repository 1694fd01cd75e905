use jettra_client::TestDatabase;
use orders::shop::{Order, Shop};
use orders::{routes, shipping};
use reqwest::StatusCode;
use serde_json::{Value, json};

/// The service on a free port, with an empty database.
struct Service {
    url: String,
    http: reqwest::Client,
    shop: Shop,
    _database: TestDatabase,
}

impl Service {
    async fn start() -> Service {
        let database = TestDatabase::start().await.unwrap();
        let shop = Shop::open(database.clone()).await.unwrap();

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, routes::router(shop.clone())).into_future());

        let http = reqwest::Client::builder().no_proxy().build().unwrap();
        Service { url, http, shop, _database: database }
    }

    async fn post(&self, path: &str, body: Value) -> StatusCode {
        let request = self.http.post(format!("{}{path}", self.url)).header("Content-Type", "application/json");
        request.body(body.to_string()).send().await.unwrap().status()
    }

    async fn get(&self, path: &str) -> Value {
        let response = self.http.get(format!("{}{path}", self.url)).send().await.unwrap();
        serde_json::from_slice(&response.bytes().await.unwrap()).unwrap()
    }

    async fn order(&self, id: &str, quantity: u32) -> StatusCode {
        self.post("/orders", json!({"id": id, "item": "pen", "quantity": quantity})).await
    }
}

#[tokio::test]
async fn a_rejected_order_changes_nothing() {
    let service = Service::start().await;
    assert_eq!(service.order("a", 1).await, StatusCode::NOT_FOUND);
    service.post("/stock/pen", json!({"quantity": 3})).await;

    assert_eq!(service.order("a", 2).await, StatusCode::CREATED);
    assert_eq!(service.order("a", 1).await, StatusCode::CONFLICT);
    assert_eq!(service.order("b", 2).await, StatusCode::UNPROCESSABLE_ENTITY);

    assert_eq!(service.get("/stock/pen").await["left"], 1);
    assert_eq!(service.shop.orders.count("{}").await.unwrap(), 1);
}

#[tokio::test]
async fn pages_continue_after_the_last_id() {
    let service = Service::start().await;
    service.post("/stock/pen", json!({"quantity": 3})).await;
    for id in ["c", "a", "b"] {
        service.order(id, 1).await;
    }

    let ids = |page: Value| serde_json::from_value::<Vec<Order>>(page).unwrap().into_iter().map(|order| order.id);
    assert!(ids(service.get("/orders?limit=2").await).eq(["a", "b"]));
    assert!(ids(service.get("/orders?limit=2&after=b").await).eq(["c"]));
}

#[tokio::test]
async fn the_feed_shows_an_order_and_its_shipment_by_the_leader() {
    let service = Service::start().await;
    let mut feed = service.http.get(format!("{}/orders/feed", service.url)).send().await.unwrap();
    for instance in ["one", "two"] {
        tokio::spawn(shipping::run(service.shop.clone(), instance.into()));
    }
    service.post("/stock/pen", json!({"quantity": 1})).await;
    service.order("a", 1).await;

    let mut events = String::new();
    while events.matches("}\n\n").count() < 2 {
        events.push_str(std::str::from_utf8(&feed.chunk().await.unwrap().unwrap()).unwrap());
    }
    let orders = events.lines().filter_map(|line| line.strip_prefix("data: "));
    let shippers: Vec<_> = orders.map(|order| serde_json::from_str::<Order>(order).unwrap().shipped_by).collect();

    let leader = service.shop.database.lock("shipping").holder().await.unwrap().unwrap();
    assert_eq!(shippers, [None, Some(leader.token)]);
}
