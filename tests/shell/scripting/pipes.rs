use nix::sys::signal::Signal::SIGTERM;

use super::{MODELS, Running, User, node_with_both_models};
use crate::common::{LIMIT, eventually};

async fn await_count(user: &User, model: &str, collection: &str, count: &str) {
    eventually(LIMIT, "the batch is stored", async || {
        let stored = user.value(model, &format!("count {collection}")).await;
        if stored == count { Ok(()) } else { Err(stored) }
    })
    .await;
}

/// Waits until the importing shell has counted the stored batch, which other clients can see before it gets the reply.
///
/// While a request is open, the shell reads at most 4 MiB ahead. Spaces without a line feed start no further batch.
async fn await_reply(shell: &mut Running) {
    tokio::time::timeout(LIMIT, shell.send(" ".repeat(6 << 20))).await.expect("the shell reads on after the reply");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_reads_every_kind_of_pipe() {
    let (_node, user) = node_with_both_models().await;
    for model in MODELS {
        let script = format!(
            r#"set -e -o pipefail
            j() {{ jettra-shell --db {model} --format value "$@"; }}
            printf '{{\n  "n": 1\n}}\n{{\n  "n": 2\n}}' | j -c 'import - c'
            echo '[{{"n":4}}]' | j -c 'import /dev/stdin c'
            echo '{{"n":8}}' | gzip | j -c 'import - c'
            j --arg file <(printf 'n,m\n.5,NA\nNA,1\n') -c 'import $file c format=csv types=n:number null=NA'
            mkfifo {model}.csv
            printf 'n\n16\n' >{model}.csv &
            j -c 'import {model}.csv c'
            j -c 'import - c' </dev/null
            j -c 'SELECT SUM(n), MAX(m), COUNT(*) FROM c'"#
        );
        assert_eq!(user.start("bash", &["-c", &script]).end().await.ok(), "31.5\t1\t7\n");
    }

    let mut shell = user.shell(&["--db", "json"]);
    shell.send("import - c\n").await;
    shell.end().await.fails(1, "standard input carries the commands");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_import_says_how_much_was_stored() {
    let (mut node, user) = node_with_both_models().await;
    let start = async |model: &str, collection: &str| {
        let mut shell = user.shell(&["--db", model, "-c", &format!("import - {collection}; drop col {collection}")]);
        shell.send("{}\n\n{}\n").await;
        await_count(&user, model, collection, "2").await;
        shell
    };

    let mut shell = start("bson", "invalid").await;
    shell.send("{}\n{oops}\n{}\n").await;
    shell.end().await.fails(1, "line 5: ").fails(1, "(3 documents before it were imported)");
    assert_eq!(user.value("bson", "count invalid").await, "3");

    let mut shell = start("json", "cancelled").await;
    await_reply(&mut shell).await;
    shell.end_by(SIGTERM).await.fails(143, "stored 2 documents from the first 3 lines");

    let mut shell = user.shell(&["--timeout", "3", "--db", "json", "-c", "import - lost"]);
    shell.send("{}\n{}\n").await;
    await_count(&user, "json", "lost", "2").await;
    await_reply(&mut shell).await;
    node.kill();
    shell.send("{}\n").await;

    // The client may notice the loss before or after it has sent the batch.
    let ended = shell.end().await;
    let code = if ended.err.contains("possibly some") { 8 } else { 1 };
    ended.fails(code, "stored 2 documents from the first 2 lines");
}

#[tokio::test(flavor = "multi_thread")]
async fn input_that_cannot_be_split_is_streamed() {
    let (_node, user) = node_with_both_models().await;
    let mut shell = user.shell(&["--db", "json", "-c", "import - c format=json"]);
    shell.send("[").await;
    for _ in 0..20 {
        shell.send(format!("{{}},{}", " ".repeat(1 << 20))).await;
    }
    shell.send("{}]").await;

    shell.end().await.ok();
    assert_eq!(user.value("json", "count c").await, "21");
}
