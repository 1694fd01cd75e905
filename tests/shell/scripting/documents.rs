//! The commands that take an id never destroy a document by mistake.

use super::{MODELS, node_with_both_models};

const ANN: &str = r#"{"_id":"a","name":"Ann","address":{"city":"Köln"}}"#;

#[tokio::test(flavor = "multi_thread")]
async fn an_existing_id_an_operator_or_a_filter_changes_nothing() {
    let (_node, user) = node_with_both_models().await;
    for model in MODELS {
        user.value(model, &format!("insert c {ANN}")).await;

        for (command, code, remedy) in [
            ("insert c {_id: 'a', name: 'Bob'}", 6, "use: update <col> <id>"),
            ("insert c [{_id: 'b'}, {_id: 'a'}]", 6, "error: "),
            ("insert c [{_id: 'b'}, {_id: 'b'}]", 6, "error: "),
            ("update c a {$set: {name: 'Eve'}}", 1, "db.<col>.updateOne"),
            ("patch c a {name: 'Eve', $inc: {n: 1}}", 1, "db.<col>.updateOne"),
            ("patch c a {'address.city': 'Bonn'}", 1, "nest the objects"),
            ("update c {name: 'Ann'} {name: 'Eve'}", 1, "db.c.updateOne"),
            ("update empty {name: 'Ann'} {name: 'Eve'}", 1, "db.empty.updateOne"),
            ("patch c {_id: 'a'} {name: 'Eve'}", 1, "db.c.updateOne"),
            ("delete c {}", 1, "db.c.deleteOne"),
            (r#"delete c '{"name":"Ann"}'"#, 1, "db.c.deleteOne"),
            ("delete c $filter", 1, "db.c.deleteOne"),
            ("delete c ['a']", 1, "db.c.deleteOne"),
            ("get c {name: 'Ann'}", 1, "find c <filter>"),
            ("history c {name: 'Ann'}", 1, "find c <filter>"),
        ] {
            user.run(&["--db", model, "--argjson", "filter", r#"{"name":"Ann"}"#, "-c", command])
                .await
                .fails(code, remedy);
        }
        assert_eq!(user.value(model, "find c; count empty").await, format!("{ANN}\n0"));
    }

    // These only resemble the mistakes.
    let script =
        "insert c []; update c {3F25-04E0} {$schema: 's', 'example.com': 1}; patch c {3F25-04E0} {'example.com': 2}
                  insert c {_id: '{n: 1}'}; update c '{n: 1}' {m: 1}; delete c '{n: 1}'; delete c '{n: 1}'; count c";
    assert_eq!(user.value("json", script).await, "2");

    let script =
        "delete days {day: 1}; insert days {_id: {day: 1}}; update days {day: 2} {n: 1}; patch days {day: 1} {n: 2}
                  delete days {day: 3}; SELECT SUM(n) FROM days";
    assert_eq!(user.value("bson", script).await, "3");
}
