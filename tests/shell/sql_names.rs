//! The shell prints the warnings about SQL names to standard error.

use serde_json::json;

use crate::common::Node;
use crate::program::timed_shell;

#[tokio::test(flavor = "multi_thread")]
async fn each_warning_is_one_note_on_standard_error() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=staff", json!({ "Email": "a", "zip": 1 })).await.ok();

    for (script, notes) in [
        ("SELECT email FROM staff", 1),
        ("explain SELECT email FROM staff", 1),
        ("begin; DELETE FROM staff WHERE email = 'a'; commit", 1),
        ("SELECT email FROM staff WHERE zip LIKE '1%' AND zip NOT IN (SELECT zip FROM Staff)", 3),
    ] {
        let output = timed_shell().arg(node.url()).args(["-c", &format!("use shop; {script}")]).output().unwrap();

        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && errors.contains("did you mean \"Email\"?"), "{script}: {errors}");
        assert_eq!(errors.lines().filter(|line| line.starts_with("note: ")).count(), notes, "{script}: {errors}");
        assert!(!String::from_utf8_lossy(&output.stdout).contains("Email"), "{script}");
    }
}

const MISSPELT: &str = "UPDATE staff SET zip = 2 WHERE mail IS NULL";
const MISTYPED: &str = "UPDATE staff SET zip = 2 WHERE zip <> TRUE";

async fn zip(node: &Node) -> serde_json::Value {
    node.get("/api/doc?db=shop&col=staff&id=a").await.ok()["zip"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_switch_for_scripts_makes_a_warning_an_error() {
    let node = Node::standalone(json!({})).await;
    for (flags, statement, is_run) in [
        (&["--script"][..], MISSPELT, false),
        (&["--script", "--atomic"], MISSPELT, false),
        (&["--script"], "SELECT email FROM staff; UPDATE staff SET zip = 2 WHERE TRUE", false),
        (&["--script"], "UPDATE staff SET zip = 2 WHERE Email IS NOT NULL", true),
        (&["--script", "--no-strict"], MISSPELT, true),
        (&[], MISSPELT, true),
        (&["--script"], MISTYPED, true),
        (&["--script", "--strict-all"], MISTYPED, false),
        (&["--script", "--strict-all", "--atomic"], MISTYPED, false),
        (&["--strict-all"], MISSPELT, false),
        (&["--strict-all"], "UPDATE staff SET zip = 2 WHERE zip <> TRUE /* confirm zip with boolean */", true),
        (&["--strict-all"], "UPDATE staff SET zip = 2 WHERE zip <> TRUE\n/* confirm zip with boolean */\n;", true),
        (&["--script", "--strict-all"], "UPDATE /* confirm mail */ staff SET zip = 2 WHERE mail IS NULL", true),
    ] {
        node.put("/api/doc?db=shop&col=staff&id=a", json!({ "Email": "a", "zip": 1 })).await.ok();
        let output =
            timed_shell().arg(node.url()).args(flags).args(["-c", &format!("use shop; {statement}")]).output().unwrap();

        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.success(), is_run, "{flags:?} {statement}: {errors}");
        assert_eq!(errors.contains("strict mode"), !is_run, "{flags:?} {statement}: {errors}");
        assert_eq!(zip(&node).await, if is_run { 2 } else { 1 });
    }
}

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn a_write_at_the_prompt_shows_its_warnings_before_it_runs() {
    let node = Node::standalone(json!({})).await;
    node.put("/api/doc?db=shop&col=staff&id=a", json!({ "Email": "a", "zip": 1 })).await.ok();
    let mut person = crate::person::Person::sits_down(&[&node.url()]);
    person.sees("> ");
    person.types("use shop\r");
    person.sees(":shop> ");

    person.types(&format!("{MISTYPED} --yes\r"));
    assert!(person.sees("anyway? [y/N] ").contains("add /* confirm zip with boolean */"));
    person.types("n\r");
    person.sees(":shop> ");

    for (reply, expected) in [("n", 1), ("y", 2)] {
        person.types(&format!("{MISSPELT} --yes\r"));
        assert!(person.sees("anyway? [y/N] ").contains("has a field \"mail\""));
        person.types(&format!("{reply}\r"));
        person.sees(":shop> ");
        assert_eq!(zip(&node).await, expected);
    }
    person.leaves();
}
