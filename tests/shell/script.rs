//! Non-interactive use of the shell: arguments, pipes and exit codes.

use assert_cmd::Command;
use jettra_client::testing::{FakeCluster, FakeNode};

#[cfg(target_os = "linux")]
use crate::common::{LIMIT, block_until};
use crate::common::{TimedChild, process};
use crate::program::{has_remark, interleaved_shell, run, timed_shell};

fn shell(url: &str) -> Command {
    let mut command = timed_shell();
    command.args([url, "--format", "table"]);
    command
}

/// The results and confirmations of commands that succeed without a note.
fn transcript(url: &str, commands: &str) -> String {
    let (code, output, _) = run(interleaved_shell().args([url, "--format", "table", "-c", commands]));
    assert!(code == 0 && !has_remark(&output), "{output}");
    output
}

#[test]
fn commands_from_an_argument() {
    let node = FakeNode::start().unwrap();
    let commands = r#"use shop; insert users {"_id":"ada","note":"a; b"}; count users; get users ada"#;
    let (code, out, err) = run(shell(&node.url()).args(["-c", commands]));
    assert_eq!((code, err.as_str()), (0, "Saved ada at revision 2\n"));
    assert_eq!(out, "1 document\n{\n  \"_id\": \"ada\",\n  \"note\": \"a; b\"\n}\n");
}

#[test]
fn commands_from_a_pipe() {
    let node = FakeNode::start().unwrap();
    let input = "# fill\nuse shop\ninsert users {\n  \"_id\": \"ada\"\n}\ncount users";
    let (code, out, err) = run(shell(&node.url()).write_stdin(input));
    assert_eq!((code, out.as_str()), (0, "1 document\n"), "{err}");
}

#[test]
fn the_exit_code_tells_whether_all_succeeded() {
    let node = FakeNode::start().unwrap();
    let (code, out, err) = run(shell(&node.url()).write_stdin("use shop\nget users nobody\ncount users\n"));
    assert_eq!(code, 5);
    assert_eq!(out, "", "what comes after a failure is not run");
    assert_eq!(
        err,
        "error: users has no document \"nobody\"; list them with: find users\nnote: in standard input, line 2\n"
    );

    let keep_going = "use shop; get users nobody; count users";
    let (code, out, _) = run(shell(&node.url()).args(["--keep-going", "-c", keep_going]));
    assert_eq!((code, out.as_str()), (5, "0 documents\n"));

    let (code, _, err) = run(shell(&node.url()).args(["-c", "insert users {\"a\": 1"]));
    assert_eq!(code, 1);
    assert!(err.contains("not closed"), "{err}");
}

#[test]
fn an_unknown_command_is_named_with_the_nearest() {
    let node = FakeNode::start().unwrap();
    let (code, _, err) = run(shell(&node.url()).args(["-c", "fedrated nodes"]));
    assert_eq!(code, 1);
    assert_eq!(
        err,
        "error: unknown command \"fedrated nodes\"; did you mean \"federated nodes\"? List the commands with: help\n\
         note: in -c argument 1, line 1\n"
    );
}

#[test]
fn what_cannot_be_reached_is_told() {
    let node = FakeNode::start().unwrap();
    node.stop();
    let (code, out, err) = run(shell(&node.url()).args(["--timeout", "0.3", "-c", "show dbs"]));
    assert_eq!((code, out.as_str()), (3, ""));
    assert!(err.starts_with("error: no node can be reached") && err.contains(&node.url()), "{err}");
    let (code, _, _) = run(shell(&node.url()).args(["-c", &format!("connect {}", node.url())]));
    assert_eq!(code, 3);
}

#[test]
fn commands_come_from_several_places_and_clusters_have_names() {
    let (down, node) = (FakeNode::start().unwrap(), FakeNode::start().unwrap());
    down.stop();
    let dir = tempfile::tempdir().unwrap();
    let (file, config) = (dir.path().join("more"), dir.path().join("config.toml"));
    std::fs::write(&file, "count users\n").unwrap();
    std::fs::write(&config, format!("[connections.shop]\nurl = \"{},{}\"\n", down.url(), node.url())).unwrap();
    let named = |name: &str| {
        let mut command = shell(name);
        command.env("JETTRA_SHELL_CONFIG", &config);
        command
    };
    let (code, out, err) =
        run(named("shop").args(["-c", "use shop", "-c", "insert users {\"_id\":\"ada\"}"]).arg("-f").arg(&file));
    assert_eq!((code, out.as_str()), (0, "1 document\n"), "{err}");
    let (code, _, err) = run(named("shop").args(["--timing", "-c", "show dbs"]));
    assert!(code == 0 && err.ends_with(" ms)\n"), "{err}");
    let (code, out, err) =
        run(shell(&down.url()).env("JETTRA_SHELL_CONFIG", &config).args(["-c", "connect shop; show dbs"]));
    assert!(code == 0 && out.contains("shop"), "{out}{err}");
    // An argument overrides the environment. With `-k`, the exit code is that of the first failure.
    assert_eq!(run(shell(&node.url()).env("JETTRA_URL", down.url()).args(["-c", "show dbs"])).0, 0);
    assert_eq!(run(shell(&node.url()).args(["-k", "-c", "nosuch", "-c", "show dbs"])).0, 1);
    let (_, out, _) = run(timed_shell().args(["completions", "bash"]));
    assert!(out.contains("--cacert"));
    let (_, out, _) = run(timed_shell().arg("man"));
    assert!(out.contains(".TH jettra-shell") && out.contains("Exit codes"), "{out}");
    // The shell rejects a password in a configuration file that other users can read.
    std::fs::write(&config, format!("[connections.shop]\nurl = \"{}\"\npassword = \"x\"\n", node.url())).unwrap();
    std::fs::set_permissions(&config, std::os::unix::fs::PermissionsExt::from_mode(0o644)).unwrap();
    let (code, _, err) = run(named("shop").args(["-c", "show dbs"]));
    assert!(code == 1 && err.contains("chmod 600"), "{err}");
}

#[test]
fn documents_come_in_lines_and_columns() {
    let node = FakeNode::start().unwrap();
    let fill = "use shop; insert users {\"_id\":\"a\",\"n\":1.50,\"tags\":[1,2]}; insert users {\"_id\":\"b\",\"name\":\"x, \\\"y\\\"\"}";
    assert_eq!(run(shell(&node.url()).args(["-c", fill])).0, 0);
    let as_format = |format: &str| {
        let (code, out, _) = run(shell(&node.url()).args(["--format", format, "-c", "use shop; find users"]));
        assert_eq!(code, 0);
        out.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(as_format("ndjson")[0], "{\"_id\":\"a\",\"n\":1.50,\"tags\":[1,2]}");
    assert_eq!(as_format("csv"), ["_id,n,tags,name", "a,1.50,\"[1,2]\",", "b,,,\"x, \"\"y\"\"\""]);
}

#[test]
fn results_as_json() {
    let cluster = FakeCluster::start(2).unwrap();
    let url = cluster.node(0).url();
    let json = |commands: &str| {
        let (code, out, err) = run(shell(&url).args(["--format", "json", "-c", commands]));
        assert_eq!((code, err.as_str()), (0, ""), "{commands}");
        out.lines().last().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()).unwrap()
    };
    assert_eq!(json("federated nodes")[1]["id"], "node2");
    assert_eq!(json("federated leader")["id"], "node1");
    assert_eq!(json("use shop; insert users {\"_id\":\"a\",\"n\":1.50}")["id"], "a");
    assert_eq!(json("use shop; find users")[0]["_id"], "a");
    assert_eq!(json("use shop; count users")["count"], 1);
    assert_eq!(json("cluster stop node2 --dry-run")["allowed"], true);

    let (code, _, err) = run(shell(&url).args(["--format", "json", "-c", "use shop; patch users b {}"]));
    let error: serde_json::Value = serde_json::from_str(&err).unwrap();
    assert_eq!((code, error["error"]["code"].as_str()), (5, Some("not_found")));
}

#[test]
fn the_life_of_a_document() {
    let node = FakeNode::start().unwrap();
    let commands = "use shop; insert t {\"_id\":\"a\",\"n\":1}; update t a {\"n\":2}; patch t a {\"m\":3}; \
        history t a; show version t a 1767225600000_2; revert t a 1767225600000_2; find t; delete t a; count t";
    let out = transcript(&node.url(), commands);
    for wanted in [
        "1767225600000_3",
        "2026-01-01 00:00:00.000",
        "Restored a",
        "{\"_id\":\"a\",\"n\":1}\n(1 document)",
        "Deleted a\n0 documents",
    ] {
        assert!(out.contains(wanted), "{wanted:?} is not in\n{out}");
    }
}

#[test]
fn catalog_and_cluster_commands() {
    let cluster = FakeCluster::start(3).unwrap();
    let url = cluster.node(0).url();
    let commands = "create db shop; use shop; create col users; rename col users people; show collections; \
        rename db shop store; show dbs; drop col people; drop db store; cluster status; \
        cluster register localhost:7777; cluster add localhost:7777; cluster transfer node2; cluster stop node3; \
        cluster pause node2; cluster resume node2; cluster deregister node3; federated leader; help cluster";
    let out = transcript(&url, commands);
    for wanted in [
        "people",
        "Renamed to store",
        "term 1",
        "Registered node4",
        "node2 is now the leader",
        "node3 is shutting down",
        "Deregistered node3",
        "\ncluster transfer ",
    ] {
        assert!(out.contains(wanted), "{wanted:?} is not in\n{out}");
    }
}

#[test]
fn names_from_data_cannot_drive_the_terminal() {
    let node = FakeNode::start().unwrap();
    let commands = "use shop; insert t {\"_id\":\"\\u001b[31mred\",\"x\":\"\u{9b}\"}; find t";
    let out = transcript(&node.url(), commands);
    assert!(!out.contains(['\u{1b}', '\u{9b}']), "{out:?}");
    assert!(out.contains("Saved \\u{1b}[31mred") && out.contains("\\u009b"), "{out}");
}

#[test]
fn credentials_are_taken_from_arguments_and_environment() {
    let node = FakeNode::start().unwrap();
    node.require_login();
    let (code, _, err) = run(shell(&node.url()).args(["-c", "show dbs"]));
    assert_eq!(code, 4);
    assert!(err.contains("(unauthorized)"), "{err}");
    let environment = [("JETTRA_USER", "admin"), ("JETTRA_PASSWORD", "password")];
    assert_eq!(run(shell(&node.url()).args(["-c", "show dbs"]).envs(environment)).0, 0);
    assert_eq!(run(shell(&node.url()).args(["--password", "password", "-c", "login; show dbs"])).0, 0);
    let (code, out, err) = run(shell(&node.url()).args(["--password", "password", "-c", "login; logout; show dbs"]));
    assert!(code == 4 && err.contains("(unauthorized)"), "{out}{err}");
    let (code, out, err) = run(shell(&node.url()).args(["--password", "password", "-c", "login; tokens"]));
    assert!(code == 0 && out.contains("admin") && !out.contains("Bearer"), "{out}{err}");
    let (code, out, err) = run(shell(&node.url()).args(["--password", "password", "-c", "end token nobodys"]));
    assert!(code == 5 && err.contains("(not_found)"), "{out}{err}");
    let (code, out, err) = run(shell(&node.url()).args(["-c", &format!("connect {}", node.url())]));
    assert_eq!((code, out.as_str()), (0, ""), "it is a node, though it asks who is there");
    assert!(err.starts_with("note: "), "{err}");
}

#[test]
fn a_password_is_shown_to_the_cluster_that_it_belongs_to_and_to_nobody_else() {
    let cluster = FakeCluster::start(2).unwrap();
    let elsewhere = FakeNode::start().unwrap();
    let environment = [("JETTRA_USER", "admin"), ("JETTRA_PASSWORD", "password")];
    let connect = |url: &str| format!("connect {url}; show dbs");
    let (_, _, err) = run(shell(&cluster.node(0).url()).args(["-c", &connect(&elsewhere.url())]).envs(environment));
    assert!(err.contains("your credentials were not sent"), "{err}");
    assert!(elsewhere.received().iter().all(|call| call.authorization.is_none()), "{:?}", elsewhere.received());
    assert!(!elsewhere.received().is_empty());
    // The shell does send the credentials to another member of the same cluster.
    let known = run(shell(&cluster.node(0).url()).args(["-c", &connect(&cluster.node(1).url())]).envs(environment));
    assert!(cluster.node(1).received().iter().any(|call| call.authorization.is_some()), "{known:?}");
    // A password in the URL never appears in a message.
    let with_password = elsewhere.url().replace("://", "://admin:TOPSECRET@");
    let (code, out, err) = run(shell(&elsewhere.url()).args(["-c", &format!("connect {with_password}")]));
    assert!(code == 1 && !out.contains("TOPSECRET") && !err.contains("TOPSECRET"), "{out}{err}");
}

#[cfg(target_os = "linux")]
#[test]
fn a_password_on_the_command_line_does_not_stay_there() {
    let node = FakeNode::start().unwrap();
    node.next(jettra_client::testing::Mishap::Silence);
    let mut command = process::command(crate::common::shell_program());
    command.arg(node.url());
    command.args(["-u", "admin", "-p", "TOPSECRET", "--timeout", "3600", "-c", "show dbs"]);
    let child = TimedChild::spawn(&mut command);
    // Once the shell has sent a request, it has finished hiding the password.
    block_until(LIMIT, "the shell sends a request", || !node.received().is_empty());
    let line = std::fs::read_to_string(format!("/proc/{}/cmdline", child.id())).unwrap();
    drop(child);
    assert!(line.contains("admin") && !line.contains("TOPSECRET"), "{line:?}");
    let authorization = node.received()[0].authorization.clone().unwrap();
    assert_eq!(authorization, "Basic YWRtaW46VE9QU0VDUkVU");
}

#[test]
fn who_reads_no_further_ends_the_shell_quietly() {
    let node = FakeNode::start().unwrap();
    let many: String =
        (0..2_000).map(|n| format!("insert c {{\"_id\":\"{n}\",\"text\":\"{}\"}}\n", "x".repeat(200))).collect();
    assert_eq!(run(shell(&node.url()).write_stdin(format!("use t\n{many}"))).0, 0);
    let mut command = process::command(crate::common::shell_program());
    command.args([&node.url(), "-c", "use t; find c limit 0; find c limit 0"]);
    let mut child = TimedChild::spawn(&mut command);
    let mut first = [0; 16];
    let mut out = child.stdout.take().unwrap();
    std::io::Read::read_exact(&mut out, &mut first).unwrap();
    drop(out);
    let ended = child.output();
    assert_eq!(ended.status.code(), Some(141), "as a program that SIGPIPE ends");
    assert!(ended.stderr.is_empty(), "{}", String::from_utf8_lossy(&ended.stderr));
}

#[test]
fn a_document_over_very_many_lines_takes_no_longer_than_its_bytes() {
    let node = FakeNode::start().unwrap();
    let fields: Vec<String> = (0..100_000).map(|n| format!("\"k{n}\": \"vvvvvvvvvvvvvvvvvvvv\"")).collect();
    let script = format!("use t\ninsert c {{\n\"_id\": \"long\",\n{}\n}}\n", fields.join(",\n"));
    // Rescanning the whole input after each line would take minutes.
    let (code, out, err) = run(shell(&node.url()).write_stdin(script).timeout(std::time::Duration::from_secs(60)));
    assert_eq!(code, 0, "{out}{err}");
    let (_, found, _) = run(shell(&node.url()).args(["-c", "use t; count c"]));
    assert!(found.contains('1'), "{found}");
}

#[test]
fn help_and_version() {
    let bare = || timed_shell();
    assert!(run(bare().arg("--version")).1.starts_with("jettra-shell "));
    assert!(run(bare().arg("--help")).1.contains("--keep-going"));
    let down = FakeNode::start().unwrap();
    down.stop();
    let (code, out, _) = run(shell(&down.url()).write_stdin("help"));
    assert_eq!(code, 0);
    assert!(out.contains("federated nodes"));
}

#[test]
fn the_doctor_tells_scripts_by_the_exit_code() {
    let cluster = FakeCluster::start(3).unwrap();
    let (code, out, _) = run(shell(&cluster.urls()[0]).args(["-c", "cluster doctor"]));
    assert_eq!((code, out.as_str()), (0, "Healthy: no problems found\n"));
    let (code, _, _) = run(shell(&cluster.urls()[0]).args(["-c", "cluster stop node3"]));
    assert_eq!(code, 0);
    let (code, out, err) = run(shell(&cluster.urls()[0]).args(["-c", "cluster doctor"]));
    assert_eq!((code, err.as_str()), (1, ""));
    assert!(out.contains("node3, a voter") && out.ends_with("Not healthy: 1 finding\n"), "{out}");
    let (code, out, _) = run(shell(&cluster.urls()[0]).args(["--format", "json", "-c", "cluster doctor"]));
    let told: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert_eq!((code, &told["healthy"]), (1, &serde_json::Value::Bool(false)));
}

#[test]
fn the_journal_is_a_table() {
    let cluster = FakeCluster::start(3).unwrap();
    let (code, out, _) = run(shell(&cluster.urls()[0]).args(["-c", "cluster events --limit 2"]));
    assert_eq!(code, 0);
    assert!(!out.contains("elected") && out.contains("node3 joined the cluster"), "{out}");
    assert!(out.find("node2") < out.find("node3"), "oldest first: {out}");
    let (code, _, err) = run(shell(&cluster.urls()[0]).args(["-c", "cluster events --limit few"]));
    assert!(code == 1 && err.contains("invalid limit"), "{err}");
}

#[test]
fn help_finds_subjects_that_are_not_commands() {
    let node = FakeNode::start().unwrap();
    let help = |topic: &str| run(shell(&node.url()).args(["-c", &format!("help {topic}")]));
    for (topic, expected) in [
        ("vector", "createSearchIndex"),
        ("vector search", "$vectorSearch"),
        ("views", "createView"),
        ("transactions", "commit"),
    ] {
        let (code, out, err) = help(topic);
        assert!(code == 0 && out.contains(expected), "{topic}: {out}{err}");
    }
    assert!(help("fnid").2.contains("did you mean \"find\""));
}
