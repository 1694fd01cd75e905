//! The shell runs exactly what was written: line breaks, comments, transactions and encodings, against a real node.

use assert_cmd::Command;
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::{Value, json};

use crate::common::Node;
use crate::program::timed_shell;

const RESET: &str =
    "create col c; db.c.deleteMany({}); db.c.insertMany([{_id: 'a', n: 1, paid: true}, {_id: 'b', n: 2}]);";
const A: &str = r#"{"_id":"a","n":1,"paid":true}"#;
const B: &str = r#"{"_id":"b","n":2}"#;

#[derive(Debug)]
struct Run {
    code: i32,
    out: String,
    err: String,
}

fn run(command: &mut Command) -> Run {
    let (code, out, err) = crate::program::run(command);
    Run { code, out, err }
}

fn shell(url: &str) -> Command {
    let mut command = timed_shell();
    command.args([url, "--timeout", "60", "-c", "use shop"]);
    command
}

/// Runs a script with `-k` on the documents `A` and `B`. Returns its output without that of the setup, and the documents after it.
fn outcome(node: &Node, script: &str) -> (Run, String) {
    let arguments = ["-k", "-c", RESET, "-c", "count c", &format!("--command={script}"), "-c", "count c; find c"];
    let mut run = run(shell(&node.url()).args(arguments));
    let (_, errors) = run.err.split_once("Saved 2 documents at revision ").unwrap_or_else(|| panic!("{run:?}"));
    run.err = errors.split_once('\n').unwrap().1.to_owned();

    let lines = run.out.strip_prefix("{\"count\":2}\n").unwrap_or_else(|| panic!("{run:?}"));
    let lines: Vec<&str> = lines.lines().collect();
    let count = lines.iter().rposition(|line| line.starts_with("{\"count\":")).unwrap_or_else(|| panic!("{run:?}"));
    let (printed, documents) = (lines[..count].join("\n"), lines[count + 1..].concat());
    run.out = printed;
    (run, documents)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_runs_whole_or_not_at_all() {
    let node = Node::standalone(json!({})).await;
    let both = &*format!("{A}{B}");
    for (script, printed, confirmed, left) in [
        ("DELETE FROM c WHERE paid\nIS NULL;", "", "1 document deleted\n", A),
        ("DELETE FROM c WHERE n > 0 -- all?\rAND n > 1", "", "1 document deleted\n", A),
        ("DELETE FROM c WHERE n > 0\n# not all\n// really\nAND n > 1", "", "1 document deleted\n", A),
        ("DELETE\nFROM c WHERE n = 9;", "", "0 documents deleted\n", both),
        ("db.c.countDocuments() // not yet; db.c.deleteMany({})", "{\"count\":2}", "", both),
        ("count c // not yet; delete c a", "{\"count\":2}", "", both),
        ("/* delete c a;\ndelete c b */ SELECT n /* don't */ FROM c", "{\"n\":1}\n{\"n\":2}", "", both),
        ("db.c.deleteMany({_id: /[b';)]/})\ncount c", "{\"count\":1}", "1 document deleted\n", A),
    ] {
        let (run, documents) = outcome(&node, script);
        assert_eq!((run.code, &*run.out, &*run.err, &*documents), (0, printed, confirmed, left), "{script}");
    }
    for (script, message) in [
        ("DELETE FROM c WHERE n > 0\nADN n > 1;", "end a query with ';'"),
        ("DELETE FROM c WHERE n > 0\ncount > 1;", "found count"),
        ("DELETE FROM c WHERE n > 0 // 2; delete c a", "only at the start of a line"),
        ("DELETE FROM c\ndelete WHERE paid", "end the query with ';'"),
        ("SELECT n FROM c JOIN c ADN n > 1\naudit -- an alias\nON TRUE", "ADN"),
        ("WITH old AS (SELECT 1)\nDELETE FROM c WHERE TRUE", "WITH is not"),
        ("EXPLAIN ANALYZE\nDELETE FROM c WHERE TRUE", "EXPLAIN"),
        ("explain db.c.drop() // slow?", "explain is not"),
        ("db.c.deleteMany({})\nlimit(1)", "found \"limit\""),
    ] {
        let (run, documents) = outcome(&node, script);
        assert_eq!((run.code, &*run.out, &*documents), (1, "", both), "{script}: {}", run.err);
        assert!(run.err.contains(message), "{script}: {}", run.err);
    }
    let unclosed = run(shell(&node.url()).args(["-c", "DELETE FROM c WHERE n > 0\n/* AND n > 1"]));
    assert!(unclosed.code == 1 && unclosed.out.is_empty() && unclosed.err.contains("/*"), "{unclosed:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_in_a_script_is_all_or_nothing() {
    let node = Node::standalone(json!({})).await;
    let both = &*format!("{A}{B}");
    let reconnecting = format!("begin; delete c a; connect {}; delete c b; commit", node.url());
    for (script, code, left) in [
        ("BEGIN TRANSACTION; UPDATE c SET n = 0 WHERE TRUE; ROLLBACK", 0, both),
        ("START TRANSACTION\nDELETE FROM c WHERE n = 2\nCOMMIT WORK", 0, A),
        ("begin\ndelete c a\nSELECT nothing\ndelete c b\ncommit", 1, both),
        ("begin; delete c a; nosuch; drop col c; commit; delete c b", 1, A),
        ("begin; delete c a; ROLLBACK TO SAVEPOINT s; commit", 1, both),
        ("BEGIN IMMEDIATE; delete c a; ROLLBACK", 1, both),
        ("BEGN; delete c a; COMMIT; begin; delete c b; commit", 1, A),
        (&*reconnecting, 1, both),
    ] {
        let (run, documents) = outcome(&node, script);
        assert_eq!((run.code, &*documents), (code, left), "{script}: {run:?}");
    }
    let (run, _) = outcome(&node, "begin; nosuch; commit");
    assert!(run.err.contains("was rolled back"), "{run:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_and_the_config_file_are_read_in_every_encoding() {
    let node = Node::standalone(json!({})).await;
    let dir = tempfile::tempdir().unwrap();
    let (script_file, config_file) = (dir.path().join("script"), dir.path().join("config.toml"));
    let script = "# nightly\nupdate notes n1 {\n  \"n\": 3\n}\nUPDATE notes -- one\n SET text = 'é\n🦀' WHERE n = 3\nfind notes\n";
    let config = format!("# clusters\n[connections.main]\nurl = \"{}\"\n", node.url());
    let encodings: [fn(&str) -> Vec<u8>; 4] = [
        |text| text.into(),
        |text| format!("\u{feff}{text}").into(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for (encode, end) in encodings.into_iter().flat_map(|encode| ["\n", "\r\n", "\r"].map(|end| (encode, end))) {
        let bytes = encode(&script.replace('\n', end));
        std::fs::write(&script_file, &bytes).unwrap();
        std::fs::write(&config_file, encode(&config.replace('\n', end))).unwrap();
        for file in [script_file.to_str().unwrap(), "-"] {
            let run =
                run(shell("main").env("JETTRA_SHELL_CONFIG", &config_file).args(["-f", file]).write_stdin(&*bytes));
            let expected = "{\"_id\":\"n1\",\"n\":3,\"text\":\"é\\n🦀\"}\n";
            assert!(run.code == 0 && run.out == expected, "{bytes:?}: {run:?}");
        }
    }
    std::fs::write(&script_file, b"delete notes n1\nget notes caf\xe9\n").unwrap();
    let run = run(shell(&node.url()).arg("-f").arg(&script_file));
    assert_eq!((run.code, &*run.out), (1, ""), "nothing runs");
    assert!(run.err.contains("line 2, column 14") && run.err.contains("save the file as UTF-8"), "{run:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_collection_gets_a_notice() {
    let node = Node::standalone(json!({})).await;
    let run = |script: &str| run(shell(&node.url()).args(["-c", script]));
    assert_eq!(run("insert Orders {_id: 'a'}").code, 0);
    for (query, printed) in
        [("db.ordrs.find()", ""), ("find ordrs", ""), ("count ordrs", "{\"count\":0}\n"), ("aggregate ordrs []", "")]
    {
        let run = run(query);
        let notice = "note: collection \"ordrs\" does not exist in shop; did you mean \"Orders\"?\n";
        assert_eq!((run.code, &*run.out, &*run.err), (0, printed, notice), "{query}");
    }
    for query in ["SELECT * FROM ordrs", "DELETE FROM ordrs WHERE TRUE", "FIND IN ordrs"] {
        let run = run(query);
        assert!(run.code == 1 && run.err.contains("Orders") && !run.err.contains("note: collection"), "{run:?}");
    }
    for query in ["find nosuch", "SELECT * FROM nosuch"] {
        assert_eq!(run(query).err, "note: collection \"nosuch\" does not exist in shop\n");
    }
    assert!(run("use shpo; find Orders").err.ends_with("did you mean the database \"shop\"?\n"));
    let quiet = run("SELECT * FROM Orders WHERE n = 9; begin; insert fresh {}; find fresh {n: 9}; rollback");
    assert!(quiet.code == 0 && !quiet.err.contains("note: "), "{quiet:?}");
}

/// Valid statements with `·` between their tokens. Their names and literals look like commands and comments.
const STATEMENTS: [&str; 14] = [
    "DELETE·FROM·c·WHERE·paid·IS·NULL",
    "DELETE·FROM·c·WHERE·n·NOT·IN·(·1·,·3·)·AND·count·IS·NULL",
    "DELETE·FROM·c·users·WHERE·users.n·=·5·-·3",
    "DELETE·FROM·c·WHERE·n·BETWEEN·1·AND·2·AND·_id·NOT·LIKE·'a%'",
    "UPDATE·c·AS·x·SET·n·=·x.n·*·2·,·note·=·'it''s; -- /*'·WHERE·x.n·>·1",
    "UPDATE·\"c\"·SET·history·=·CASE·WHEN·paid·THEN·1·ELSE·backup·END·WHERE·TRUE",
    "INSERT·INTO·c·(·_id·,·help·)·VALUES·(·'x\\'·,·1·)·,·(·'y'·,·2·)",
    "INSERT·INTO·c·DOC·{·_id·:·'x\\'; //'·}",
    "SELECT·n·count·,·_id·AS·exit·FROM·c·ORDER·BY·n·DESC·LIMIT·1",
    "SELECT·audit.n·FROM·c·LEFT·JOIN·c·audit·ON·c._id·=·audit._id·WHERE·c.paid",
    "FIND·IN·c·WHERE·n·>·1",
    "AGGREGATE·IN·c·PIPELINE·[·{·$match·:·{·_id·:·/[b'(]/·}·}·]",
    "db·.·c·.·find·(·)·.·sort·(·{·n·:·-1·}·)·.·limit·(·1·)",
    "db·[·'c'·]·.·deleteMany·(·{·_id·:·/^b|\\/;\"/i·}·)",
];
const SEPARATORS: [&str; 9] = [
    " ",
    "\n",
    "\r\n\t",
    "\r",
    "/* don't; delete c a */",
    " /*\ndelete c a\n*/ ",
    " -- it's; delete c a\n",
    "\n// (; delete c a\r",
    "\n\n# \"; delete c a\n",
];

/// A statement, and the separators to put between its tokens.
fn layout() -> impl Strategy<Value = (&'static str, Vec<&'static str>)> {
    (prop::sample::select(&STATEMENTS[..]), prop::collection::vec(prop::sample::select(&SEPARATORS[..]), 32))
}

fn join<'a>(tokens: impl IntoIterator<Item = &'a str>, separators: &[&'a str]) -> String {
    tokens.into_iter().zip(separators.iter().cycle()).flat_map(|(token, separator)| [token, separator]).collect()
}

/// `PROPTEST_CASES` asks for more cases.
fn runner() -> TestRunner {
    let cases = std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(64);
    TestRunner::new(Config { cases, max_shrink_iters: 64, failure_persistence: None, ..Config::default() })
}

#[tokio::test(flavor = "multi_thread")]
async fn layout_changes_nothing_or_asks_for_a_semicolon() {
    let node = Node::standalone(json!({})).await;
    let visible =
        |(run, documents): (Run, String)| (run.out, run.err.split(" at revision").next().map(str::to_owned), documents);
    let expected = STATEMENTS.map(|statement| {
        let clean = outcome(&node, &statement.replace('·', " "));
        assert_eq!(clean.0.code, 0, "{statement}: {clean:?}");
        (statement, visible(clean))
    });
    let result = runner().run(&layout(), |(statement, separators)| {
        let script = join(statement.split('·'), &separators);
        let (run, documents) = outcome(&node, &script);
        if run.code == 0 {
            let (_, clean) = expected.iter().find(|(clean, _)| *clean == statement).unwrap();
            prop_assert_eq!(&visible((run, documents)), clean, "{}", script);
        } else {
            prop_assert!(run.err.contains("end the query with ';'"), "{}: {:?}", script, run);
            prop_assert_eq!((&*run.out, documents), ("", format!("{A}{B}")), "{}", script);
        }
        Ok(())
    });
    result.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_with_a_syntax_error_runs_no_part_of_itself() {
    let node = Node::standalone(json!({})).await;
    let mistakes = prop::sample::select(&["ADN n > 1", "count > 1 1", "users = = 1", "WHERE WHERE WHERE ="][..]);
    let result =
        runner().run(&(layout(), mistakes, any::<prop::sample::Index>()), |((statement, separators), mistake, at)| {
            let mut tokens: Vec<&str> = statement.split('·').collect();
            // The first five tokens make it a query.
            let at = 5 + at.index(tokens.len() - 4);
            // After a mistake, a slash would not start a regex literal.
            let is_regex = tokens.get(at).is_some_and(|token| token.starts_with('/'));
            tokens.insert(at + usize::from(is_regex), mistake);
            let script = join(tokens, &separators);
            let (run, documents) = outcome(&node, &script);
            prop_assert_eq!((run.code, &*run.out, documents), (1, "", format!("{A}{B}")), "{}", script);
            Ok(())
        });
    result.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_server_reads_comments_as_the_shell_does() {
    let node = Node::standalone(json!({})).await;
    outcome(&node, "");
    for command in [
        "\u{feff}// first\nSELECT n FROM c WHERE n > 0 -- all?\rAND n > 1; # done",
        "db.c.find({n: {$gt: 1}} // all?\r, {_id: 0})",
        "AGGREGATE IN c-- all\nPIPELINE [{$match: {n: 2}}, {$project: {_id: 0}}]",
    ] {
        let rows: Value = node.post("/api/command?db=shop", json!({"command": command})).await.ok();
        assert_eq!(rows, json!([{"n": 2}]), "{command}");
    }
    node.post("/api/command?db=shop", json!({"command": "INSERT INTO a--b DOC {}"})).await.ok();
    assert_eq!(node.get("/api/count?db=shop&col=a--b").await.ok()["count"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ttl_index_reports_its_effect_and_can_be_left_out_of_a_restore() {
    let node = Node::standalone(json!({})).await;
    let last = |script: &str| {
        let run = run(shell(&node.url()).args(["--format", "json", "-c", script]));
        assert_eq!(run.code, 0, "{run:?}");
        serde_json::from_str::<Value>(run.out.lines().last().unwrap()).unwrap()
    };
    last("db.c.insertMany([{at: '2020-01-01T00:00:00Z'}, {at: '2999-01-01T00:00:00Z'}, {at: 'soon'}])");
    let created = last("create index c at --expire 60");
    assert_eq!(created["ttl"], json!({"examined": 3, "expireNow": 1, "withoutDate": 1, "complete": true}));

    let backup = last("backup shop");
    let file = backup["file"].as_str().unwrap();
    last(&format!("restore {file} plain from=shop; restore {file} kept from=shop ttl=false"));
    assert_eq!(last("use plain; show indexes c")[0]["name"], "at");
    assert_eq!(last("use kept; show indexes c"), json!([]));
}
