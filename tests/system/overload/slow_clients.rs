//! A stalled reader or uploader holds no memory that others need, and loses nothing.

use std::io::{Read as _, Write as _};

use bson::doc;

use super::requests::{LARGE_BYTES, large_document, stalled_download, stalled_upload};
use super::small_cluster::SmallCluster;
use crate::mongodb::helpers::connect;
use crate::mongodb::wire::Message;

#[tokio::test(flavor = "multi_thread")]
async fn stalled_uploads_wait_on_disk() {
    let small = SmallCluster::start(1, 512).await;
    let node = small.node(0);
    let document = large_document();
    let stall = |id| tokio::task::block_in_place(|| stalled_upload(node.port, id, &document).unwrap());
    let stalled: Vec<_> = (0..6).map(stall).collect();

    let insert = Message::new("shop", doc! { "insert": "large", "documents": [{ "pad": "x".repeat(LARGE_BYTES) }] });
    let bytes = insert.encode(1);
    let mut drivers = Vec::new();
    for _ in 0..4 {
        drivers.push(connect(node).await);
        drivers.last_mut().unwrap().send_bytes(&bytes[..bytes.len() - 1]).await.unwrap();
    }
    node.put("/api/doc?db=shop&col=large&id=a", &document).await.ok();

    for mut connection in stalled.into_iter().take(2) {
        connection.write_all(b"}").unwrap();
        let mut status = [0; 12];
        tokio::task::block_in_place(|| connection.read_exact(&mut status).unwrap());
        assert_eq!(&status, b"HTTP/1.1 200");
    }
    assert!(node.get("/api/doc?db=shop&col=stalled&id=0").await.body.contains(&document[1..document.len() - 1]));
    small.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_responses_wait_on_disk() {
    let small = SmallCluster::start(1, 512).await;
    let node = small.node(0);
    node.put("/api/doc?db=shop&col=large&id=a", large_document()).await.ok();

    let stalled: Vec<_> = (0..24).map(|_| stalled_download(node, "a").unwrap()).collect();
    let mut drivers = Vec::new();
    for _ in 0..12 {
        drivers.push(connect(node).await);
        drivers.last_mut().unwrap().send(&Message::new("shop", doc! { "find": "large" })).await.unwrap();
    }
    let expected = node.get("/api/doc?db=shop&col=large&id=a").await.body;
    assert!(expected.len() > LARGE_BYTES);

    for mut connection in stalled {
        let mut response = Vec::new();
        tokio::task::block_in_place(|| connection.read_to_end(&mut response).unwrap());
        assert!(response.ends_with(expected.as_bytes()));
    }
    for mut connection in drivers {
        assert_eq!(connection.receive().await.unwrap().batch().1[0].get_str("pad").unwrap().len(), LARGE_BYTES);
    }
    assert!(node.metric::<u64>(r#"jettra_bodies_parked_total{kind="response"}"#).await.unwrap() > 0);
    small.finish().await;
}
