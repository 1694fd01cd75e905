//! The client against a server of a later version, which sends values that this version does not know.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::mpsc;

use jettra_client::wire::{ChangeOp, EventKind};
use jettra_client::{Error, EventOptions, JettraClient};

/// A server that responds to each request with the next body, and passes on the head of each request.
fn server(bodies: &'static [&'static str]) -> (JettraClient, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (heads, received) = mpsc::channel();
    std::thread::spawn(move || {
        for (body, stream) in bodies.iter().zip(listener.incoming()) {
            let mut stream = stream.unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty());
            heads.send(lines.collect::<Vec<_>>().join("\n")).unwrap();
            let length = body.len();
            write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}").unwrap();
        }
    });
    (JettraClient::builder().url(url).discover(false).build().unwrap(), received)
}

#[tokio::test]
async fn cluster_events_of_unknown_kinds_are_skipped() {
    let (client, heads) = server(&[
        r#"[{"rev":1,"kind":"split"},{"rev":2,"time":2,"kind":"merged","message":"m"}]"#,
        r#"[{"rev":3,"kind":"split"},{"rev":4,"time":4,"kind":"elected","message":"m"}]"#,
        r#"[{"rev":5,"kind":"elected"}]"#,
    ]);
    let events = client.get_cluster_events(&EventOptions::new().limit(2)).await.unwrap();
    assert_eq!(events.iter().map(|event| (event.rev, event.kind)).collect::<Vec<_>>(), [(4, EventKind::Elected)]);
    assert!(heads.iter().nth(1).unwrap().contains("offset=2"), "a page of unknown events is not the end");
    // A malformed event of a known kind is still an error.
    assert!(matches!(client.get_cluster_events(&EventOptions::new()).await, Err(Error::Decode { .. })));
}

#[tokio::test]
async fn changes_of_unknown_kinds_are_skipped() {
    let (client, _heads) = server(&[concat!(
        "id: 1\nevent: progress\ndata: {\"index\":1}\n\n",
        "id: 2.0\ndata: {\"op\":\"truncate\",\"db\":\"shop\"}\n\n",
        "event: resharded\ndata: {}\n\n",
        "id: 3.0\ndata: {\"op\":\"delete\",\"db\":\"shop\",\"col\":\"users\",\"id\":\"ada\",\"rev\":3}\n\n",
    )]);
    let change = client.database("shop").watch().await.unwrap().next().await.unwrap();
    assert_eq!((change.op, change.rev()), (ChangeOp::Delete, 3));
}

#[tokio::test]
async fn the_client_states_its_version() {
    let (client, heads) = server(&[r#"{"enabled":false}"#]);
    client.get_cluster().await.unwrap();
    let head = heads.recv().unwrap();
    assert!(head.contains(concat!("user-agent: jettra-client/", env!("CARGO_PKG_VERSION"))), "{head}");
}
