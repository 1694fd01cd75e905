//! The choice of TLS, and test databases.

use jettra_client::{JettraClient, TestDatabase, Tls};
use serde_json::json;

use crate::common::{LIMIT, Node, program, run_to_end};
use crate::support::{client_of, install_ring, node};

#[tokio::test(flavor = "multi_thread")]
async fn https_works_with_ring() {
    install_ring();
    let dir = tempfile::tempdir().unwrap();
    assert!(run_to_end(dir.path(), &["certs", "localhost"]).await.status.success());
    let file = |name: &str| dir.path().join("certs").join(name);

    let settings = json!({"TlsCert": file("localhost/cert.pem")});
    let mut node = Node::new(dir.path(), "node", settings);
    node.launch();

    let tls = Tls::default().authority(&std::fs::read(file("ca.pem")).unwrap()).unwrap();
    let builder = JettraClient::builder().url(format!("https://localhost:{}", node.port)).deadline(LIMIT);
    let items = builder.tls(tls).build().unwrap().database("shop").collection("items");
    items.save(&json!({})).await.unwrap();
    assert_eq!(items.count("{}").await.unwrap(), 1);
}

#[tokio::test]
async fn test_databases_on_a_shared_node_are_separate_and_removed() {
    let node = node().await;
    let start = || TestDatabase::with_cluster(JettraClient::builder().url(node.url()));
    let first = start().await.unwrap();
    let second = start().await.unwrap();

    first.collection("items").save(&json!({})).await.unwrap();
    let items = second.bson_collection::<serde_json::Value>("items").await.unwrap();
    assert_eq!(items.count(Default::default()).await.unwrap(), 0);

    let names = [first.name().to_owned(), second.name().to_owned()];
    drop((first, second));
    for name in names {
        assert_eq!(client_of(&node).database(name).model().await.unwrap(), None);
    }
}

#[tokio::test]
async fn a_test_database_stops_its_own_server() {
    let database = TestDatabase::with_binary(program()).await.unwrap();
    database.collection("items").save(&json!({})).await.unwrap();
    let address = database.client().urls()[0].replace("http://", "");

    drop(database);
    assert!(tokio::net::TcpStream::connect(address).await.is_err());

    for program in ["/no/such/program", "false"] {
        let error = TestDatabase::with_binary(program).await.unwrap_err().to_string();
        assert!(error.contains(program) && error.contains("JETTRA_TEST_SERVER"), "{error}");
    }
}
