//! Interactive use of the shell in a pseudo-terminal.
#![cfg(unix)]

use expectrl::{ControlCode, Eof, Expect};
use jettra_client::testing::{FakeCluster, FakeNode};

use crate::common::block_until;
use crate::person::{EXPECT_TIMEOUT, Person};

#[test]
fn connecting_and_listing_the_nodes() {
    let cluster = FakeCluster::start(3).unwrap();
    let mut person = Person::sits_down(&[]);
    person.sees("jettra> ");
    person.types(&format!("connect {}\r", cluster.node(0).url()));
    person.sees(&format!("Connected to {}\r\n", cluster.node(0).url()));
    person.types("federated nodes\r");
    person.sees("Node ID");
    for node in ["node1", "node2", "node3"] {
        person.sees(node);
    }
    person.sees("jettra> ");
    person.types("exit\r");
    person.session.expect(Eof).unwrap();
}

#[test]
fn the_cluster_is_watched_until_ctrl_c_and_lines_of_before_are_offered() {
    let cluster = FakeCluster::start(3).unwrap();
    let mut person = Person::sits_down(&[&cluster.node(0).url()]);
    person.sees("jettra> ");
    person.types("cluster status --watch\r");
    person.sees("Asked node1");
    // The cursor returns to the top left corner, and the status is redrawn.
    person.sees("\u{1b}[H");
    person.sees("Asked node1");
    person.session.send(ControlCode::EndOfText).unwrap();
    person.sees("jettra> ");
    person.types("clu");
    person.sees("\u{1b}[2mster status --watch\u{1b}[0m");
    // The right arrow key accepts the suggestion from the history.
    person.types("\u{1b}[C\r");
    person.sees("Asked node1");
    person.session.send(ControlCode::EndOfText).unwrap();
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn results_follow_the_width_of_the_terminal() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees("jettra> ");
    person.types("use shop; insert c {_id: 'ada', note: 'an analytical engine of brass'}\r");
    person.sees("Saved ada");
    for (columns, shown) in [(100, "of brass │"), (30, "… │"), (100, "of brass │")] {
        person.session.get_process_mut().set_window_size(columns, 24).unwrap();
        person.types("SELECT * FROM c\r");
        person.sees(shown);
        person.sees("(1 row)");
        person.sees("jettra node1:shop> ");
    }
    person.leaves();
}

#[test]
fn an_editor_takes_the_line_before() {
    let node = FakeNode::start().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let editor = directory.path().join("editor");
    // The fake editor changes the database name in the previous command.
    std::fs::write(&editor, "#!/bin/sh\nsed -i 's/shop/store/' \"$1\"\n").unwrap();
    std::fs::set_permissions(&editor, std::os::unix::fs::PermissionsExt::from_mode(0o700)).unwrap();
    let program = format!("sh '{}'", editor.display());
    let mut person = Person::with(&[&node.url()], &[("EDITOR", &program), ("VISUAL", "")]);
    person.sees("jettra> ");
    person.types("create db shop\r");
    person.sees("Created database shop");
    person.types("\\e\r");
    person.sees("Created database store");
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn tab_completes_commands_databases_and_collections() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees(&format!("Connected to {}", node.url()));
    person.types("create db shop; use shop\r");
    person.sees("jettra node1:shop> ");
    person.types("insert customers {\"_id\":\"ada\"}\r");
    person.sees("Saved ada");
    person.sees("jettra node1:shop> ");

    person.types("fed\t");
    person.sees("federated");
    person.types("no\t\r");
    person.sees("node1");
    person.sees("jettra node1:shop> ");
    // Completion fetches the names with a short timeout, so press Tab again if it expires.
    person.types("get c");
    person.session.set_expect_timeout(Some(EXPECT_TIMEOUT / 10));
    let is_completed = (0..10).any(|_| {
        person.types("\t");
        person.session.expect("customers ").is_ok()
    });
    assert!(is_completed);
    person.session.set_expect_timeout(Some(EXPECT_TIMEOUT));
    person.types(" ada\r");
    person.sees("\"_id\": \"ada\"");
    person.sees("jettra node1:shop> ");
    person.leaves();
}

#[test]
fn an_open_bracket_goes_on_to_the_next_line() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees("jettra> ");
    person.types("use shop\r");
    person.sees("jettra node1:shop> ");
    person.types("insert users {\r\"_id\": \"ada;\"\r}\r");
    person.sees("Saved ada;");
    person.sees("jettra node1:shop> ");
    person.leaves();
}

#[test]
fn lines_that_come_all_at_once_are_all_run() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees("jettra> ");
    person.types("use a\ruse b\rshow dbs\ruse c\r");
    person.sees("Database");
    person.sees("jettra node1:c> ");
    person.types("use d\n");
    person.sees("jettra node1:d> ");
    person.leaves();
}

#[test]
fn a_byte_that_is_no_text_does_not_end_the_shell() {
    let mut person = Person::sits_down(&[]);
    person.sees("jettra> ");
    person.session.send(b"find caf\xe9 x\r").unwrap();
    person.sees("not UTF-8");
    person.sees("jettra> ");
    person.types("use a\r");
    person.sees("jettra node1:a> ");
    person.leaves();
}

#[test]
fn control_c_leaves_the_line_and_control_d_the_shell() {
    let mut person = Person::sits_down(&[]);
    person.sees("jettra> ");
    person.types("find nothing");
    person.sees("nothing");
    person.session.send(ControlCode::EndOfText).unwrap();
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn control_c_cancels_a_command_that_waits() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url(), "--timeout", "3600"]);
    person.sees("jettra> ");
    let before = node.received().len();
    node.next(jettra_client::testing::Mishap::Silence);
    person.types("show dbs\r");
    block_until(EXPECT_TIMEOUT, "the shell sends a request", || node.received().len() > before);
    person.session.send(ControlCode::EndOfText).unwrap();
    person.sees("cancelled");
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn the_history_is_kept_without_passwords() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees("jettra> ");
    person.types("login admin password\r");
    person.sees("Logged in as admin");
    person.sees("jettra> ");
    person.types("show dbs\r");
    person.sees("Database");
    person.sees("jettra> ");
    let directory = person.leaves();
    let history = std::fs::read_to_string(directory.path().join("state/history")).unwrap();
    assert!(history.contains("show dbs") && !history.contains("password"), "{history}");

    let mut person = Person::sits_down_at(directory, &[&node.url()]);
    person.sees("jettra> ");
    // The arrow up.
    person.types("\x1b[A");
    person.sees("dbs");
    person.session.send(ControlCode::EndOfText).unwrap();
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn a_password_is_asked_for_and_not_shown() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees("jettra> ");
    person.types("login admin\r");
    person.sees("Password for admin: ");
    person.types("password\r");
    let shown = person.sees("Logged in as admin (admin)");
    assert!(!shown.contains("password"), "{shown}");
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn a_query_that_is_pasted_over_lines_is_one() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees("jettra> ");
    person.types("use shop\r");
    person.sees("jettra node1:shop> ");
    // These escape sequences delimit a bracketed paste.
    person.types("\u{1b}[200~SELECT *\nFROM users\n\u{1b}[201~\r");
    person.sees("(0 rows)");
    person.sees("jettra node1:shop> ");
    let sent = node.received().into_iter().filter(|request| request.path == "/api/command");
    assert_eq!(sent.map(|request| request.body).collect::<Vec<_>>(), [r#"{"command":"SELECT *\nFROM users"}"#]);
    person.leaves();
}

#[test]
fn tab_completes_operators_in_filters() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees("jettra> ");
    person.types("use shop\r");
    person.sees("jettra node1:shop> ");
    person.types("count users {born: {$exi\t: true}}\r");
    person.sees("$exists");
    person.sees("error: ");
    let sent = node.received().pop().unwrap().query;
    assert!(sent.contains("%24exists%22%3A%20true"), "{sent}");
    person.sees("jettra node1:shop> ");
    person.leaves();
}

#[test]
fn what_is_typed_has_colours_unless_they_are_not_wanted() {
    let mut person = Person::sits_down(&[]);
    person.sees("jettra> ");
    person.types("find users {born: 1");
    person.sees("\u{1b}[1mfind\u{1b}[0m users {\u{1b}[36mborn\u{1b}[0m: \u{1b}[33m1");
    person.session.send(ControlCode::EndOfText).unwrap();
    person.sees("jettra> ");
    person.leaves();

    let mut person = Person::with(&[], &[("NO_COLOR", "1")]);
    person.sees("jettra> ");
    person.types("find users {born: 1");
    let seen = person.sees("born: 1");
    assert!(!seen.contains("\u{1b}[1m"), "{seen:?}");
    person.session.send(ControlCode::EndOfText).unwrap();
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn what_is_longer_than_the_terminal_goes_through_the_pager() {
    let mut person = Person::with(&[], &[("PAGER", "sed 's/^/paged: /'")]);
    person.sees("jettra> ");
    person.types("help exit\r");
    let short = person.sees("jettra> ");
    assert!(!short.contains("paged: "), "{short}");
    person.types("help --all\r");
    person.sees("paged: ");
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn a_person_is_asked_before_something_is_lost() {
    let cluster = FakeCluster::start(3).unwrap();
    let mut person = Person::sits_down(&[&cluster.node(0).url()]);
    person.sees("jettra> ");
    person.types("create db shop\r");
    person.sees("Created");
    person.types("drop db shop\r");
    person.sees("[y/N] ");
    person.types("\r");
    person.sees("nothing was changed");
    person.sees("jettra> ");
    person.types("drop db shop\r");
    person.sees("[y/N] ");
    person.types("y\r");
    person.sees("Deleted database shop");
    person.types("create db shop; drop db shop --yes\r");
    let seen = person.sees("Deleted database shop");
    assert!(!seen.contains("[y/N]"), "{seen}");
    person.sees("jettra> ");
    person.leaves();
}

#[test]
fn an_incomplete_query_continues_and_a_failed_begin_stops_writes() {
    let node = FakeNode::start().unwrap();
    let mut person = Person::sits_down(&[&node.url()]);
    person.sees("jettra> ");
    person.types("use shop\r");
    person.sees("jettra node1:shop> ");
    person.types("SELECT * FROM\rc\r");
    person.sees("(0 rows)");
    person.sees("jettra node1:shop> ");

    person.types("BEGIN IMMEDIATE\r");
    person.sees("(failed transaction)> ");
    person.types("insert c {}\r");
    person.sees("not run");
    person.types("ROLLBACK\r");
    person.sees("jettra node1:shop> ");
    person.leaves();
}
