//! Every form of a valid message is served. An invalid one gets an error or a closed connection, and has no effect.

use bson::{Document, doc};

use super::wire::{self, Message, OP_MSG, OP_QUERY, OP_REPLY, frame, header, integer};
use super::{connect, contents};
use crate::common::{LIMIT, Node};

fn encode(document: &Document) -> Vec<u8> {
    document.to_vec().unwrap()
}

/// An `insert` that lacks its documents.
fn insert() -> Message {
    Message::new("shop", doc! { "insert": "items" })
}

fn valid_insert() -> Message {
    insert().sequence("documents", &encode(&doc! { "_id": 1 }))
}

/// A BSON document of encoded elements.
fn raw_document(elements: &[u8]) -> Vec<u8> {
    [&i32::try_from(elements.len() + 5).unwrap().to_le_bytes()[..], elements, &[0]].concat()
}

/// `{a: {a: … {}}}`, encoded without recursion.
fn nested(depth: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    for level in (1..=depth).rev() {
        bytes.extend(i32::try_from(5 + 8 * level).unwrap().to_le_bytes());
        bytes.extend(b"\x03a\0");
    }
    bytes.extend(raw_document(&[]));
    bytes.resize(bytes.len() + depth, 0);
    bytes
}

/// A `find` whose filter is the encoded document `filter`.
fn find_with(filter: &[u8]) -> Message {
    let command = encode(&doc! { "find": "items", "$db": "shop" });
    Message::with_body(&raw_document(&[&command[4..command.len() - 1], b"\x03filter\0", filter].concat()))
}

/// Sends `bytes` on a new connection, which stays open for writing, so the node must not wait for more.
async fn assert_rejected(node: &Node, case: &str, bytes: &[u8]) {
    let mut connection = connect(node).await;
    let exchange = async {
        connection.send_bytes(bytes).await?;
        connection.receive().await
    };
    // Shorter than the node's own timeouts, which would also close the connection.
    let outcome = tokio::time::timeout(LIMIT * 2 / 3, exchange).await;
    if let Ok(reply) = outcome.unwrap_or_else(|_| panic!("{case}: the node neither replies nor disconnects")) {
        assert!(reply.code().is_some(), "{case}: {reply}");
    }
}

/// Checks that no rejected message has written anything, and that the node still accepts a write.
async fn assert_unharmed(node: &Node) {
    let mut connection = connect(node).await;
    assert_eq!(contents(&mut connection, "shop", "items").await, []);
    connection.exchange(&valid_insert()).await.unwrap().ok();
    assert!(!node.log().contains("panicked"), "{}", node.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_legacy_handshake_sequences_checksums_and_unacknowledged_writes_are_served() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.send_bytes(&wire::query("admin", &doc! { "ismaster": 1, "helloOk": true })).await.unwrap();
    let hello = connection.receive().await.unwrap();
    assert_eq!((hello.opcode, hello.response_to), (OP_REPLY, 1));
    let hello = hello.ok();
    assert_eq!(hello.get_str("msg").unwrap(), "isdbgrid");
    assert!(hello.get("maxWireVersion").and_then(integer) >= Some(9), "{hello}");

    let documents = [doc! { "_id": 1 }, doc! { "_id": 2 }, doc! { "_id": 3 }];
    let two = [encode(&documents[0]), encode(&documents[1])].concat();
    let reply = connection.exchange(&insert().sequence("documents", &two).checksummed()).await.unwrap().ok();
    assert_eq!(reply.get("n").and_then(integer), Some(2));

    // The second write fails. A reply to either would be mistaken for the reply to the `find`.
    let unacknowledged = doc! { "insert": "items", "documents": [&documents[2]], "writeConcern": { "w": 0 } };
    for _ in 0..2 {
        connection.send(&Message::new("shop", unacknowledged.clone()).more_to_come()).await.unwrap();
    }
    assert_eq!(contents(&mut connection, "shop", "items").await, documents);
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_messages_are_rejected() {
    let node = Node::with_mongo_port().await;
    let mut wrong_checksum = valid_insert().checksummed().encode(1);
    *wrong_checksum.last_mut().unwrap() ^= 1;
    for (case, bytes) in [
        ("a negative length", header(-1, 1, OP_MSG)),
        ("a length below the header's", header(15, 1, OP_MSG)),
        ("no flags", frame(OP_MSG, &[])),
        ("no sections", frame(OP_MSG, &[0; 4])),
        ("a checksum flag without a checksum", frame(OP_MSG, &[1, 0, 0, 0])),
        ("a wrong checksum", wrong_checksum),
        ("an unknown opcode", frame(9_999, &[0; 16])),
        ("an unterminated namespace", frame(OP_QUERY, b"\0\0\0\0admin.$cmd")),
        ("a write in OP_QUERY", wire::query("shop", &doc! { "insert": "items", "documents": [{ "_id": 1 }] })),
        ("an HTTP request", b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n".to_vec()),
    ] {
        assert_rejected(&node, case, &bytes).await;
    }

    let ping = encode(&doc! { "ping": 1, "$db": "admin" });
    let with_element = |element: &[u8]| insert().sequence("documents", &raw_document(element));
    for (case, message) in [
        ("an unknown required flag", valid_insert().flag(1 << 7)),
        ("an unknown kind of section", valid_insert().section(7, &ping)),
        ("two bodies", valid_insert().section(0, &ping)),
        ("an empty command", Message::with_body(&raw_document(&[]))),
        ("no $db", Message::with_body(&encode(&doc! { "insert": "items", "documents": [{ "_id": 1 }] }))),
        ("a body longer than the message", Message::with_body(&ping[..ping.len() - 3])),
        ("a sequence longer than the message", insert().section(1, b"\xff\xff\0\0documents\0")),
        ("a sequence of negative length", insert().section(1, b"\xff\xff\xff\xffdocuments\0")),
        ("a document of length 0", insert().sequence("documents", &[0; 5])),
        ("an unknown BSON type", with_element(b"\x42a\0")),
        ("a string longer than its document", with_element(b"\x02a\0\xff\xff\xff\x7fx\0")),
        ("a string that is not UTF-8", with_element(b"\x02a\0\x02\0\0\0\xff\0")),
        ("a truncated number", with_element(b"\x12a\0\x01")),
    ] {
        assert_rejected(&node, case, &message.encode(1)).await;
    }

    let (mut connection, complete) = (connect(&node).await, valid_insert().encode(1));
    connection.send_bytes(&complete[..complete.len() - 1]).await.unwrap();
    connection.finish().await.unwrap();
    assert!(!connection.receive().await.is_ok_and(|reply| reply.is_ok()), "a truncated message was served");
    assert_unharmed(&node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_and_deeply_nested_messages_are_rejected() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let hello = connection.run("admin", doc! { "hello": 1 }).await.ok();
    let limit = |name: &str| hello.get_i32(name).unwrap();
    for length in [limit("maxMessageSizeBytes") + 1, i32::MAX] {
        assert_rejected(&node, "an oversized message", &header(length, 1, OP_MSG)).await;
    }
    let large = doc! { "text": "x".repeat(usize::try_from(limit("maxBsonObjectSize")).unwrap()) };
    assert_rejected(&node, "an oversized document", &insert().sequence("documents", &encode(&large)).encode(1)).await;

    // At a legal depth the same messages succeed, so depth is the only reason for the rejections.
    let shallow = Message::new("shop", doc! { "insert": "shallow" }).sequence("documents", &nested(20));
    connection.exchange(&shallow).await.unwrap().ok();
    connection.exchange(&find_with(&nested(20))).await.unwrap().ok();
    for depth in [250, 100_000] {
        assert_rejected(&node, "a deep document", &insert().sequence("documents", &nested(depth)).encode(1)).await;
        assert_rejected(&node, "a deep filter", &find_with(&nested(depth)).encode(1)).await;
    }
    assert_unharmed(&node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejection_reaches_a_client_that_is_still_sending() {
    let node = Node::with_mongo_port().await;
    let message = insert().sequence("documents", &encode(&doc! { "text": "x".repeat(24 << 20) }));

    let mut connection = connect(&node).await;
    connection.exchange(&message).await.unwrap().error(wire::code::TOO_LARGE);
    assert_unharmed(&node).await;
}
