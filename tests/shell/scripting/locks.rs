use jettra_client::{JettraClient, NewUser, UserRole};
use nix::sys::signal::Signal::{SIGCONT, SIGSTOP, SIGTERM};
use serde_json::{Value, json};

use super::{MODELS, User, node_with_both_models};
use crate::common::{Cluster, LIMIT, Node, eventually};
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

        let listed: Value = serde_json::from_str(&user.run(&["-c", "show locks"]).await.ok()).unwrap();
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

    // The child prints the line, because a signal does not reach a process that `sh` is still creating.
    let mut holder = user.shell(&["lock", "job", "--", "sh", "-c", "(echo started; exec sleep 600) & wait"]);
    holder.line().await;
    holder.end_by(SIGTERM).await.fails(143, "");
    user.run(&["lock", "job", "--", "./missing"]).await.fails(127, "cannot run");
    assert_eq!(user.run(&["-c", "show locks"]).await.ok(), "");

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
        write() { jettra-shell --fenced --db bson -c 'insert c {}'; echo $?; }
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

#[tokio::test(flavor = "multi_thread")]
async fn waiters_run_in_order_and_leave_the_queue_when_they_give_up() {
    let (_node, user) = node_with_both_models().await;
    for model in MODELS {
        let lock = |options: &[&str], script: &str| {
            let common = ["lock", "--period", "3600", "--db", model];
            user.shell(&[&common, options, &["job", "--", "sh", "-c", script]].concat())
        };
        let tickets = async || user.value(model, "count jettra_lock_queue").await;

        // Even without a wait, it gets a free lock.
        let mut holder = lock(&["--wait", "0"], "echo started; read line");
        assert_eq!(holder.line().await, "started");

        let mut waiters = Vec::new();
        for number in 1..=4 {
            let options: &[&str] = if number == 3 { &["--no-fair", "--fair"] } else { &[] };
            waiters.push(lock(options, &format!("printf {number} >>{model}")));
            let has_joined = async || if tickets().await == number.to_string() { Ok(()) } else { Err(String::new()) };
            eventually(LIMIT, "the waiter has a ticket", has_joined).await;
        }
        waiters.remove(1).end_by(SIGTERM).await.fails(143, "");
        lock(&["--wait", "0.5"], "true").end().await.fails(75, "held by");
        assert_eq!(tickets().await, "3");

        holder.send("\n").await;
        for process in waiters.into_iter().chain([holder]) {
            process.end().await.ok();
        }
        assert_eq!(std::fs::read_to_string(user.directory.path().join(model)).unwrap(), "134");
        assert_eq!(tickets().await, "0");

        // A waiter that is alive for a minute would hold up a fair lock.
        let ticket = "{_id: 'ticket:job:a', lock: 'job', periodMs: 60000, count: 0}";
        user.value(model, &format!("insert jettra_lock_queue {ticket}")).await;
        lock(&["--no-fair"], "true").end().await.ok();
        assert_eq!(tickets().await, "1");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_creates_only_its_default_database_or_one_with_a_chosen_model() {
    let (_node, user) = node_with_both_models().await;
    let lock = async |options: &[&str]| user.run(&[&["lock"], options, &["job", "--", "echo", "ran"]].concat()).await;

    assert_eq!(lock(&["--db", "new"]).await.fails(1, "--model").out, "");
    for options in [&["--db", "new", "--model", "bson"][..], &["--db", "new"], &["--db", "json"], &[]] {
        let ended = lock(options).await;
        assert_eq!((ended.code, &*ended.out, &*ended.err), (0, "ran\n", ""));
    }
    assert_eq!(lock(&["--db", "new", "--model", "json"]).await.fails(1, "has the value model bson").out, "");
    lock(&["--model", "xml"]).await.fails(2, "expected json or bson");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_access_to_the_default_database_is_told_the_option() {
    const PASSWORD: &str = "correct horse";
    let node = Node::standalone(json!({"AdminPassword": PASSWORD})).await;
    let admin = JettraClient::builder().url(node.url()).credentials("admin", PASSWORD).deadline(LIMIT).build().unwrap();
    admin.database("shop").create().await.unwrap();
    admin.add_user(&NewUser::new("eva", PASSWORD).role(UserRole::WriteReader).databases(["shop"])).await.unwrap();

    let user = User::at(node.url());
    let lock = async |options: &[&str]| {
        user.run(&[&["lock", "-u", "eva", "-p", PASSWORD], options, &["job", "--", "echo", "ran"]].concat()).await
    };
    assert_eq!(lock(&[]).await.fails(4, "pass --db").out, "");
    assert_eq!(lock(&["--db", "shop"]).await.ok(), "ran\n");
}
