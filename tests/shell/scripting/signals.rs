use nix::sys::signal::Signal::{SIGINT, SIGTERM};
use serde_json::json;

use super::{Running, User};
use crate::common::{LIMIT, Node, eventually};
use crate::person::Person;

/// Saves documents until the shell has printed a line.
async fn await_output(node: &Node, shell: &mut Running) {
    let write = async {
        loop {
            node.post("/api/doc?db=d&col=c", "{}").await.ok();
            tokio::time::sleep(LIMIT / 600).await;
        }
    };
    tokio::select! {
        line = shell.line() => assert!(!line.is_empty()),
        () = write => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_command_runs_after_a_signal() {
    let node = Node::standalone(json!({})).await;
    let user = User::at(node.url());
    user.value("d", "create col c {capped: true, size: 100000}").await;
    user.write("inner", "watch c\n");

    for (endless, final_code) in [
        ("watch c", 0),
        ("source inner", 0),
        ("tail c", 0),
        ("show changes", 0),
        ("cluster status --watch", 0),
        ("repeat count c", 130),
    ] {
        let followed = format!("{endless}; drop col c");
        let with_exit = format!("{endless}\nexit\n");
        for (arguments, input, signal, code) in [
            (&["-k", "-c", &followed][..], "", SIGINT, 130),
            (&["-c", endless, "-c", "drop col c"], "", SIGINT, 130),
            (&["-c", &followed], "", SIGTERM, 143),
            (&["-c", endless], "", SIGINT, final_code),
            (&["-c", endless], "", SIGTERM, 143),
            (&[], &with_exit, SIGINT, final_code),
        ] {
            let mut shell = user.shell(&[&["--db", "d"], arguments].concat());
            shell.send(input).await;
            await_output(&node, &mut shell).await;

            let ended = shell.end_by(signal).await;
            assert_eq!(ended.code, code, "{arguments:?} {input:?} {signal}: {ended:?}");
        }
    }
    assert_eq!(user.value("d", "db.c.isCapped()").await, "true");

    let mut person = Person::at_prompt(&node.url(), &[]);
    person.types("use d; repeat --every 0.1 --count 9999 count c; drop col c --yes\r");
    person.sees(" document");
    person.interrupts();
    assert!(person.runs("db.c.isCapped()").contains("true"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signal_leaves_no_file_and_no_transaction() {
    let node = Node::standalone(json!({})).await;
    let user = User::at(node.url());
    for (signal, code) in [(SIGINT, 130), (SIGTERM, 143)] {
        let mut shell = user.shell(&["--db", "d"]);
        shell.send("begin\ninsert c {}\ncount c\n").await;
        shell.line().await;
        node.wait_for_metric("jettra_transactions", 1).await;

        shell.end_by(signal).await.fails(code, "rolled back");
        node.wait_for_metric("jettra_transactions", 0).await;
    }

    // This server begins an export, and never ends it.
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let user = User::at(format!("http://{}", listener.local_addr().unwrap()));
    let server = tokio::spawn(serve_endless_export(listener));
    let files = || std::fs::read_dir(&user.directory).unwrap().count();
    for (signal, code) in [(SIGINT, 130), (SIGTERM, 143)] {
        let shell = user.shell(&["--db", "d", "-c", "export c out.ndjson"]);
        eventually(LIMIT, "the export has a file", async || if files() == 1 { Ok(()) } else { Err("none".into()) })
            .await;

        shell.end_by(signal).await.fails(code, "cancelled");
        assert_eq!(files(), 0);
    }
    server.abort();
}

async fn serve_endless_export(listener: tokio::net::TcpListener) {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let mut connections = Vec::new();
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = [0; 4096];
        let length = stream.read(&mut request).await.unwrap();

        let announced = if request[..length].starts_with(b"GET /api/export") { 1000 } else { 11 };
        let response =
            format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {announced}\r\n\r\n{{\"count\":1}}");
        stream.write_all(response.as_bytes()).await.ok();
        connections.push(stream);
    }
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_script_that_was_made_immune_stays_so() {
    let node = Node::standalone(json!({})).await;
    let user = User::at(node.url());
    let mut shell = user.start("sh", &["-c", "trap '' INT; exec jettra-shell --db d --format value"]);
    shell.send("count c\n").await;
    assert_eq!(shell.line().await, "0");

    shell.signal(SIGINT);
    shell.send("insert c {}\ncount c\n").await;
    assert_eq!(shell.end().await.ok(), "1\n");
}
