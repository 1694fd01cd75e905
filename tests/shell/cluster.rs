//! Runs the shell against real nodes: interactively, with `-c`, and with piped input.

use std::process::Stdio;

use crate::common::{Cluster, Node, SECOND, eventually, process};
use crate::person::Person;
use expectrl::{ControlCode, Eof, Expect};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt, BufReader};

use crate::program::{has_remark, timed};

/// The exit code and output of a shell process.
struct Run {
    code: i32,
    out: String,
    err: String,
}

impl Run {
    /// Asserts that the shell succeeded without a note, and returns its stdout.
    #[track_caller]
    fn ok(self) -> String {
        self.succeeded().out
    }

    /// Like [`Run::ok`], but returns the confirmations.
    #[track_caller]
    fn confirmed(self) -> String {
        self.succeeded().err
    }

    #[track_caller]
    fn succeeded(self) -> Run {
        assert!(self.code == 0 && !has_remark(&self.err), "{}: {}{}", self.code, self.out, self.err);
        self
    }
}

/// Runs the shell to completion, with `input` on stdin.
async fn shell(arguments: &[&str], input: &str) -> Run {
    let mut command = process::async_command(crate::common::shell_program());
    // The last `--format` wins, so `arguments` can override this one.
    command.args(["--format", "table"]).args(arguments);
    let mut process =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the shell");
    process.stdin.take().unwrap().write_all(input.as_bytes()).await.unwrap();
    let output = tokio::time::timeout(60 * SECOND, process.wait_with_output()).await.expect("the shell ends").unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("UTF-8");
    Run { code: output.status.code().unwrap(), out: text(output.stdout), err: text(output.stderr) }
}

/// Runs `jettra-shell <node URL> -c <commands>`.
async fn commands(node: &Node, commands: &str) -> Run {
    shell(&[&node.url(), "-c", commands], "").await
}

/// Runs `commands` with `--format json` and returns the result of the last one.
async fn as_json(node: &Node, commands: &str) -> Value {
    let out = shell(&[&node.url(), "--format", "json", "-c", commands], "").await.ok();
    serde_json::from_str(out.lines().last().unwrap()).unwrap_or_else(|error| panic!("{error}: {out}"))
}

/// Returns the cells of the table row whose first cell is `first`.
fn row(table: &str, first: &str) -> Vec<String> {
    let cells = |line: &str| -> Vec<String> {
        line.trim_matches(['│', ' ']).split(['│', '┆']).map(|cell| cell.trim().to_owned()).collect()
    };
    let mut rows = table.lines().map(cells).filter(|row| row[0] == first);
    rows.next().unwrap_or_else(|| panic!("no row for {first}:\n{table}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_session_at_a_terminal() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.nodes[cluster.leader().await].id.clone();
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    let talk = move || {
        let mut person = Person::sits_down(&[]);
        let session = &mut person.session;
        session.expect("jettra> ").unwrap();
        // Any node will do.
        session.send(format!("connect {}\r", urls[1])).unwrap();
        session.expect(format!("Connected to {}\r\n", urls[1])).unwrap();
        session.send("federated nodes\r").unwrap();
        session.expect("Node ID").unwrap();
        for (id, url) in ["node1", "node2", "node3"].iter().zip(&urls) {
            session.expect(*id).unwrap();
            session.expect(url.as_str()).unwrap();
            session.expect("ACTIVE").unwrap();
            session.expect(if *id == leader { "LEADER *" } else { "FOLLOWER" }).unwrap();
        }
        session.expect("jettra> ").unwrap();
        session.send("federated leader\r").unwrap();
        session.expect(leader.as_str()).unwrap();
        session.expect("jettra> ").unwrap();
        session.send(ControlCode::EndOfTransmission).unwrap();
        session.expect(Eof).unwrap();
    };
    tokio::task::spawn_blocking(talk).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_session_through_a_pipe() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    for node in &cluster.nodes {
        let input = format!("connect {}\nfederated nodes\n", node.url());
        let out = shell(&[], &input).await.ok();
        for (place, member) in cluster.nodes.iter().enumerate() {
            let role = if place == leader { "LEADER *" } else { "FOLLOWER" };
            assert_eq!(row(&out, &member.id), [member.id.as_str(), &member.url(), "ACTIVE", role]);
        }
    }

    // The asterisk moves to the new leader, and the killed node is listed as INACTIVE.
    cluster.nodes[leader].kill();
    let new = cluster.leader_other_than(leader).await;
    let (dead, alive) = (cluster.nodes[leader].id.clone(), &cluster.nodes[new]);
    eventually(20 * SECOND, "the table shows it", async || {
        let out = commands(alive, "federated nodes").await.ok();
        let shown = (row(&out, &dead)[2..].to_vec(), row(&out, &alive.id)[3].clone());
        if shown.0[0] == "INACTIVE" && shown.1 == "LEADER *" { Ok(()) } else { Err(out) }
    })
    .await;
    let gone = commands(&cluster.nodes[leader], "federated nodes").await;
    assert_eq!((gone.code, gone.out.as_str()), (3, ""));
    assert!(gone.err.contains("no node can be reached"), "{}", gone.err);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_life_of_a_document() {
    let cluster = Cluster::start(3).await;
    let [one, two, three] = &cluster.nodes[..] else { unreachable!() };
    let Run { out, err, .. } = commands(
        one,
        r#"create db shop; use shop; create col users; insert users {"_id":"ada","born":1815,"n":1.50};
           update users ada {"born":1816}; patch users ada {"tags":["a","b"]}; count users"#,
    )
    .await
    .succeeded();
    assert!(err.contains("Saved ada at revision ") && out == "1 document\n", "{out}{err}");

    // Read through another node: `get` pretty-prints the document, and `find` prints it as stored.
    let out = commands(two, "use shop; get users ada; find users").await.ok();
    assert!(out.contains("{\n  \"_id\": \"ada\",\n  \"born\": 1816,\n  \"tags\": [\n"), "{out}");
    assert!(out.ends_with("{\"_id\":\"ada\",\"born\":1816,\"tags\":[\"a\",\"b\"]}\n(1 document)\n"), "{out}");

    let versions = as_json(three, "use shop; history users ada").await;
    let versions: Vec<&str> = versions.as_array().unwrap().iter().map(|version| version.as_str().unwrap()).collect();
    assert_eq!(versions.len(), 2, "{versions:?}");
    let table = commands(three, "use shop; history users ada").await.ok();
    for version in &versions {
        let (_, rev) = version.split_once('_').unwrap();
        assert_eq!(row(&table, version)[1], rev, "{table}");
    }
    let oldest = versions[1];
    let first = as_json(two, &format!("use shop; show version users ada {oldest}")).await;
    assert_eq!(first.to_string(), r#"{"_id":"ada","born":1815,"n":1.50}"#.replace("1.50", "1.5"));
    let text =
        shell(&[&two.url(), "--format", "json", "-c", &format!("use shop; show version users ada {oldest}")], "").await;
    assert!(text.ok().ends_with("{\"_id\":\"ada\",\"born\":1815,\"n\":1.50}\n"), "numbers stay as they were written");

    let run = commands(one, &format!("use shop; delete users ada; count users; revert users ada {oldest}")).await;
    assert_eq!((run.code, &*run.out, &*run.err), (0, "0 documents\n", "Deleted ada\nRestored ada\n"));
    assert_eq!(as_json(three, "use shop; get users ada").await["born"], 1815);
    assert_eq!(as_json(three, "use shop; count users").await, json!({ "count": 1 }));
    assert_eq!(as_json(two, "show dbs").await.as_array().unwrap().iter().filter(|db| db["name"] == "shop").count(), 1);
    let out = commands(two, "use shop; rename col users people; show collections; drop col people; drop db shop").await;
    assert!(out.ok().contains("people"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_exit_code_tells_whether_all_succeeded() {
    let node = Node::standalone(json!({})).await;
    let register_absent = format!("cluster register 127.0.0.1:{}", crate::common::free_ports(1));
    for (given, code, wanted) in [
        ("use shop; get users nobody", 5, "\"nobody\""),
        ("use shop; patch users nobody {}", 5, "(not_found)"),
        ("use shop; insert users [1]", 1, "(bad_request)"),
        ("use shop; insert .users {}", 1, "(invalid_name)"),
        ("use shop; revert users nobody 1_1", 5, "(not_found)"),
        ("use shop; show version users nobody 1_1", 5, "\"1_1\""),
        ("fedrated nodes", 1, "\"federated nodes\""),
        ("count users", 1, "use <db>"),
        (&register_absent, 6, "(conflict)"),
    ] {
        let run = commands(&node, &format!("{given}; show dbs")).await;
        assert_eq!(run.code, code, "{given}: {}", run.err);
        assert!(run.err.starts_with("error: ") && run.err.contains(wanted), "{given}: {}", run.err);
        assert!(!run.out.contains("_system"), "what comes after a failure is not run: {}", run.out);
    }
    let run = shell(&[&node.url(), "--keep-going", "-c", "use shop; get users nobody; count users"], "").await;
    assert_eq!((run.code, run.out.as_str()), (5, "0 documents\n"));
    let run = shell(&[&node.url(), "--format", "json"], "use shop\npatch users nobody {}\n").await;
    let error: Value = serde_json::from_str(&run.err).unwrap();
    assert_eq!((run.code, &error["error"]["code"]), (5, &json!("not_found")));
}

#[tokio::test(flavor = "multi_thread")]
async fn input_from_a_pipe_may_go_over_lines_and_hold_many_documents() {
    let cluster = Cluster::start(3).await;
    let mut input = "# fill\nuse shop\n".to_owned();
    for number in 0..40 {
        input += &format!("insert users {{\n  \"_id\": \"{number:02}\",\n  \"text\": \"a; b # {number}\"\n}}\n");
    }
    input += "count users\nfind users limit 2 offset 38";
    let Run { out, err, .. } = shell(&[&cluster.nodes[2].url()], &input).await.succeeded();
    assert_eq!(err.matches("Saved ").count(), 40, "{err}");
    let last = "{\"_id\":\"38\",\"text\":\"a; b # 38\"}\n{\"_id\":\"39\",\"text\":\"a; b # 39\"}\n(2 documents)\n";
    assert!(out.contains("40 documents\n") && out.ends_with(last), "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_is_shown_and_changed() {
    let mut cluster = Cluster::unregistered(|number| {
        let id = format!("node{number}");
        let config = crate::common::member_config(&id, number == 1);
        (number <= 3).then_some(config)
    })
    .await;
    for node in &mut cluster.nodes {
        node.start().await;
    }
    let waiting = commands(&cluster.nodes[1], &format!("connect {}; show dbs", cluster.nodes[1].url())).await;
    assert_eq!(waiting.code, 7, "{}", waiting.err);
    assert!(waiting.err.contains("registered"), "it says what to do: {}", waiting.err);

    let (second, third) = (cluster.nodes[1].url(), cluster.nodes[2].url());
    let bare = third.trim_start_matches("http://");
    let out = commands(&cluster.nodes[0], &format!("cluster register {second}; cluster add {bare}")).await.confirmed();
    assert!(out.contains("Registered node2") && out.contains("Registered node3"), "{out}");
    cluster.settled().await;

    let out = commands(&cluster.nodes[2], "cluster status").await.ok();
    assert!(out.contains("Asked node3 (FOLLOWER), leader node1, term "), "{out}");
    assert!(out.contains("may lose 1 more"), "{out}");
    assert_eq!(row(&out, "node1")[2..5], ["ACTIVE", "LEADER *", "yes"], "{out}");
    assert_eq!(row(&out, "node3")[2..5], ["ACTIVE", "FOLLOWER", "yes"], "{out}");
    let view = as_json(&cluster.nodes[0], "cluster status").await;
    assert_eq!((&view["leaderId"], view["nodes"].as_array().unwrap().len()), (&json!("node1"), 3));

    let out =
        commands(&cluster.nodes[0], "cluster stop node3 --dry-run; cluster deregister node3 --dry-run").await.ok();
    assert_eq!(out.matches("Allowed (dry run): nothing was changed").count(), 2, "{out}");
    assert!(out.contains("3 voters, 3 active, majority 2, failure tolerance 1"), "{out}");
    cluster.settled().await;

    assert_eq!(commands(&cluster.nodes[2], "cluster transfer node2").await.confirmed(), "node2 is now the leader\n");
    assert_eq!(as_json(&cluster.nodes[0], "federated leader").await["id"], "node2");
    let out = commands(&cluster.nodes[0], "cluster stop node3").await.confirmed();
    assert_eq!(out, "node3 is shutting down\n");
    assert_eq!(cluster.nodes[2].wait_for_exit(20 * SECOND).await.code(), Some(0));
    assert_eq!(commands(&cluster.nodes[0], "cluster stop node3").await.confirmed(), "node3 is already stopped\n");
    let refused = commands(&cluster.nodes[0], "cluster stop node1").await;
    assert!(refused.code == 7 && refused.err.contains("(quorum_at_risk)"), "{}", refused.err);
    assert_eq!(commands(&cluster.nodes[0], "cluster deregister node3").await.confirmed(), "Deregistered node3\n");
    cluster.nodes[0].catch_up().await;
    assert_eq!(as_json(&cluster.nodes[0], "federated nodes").await.as_array().unwrap().len(), 2);

    // Register a read replica, promote it to a voter and demote it again.
    let fourth = cluster.add("node4", crate::common::member_config("node4", false));
    fourth.start().await;
    let url = fourth.url();
    let plan = commands(&cluster.nodes[0], &format!("cluster register {url} --replica --dry-run")).await.ok();
    assert!(plan.contains("Allowed (dry run): nothing was changed"), "{plan}");
    let out = commands(&cluster.nodes[0], &format!("federated register {url} --replica")).await.confirmed();
    assert_eq!(out, "Registered node4\n");
    cluster.nodes[0].catch_up().await;
    cluster.nodes[3].catch_up().await;
    let out = commands(&cluster.nodes[0], "cluster status").await.ok();
    assert_eq!(row(&out, "node4")[2..5], ["ACTIVE", "REPLICA", "no"], "{out}");
    let asked = commands(cluster.nodes.last().unwrap(), "cluster status").await.ok();
    assert!(asked.contains("Asked node4 (REPLICA), leader "), "{asked}");
    let Run { out, err, .. } =
        commands(&cluster.nodes[0], "cluster promote node4 --dry-run; cluster promote node4").await.succeeded();
    assert!(
        out.contains("3 voters, 3 active, majority 2, failure tolerance 1") && err == "Promoted node4\n",
        "{out}{err}"
    );
    let Run { out, err, .. } =
        commands(&cluster.nodes[0], "cluster demote node4 --dry-run; federated demote node4").await.succeeded();
    assert!(
        out.contains("2 voters, 2 active, majority 2, failure tolerance 0") && err == "Demoted node4\n",
        "{out}{err}"
    );

    let alone = Node::standalone(json!({})).await;
    let out = commands(&alone, "cluster status").await.ok();
    assert!(out.contains("not distributed"), "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_is_asked_for_and_given() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/change-password", r#"{"newPassword":"open sesame"}"#).await.ok();
    let run = commands(&node, "show dbs").await;
    assert!(run.code == 4 && run.err.contains("(unauthorized)"), "{}", run.err);
    let run = shell(&[&node.url(), "-u", "admin", "-p", "guess", "-c", "show dbs"], "").await;
    assert!(run.code == 4 && run.err.contains("(unauthorized)"), "{}", run.err);
    for given in ["show dbs", "login; show dbs", "login admin \"open sesame\"; show dbs"] {
        let run = shell(&[&node.url(), "-u", "admin", "-p", "open sesame", "-c", given], "").await;
        assert!(run.ok().contains("_system"), "{given}");
    }
}

/// Old scripts start the shell by the name of its jar file.
#[test]
fn the_shell_answers_to_its_old_name() {
    // The launcher looks for the program relative to itself, so a copy is independent of cargo's target directory.
    let dir = tempfile::tempdir().unwrap();
    let (root, launcher) = (dir.path(), "jettra-shell/target/jettraDBVMShell.jar");
    for folder in ["jettra-shell/target", "target/debug"] {
        std::fs::create_dir_all(root.join(folder)).unwrap();
    }
    std::os::unix::fs::symlink(crate::common::shell_program(), root.join("target/debug/jettra-shell")).unwrap();
    let original = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(launcher);
    std::os::unix::fs::symlink(original, root.join(launcher)).unwrap();
    let version = |program: &std::path::Path| {
        let run = timed(program).arg("--version").output().unwrap();
        (run.status.success(), String::from_utf8(run.stdout).unwrap())
    };
    let old_name = root.join(launcher);
    assert_eq!(version(&old_name), version(&crate::common::shell_program()));
}

/// The three commands of `docs/operate/security.md`.
#[tokio::test(flavor = "multi_thread")]
async fn a_secure_cluster_is_three_commands() {
    let dir = tempfile::tempdir().unwrap();
    let made = crate::common::run_to_end(dir.path(), &["certs", "localhost"]).await;
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let port = crate::common::free_ports(3);
    let mut demo = process::async_command(crate::common::program());
    demo.args(["demo", "--port", &port.to_string(), "--tls", "certs/localhost"]).current_dir(dir.path());
    let mut demo = demo.env("TMPDIR", dir.path()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(demo.stdout.take().unwrap()).lines();
    let welcome = async { while !lines.next_line().await.unwrap().expect("a welcome").contains("Ctrl-C") {} };
    tokio::time::timeout(90 * SECOND, welcome).await.expect("the demo is ready");

    let (url, authority) = (format!("https://localhost:{port}"), dir.path().join("certs/ca.pem"));
    let authority = authority.to_str().unwrap();
    let nodes = shell(&["--cacert", authority, &url, "-c", "federated nodes"], "").await.ok();
    assert!(nodes.contains("node3") && nodes.contains("https://"), "{nodes}");
    let members = crate::common::curl(&["--cacert", authority, &format!("{url}/api/cluster")]).await;
    assert!(members.contains("\"node2\""), "{members}");
    let stranger = process::output(process::async_command("curl").args(["-sS", &format!("{url}/api/cluster")])).await;
    assert!(!stranger.status.success() && stranger.stdout.is_empty());
    crate::common::signal(demo.id().unwrap(), nix::sys::signal::Signal::SIGINT);
    assert!(tokio::time::timeout(15 * SECOND, demo.wait()).await.expect("it ends").unwrap().success());
}
