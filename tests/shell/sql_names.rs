//! The node's checks of SQL in the shell, and the steps between typing a write and running it.

use serde_json::{Value, json};

use crate::common::Node;
#[cfg(unix)]
use crate::person::Person;
use crate::program::{run, timed_shell};

const MISSPELT: &str = "UPDATE staff SET zip = 2 WHERE email IS NULL";
const MISTYPED: &str = "UPDATE staff SET zip = 2 WHERE zip <> TRUE";
const CONFIRMATION: &str = "/* confirm zip with boolean */";

async fn reset(node: &Node) {
    node.put("/api/doc?db=shop&col=staff&id=a", json!({ "Email": "a", "zip": 1 })).await.ok();
}

async fn zip(node: &Node) -> Value {
    node.get("/api/doc?db=shop&col=staff&id=a").await.ok()["zip"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_fails_on_a_finding_unless_it_is_confirmed() {
    let node = Node::standalone(json!({})).await;
    for (flags, statement, is_run) in [
        (&["--atomic"][..], MISSPELT, false),
        (&[], MISSPELT, false),
        (&[], MISTYPED, false),
        (&[], &*format!("steps {MISTYPED} --yes"), false),
        (&[], "SELECT email FROM staff; UPDATE staff SET zip = 2 WHERE TRUE", false),
        (&[], "UPDATE staff SET zip = 2 WHERE leftAt IS NULL", true),
        (&["--no-strict"], MISSPELT, true),
        (&["--no-strict"], &*format!("steps {MISTYPED}"), true),
        (&[], &*format!("{MISTYPED} {CONFIRMATION}"), true),
        (&[], &*format!("{MISTYPED}; {CONFIRMATION}"), true),
        (&[], &*format!("{CONFIRMATION} {MISTYPED}"), true),
        (&[], &*format!("{CONFIRMATION} SELECT 1; {MISTYPED}"), false),
    ] {
        reset(&node).await;
        let (code, _, errors) = run(timed_shell().arg(node.url()).args(flags).args(["--db", "shop", "-c", statement]));

        assert_eq!(code, i32::from(!is_run), "{flags:?} {statement}: {errors}");
        assert_eq!(errors.contains("/* confirm "), !is_run, "{flags:?} {statement}: {errors}");
        assert_eq!(zip(&node).await, if is_run { 2 } else { 1 });
    }
}

/// Answers the question that ends with `question`. Returns the output before it, and the output after it.
#[cfg(unix)]
fn answer(person: &mut Person, question: &str, reply: &str) -> (String, String) {
    let before = person.sees(&format!("{question} [y/N] "));
    person.types(&format!("{reply}\r"));
    (before, person.waits_for_prompt())
}

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn a_person_may_run_a_statement_despite_its_findings() {
    let node = Node::standalone(json!({})).await;
    let mut person = Person::at_prompt(&node.url(), &[]);
    person.runs("use shop");

    for (statement, reply, expected) in
        [(MISSPELT, "n", 1), (MISSPELT, "y", 2), (&*format!("steps {MISSPELT}"), "y", 2)]
    {
        reset(&node).await;
        person.types(&format!("{statement} --yes\r"));
        let (findings, _) = answer(&mut person, "anyway?", reply);
        assert!(findings.contains("Email"), "{findings}");
        assert_eq!(zip(&node).await, expected, "{statement}");
    }

    reset(&node).await;
    assert!(person.runs(&format!("{MISTYPED} --yes; {CONFIRMATION}")).contains("1 document updated"));
    person.leaves();
}

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn a_write_at_the_prompt_waits_for_its_end_and_states_its_matches() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/docs?db=shop&col=c", json!([{ "n": 1 }, { "n": 2 }, { "n": 3 }])).await.ok();
    let mut person = Person::at_prompt(&node.url(), &[]);
    person.runs("use shop");

    person.runs("INSERT INTO archive SELECT * FROM c\rWHERE n = 1;");
    person.runs("INSERT INTO mirror SELECT * FROM c\rWHERE n > 1\r");
    assert_eq!(person.runs("count archive; count mirror"), "1 document\n2 documents");
    let history = std::fs::read_to_string(person.directory.path().join("state/history")).unwrap();
    assert!(history.contains(r"INSERT INTO archive SELECT * FROM c\nWHERE n = 1;"), "{history}");

    // Return after three steps to the left does not break the string. Ctrl-E goes to the end of the line.
    person.runs("INSERT INTO letters (s) VALUES ('ab')\u{2}\u{2}\u{2}\r\u{5};");
    assert_eq!(person.runs("count letters {s: 'ab'}"), "1 document");

    let error = person.runs("DELETE FROM c WHERE n = = 1;");
    assert!(error.contains("\n  DELETE FROM c WHERE n = = 1\n"), "{error}");

    person.runs("begin; insert c {n: 4}");
    for (statement, scope) in [
        ("UPDATE c\rSET n = 0\rWHERE n > 1;", "matches 3 documents in the database shop."),
        ("DELETE FROM c\rWHERE n > 9\r", "matches 0 documents in the database shop."),
        ("db.c.deleteMany({})", "matches 4 documents in the database shop."),
        ("db.c.updateOne({}, {$set: {n: 0}})", "matches 1 document in the database shop."),
        ("rollback; steps DELETE FROM c WHERE n > 1;", "matches 2 documents in the database shop."),
        ("db.c.drop()", "matches 3 documents in the database shop."),
        ("db.getSiblingDB('other').dropDatabase()", "Its database is other."),
    ] {
        person.types(&format!("{statement}\r"));
        let (question, outcome) = answer(&mut person, "Continue?", "n");
        assert!(question.contains(scope) && outcome.contains("nothing was changed"), "{question}\n{outcome}");
    }
    assert_eq!(person.runs("count c {n: {$gt: 0}}"), "3 documents");

    person.types("DELETE FROM c\rWHERE n > 1;\r");
    assert!(answer(&mut person, "Continue?", "y").1.contains("2 documents deleted"));
    person.leaves();
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_name_commands_instead_of_routes() {
    let node = Node::standalone(json!({})).await;
    let script = "rename db missing other; create user ada admin; show dbs";
    let mut shell = timed_shell();
    let (_, _, errors) =
        run(shell.env("JETTRA_NEW_PASSWORD", "first-password").args([&node.url(), "-k", "-c", script]));

    for command in ["`show dbs`", "`login`"] {
        assert!(errors.contains(command), "{command}: {errors}");
    }
    assert!(!errors.contains("/api/") && !errors.contains("HTTP"), "{errors}");
}
