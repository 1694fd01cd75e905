//! The client against a server of an earlier release, which lacks newer parameters.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use jettra_client::{JettraClient, QueryOptions};

const REJECTION: &str =
    r#"{"error":{"code":"bad_request","message":"GET /api/query takes no parameter \"batch_rows\"; it takes db"}}"#;

#[tokio::test]
async fn a_stream_falls_back_to_one_response() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().take(2).map(Result::unwrap) {
            let lines = BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty());
            let is_rejected = lines.collect::<String>().contains("batch_rows");
            let status = if is_rejected { "400 Bad Request" } else { "200 OK" };
            let body = if is_rejected { REJECTION } else { r#"[{"_id":"a"}]"# };
            write!(stream, "HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{body}").unwrap();
        }
    });

    let client = JettraClient::builder().url(url).discover(false).build().unwrap();
    let mut rows = client.stream_query("shop", "users", &QueryOptions::new()).await.unwrap();
    assert_eq!(rows.next().await.unwrap().unwrap().id(), Some("a"));
    assert!(rows.is_finished());
}
