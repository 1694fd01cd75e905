use nix::sys::signal::Signal::{SIGCONT, SIGSTOP, SIGTERM};
use serde_json::Value;

use super::{MODELS, User, node_with_both_models};
use crate::common::Cluster;
use crate::person::Person;

#[tokio::test(flavor = "multi_thread")]
async fn a_program_runs_under_the_lock_and_others_wait_or_give_up() {
    let (node, user) = node_with_both_models().await;
    for model in MODELS {
        let lock = |options: &[&str], script: &str| {
            user.shell(&[&["lock", "--db", model], options, &["job", "--", "sh", "-c", script]].concat())
        };
        let mut holder = lock(&["--holder", "first"], "echo $JETTRA_LOCK_TOKEN; read code; exit $code");
        let token: u64 = holder.line().await.parse().unwrap();

        let listed: Value = serde_json::from_str(&user.run(&["--script", "-c", "show locks"]).await.ok()).unwrap();
        assert_eq!([&listed["database"], &listed["name"], &listed["holder"]], [model, "job", "first"]);
        assert_eq!(listed["token"], token);
        for wait in ["0", "0.2"] {
            assert_eq!(lock(&["--wait", wait], "echo ran").end().await.fails(75, "held by first").out, "");
        }

        let waiter = lock(&[], "echo $JETTRA_LOCK_TOKEN");
        holder.send("42\n").await;
        holder.end().await.fails(42, "");
        assert!(waiter.end().await.ok().trim().parse::<u64>().unwrap() > token);
    }

    let mut holder = user.shell(&["lock", "job", "--", "sh", "-c", "echo started; sleep 600"]);
    holder.line().await;
    holder.end_by(SIGTERM).await.fails(143, "");
    user.run(&["lock", "job", "--", "./missing"]).await.fails(127, "cannot run");
    assert_eq!(user.run(&["--script", "-c", "show locks"]).await.ok(), "");

    user.run(&["--fenced", "-c", "show dbs"]).await.fails(1, "under jettra-shell lock");
    user.run(&["--db", "d", "lock", "job", "--", "true"]).await.fails(2, "lock must be the first argument");

    // A connection may have had this name before the subcommand existed.
    user.write("config.toml", &format!("[connections.lock]\nurl = '{}'\n", node.url()));
    let old_script = "JETTRA_URL=http://127.0.0.1:1 JETTRA_SHELL_CONFIG=config.toml jettra-shell lock -c 'show dbs'";
    assert!(user.start("sh", &["-c", old_script]).end().await.ok().contains("bson"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_holder_that_lost_the_lock_cannot_write_and_is_ended() {
    let (node, _) = node_with_both_models().await;
    let user = User::at(node.url());
    let script = "trap '' TERM
        write() { jettra-shell --script --fenced --db bson -c 'insert c {}'; echo $?; }
        write; read line; write; sleep 600";
    let mut holder = user.shell(&["lock", "--period", "5", "job", "--", "sh", "-c", script]);
    assert_eq!(holder.line().await, "0");

    holder.signal(SIGSTOP);
    user.run(&["lock", "job", "--", "true"]).await.ok();
    holder.send("go\n").await;
    assert_eq!(holder.line().await, "6");
    assert_eq!(user.value("bson", "count c").await, "1");

    // The output ends only when `sleep` has ended too.
    holder.end_by(SIGCONT).await.fails(76, "was lost");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_under_a_lock_can_use_the_terminal() {
    let (node, _) = node_with_both_models().await;
    let program = "for n in 1 2; do read answer </dev/tty; echo got-$answer; done";
    let mut person = Person::with(&["lock", "--url", &node.url(), "job", "--", "sh", "-c", program], &[]);
    for answer in ["one", "two"] {
        person.types(&format!("{answer}\r"));
        person.sees(&format!("got-{answer}"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_is_not_reported_as_a_held_lock() {
    let mut cluster = Cluster::start(3).await;
    let user = User::at(cluster.nodes[0].url());
    user.run(&["lock", "job", "--", "true"]).await.ok();
    for node in &mut cluster.nodes[1..] {
        node.kill();
    }

    // The wait ends during the second attempt.
    let ended = user.run(&["lock", "--timeout", "2", "--wait", "3.5", "job", "--", "echo", "ran"]).await;
    assert!([1, 3].contains(&ended.code) && !ended.err.contains("held by") && ended.out.is_empty(), "{ended:?}");
}
