use proptest::prelude::*;

use super::*;

/// Random sequences of tokens from all three languages.
fn command() -> impl Strategy<Value = String> {
    let word = prop::sample::select(vec![
        "SELECT",
        "FROM",
        "WHERE",
        "c",
        "a.b",
        "a",
        "*",
        "(",
        ")",
        ",",
        "=",
        "<",
        "AND",
        "OR",
        "NOT",
        "IN",
        "LIKE",
        "'x%'",
        "\"q\"",
        "1",
        "-2.5",
        "NULL",
        "IS",
        "BETWEEN",
        "GROUP BY",
        "ORDER BY",
        "LIMIT",
        "COUNT(*)",
        "SUM(a)",
        "JOIN",
        "ON",
        "u",
        "AS",
        "CASE WHEN",
        "THEN",
        "ELSE",
        "END",
        "CAST(a AS INT)",
        "INSERT INTO",
        "VALUES",
        "UPDATE",
        "SET",
        "DELETE FROM",
        "CREATE INDEX",
        "FIND IN",
        "DOC",
        "{a:1}",
        "[",
        "]",
        "{",
        "}",
        ":",
        "?",
        "$1",
        "db.c.find(",
        "db.c.updateOne(",
        ".sort({a:1})",
        "/x/i",
        "ISODate(",
        "ANY(a)",
        "||",
        "+",
        "/",
        "%",
        "HAVING",
        "DISTINCT",
        "::int",
        ";",
        "--",
        "/*",
        "\\",
        "é",
        "\u{0}",
        "'",
    ]);
    let begin = prop::sample::select(vec![
        "SELECT a FROM c WHERE ",
        "SELECT ",
        "FIND IN c ",
        "db.c.find(",
        "INSERT INTO c (a) VALUES (",
        "INSERT INTO c DOC ",
        "UPDATE c SET ",
        "DELETE FROM c WHERE ",
        "CREATE INDEX ",
        "AGGREGATE IN c PIPELINE ",
        "",
    ]);
    (begin, prop::collection::vec(word, 0..14)).prop_map(|(begin, words)| format!("{begin}{}", words.join(" ")))
}

/// A random condition on the fields `a` and `b` and on some nested paths.
fn condition() -> impl Strategy<Value = String> {
    let field = || prop::sample::select(vec!["a", "b", "c.d", "a.0", "a.d"]);
    let constant = || prop::sample::select(vec!["1", "2", "'x'", "'xy'", "TRUE", "NULL", "1.0"]);
    let relation = prop::sample::select(vec!["=", "<>", "<", "<=", ">", ">="]);
    let leaf = prop_oneof![
        (field(), relation, constant()).prop_map(|(a, relation, b)| format!("{a} {relation} {b}")),
        (field(), constant(), constant()).prop_map(|(a, b, c)| format!("{a} IN ({b}, {c})")),
        (field(), constant(), constant()).prop_map(|(a, b, c)| format!("{a} BETWEEN {b} AND {c}")),
        (field(), prop::sample::select(vec!["x%", "x", "_%", "%y", "x_"]))
            .prop_map(|(a, pattern)| format!("{a} LIKE '{pattern}'")),
        (constant(), field()).prop_map(|(a, b)| format!("{a} = ANY({b})")),
        field().prop_map(|a| format!("{a} IS NULL")),
        field().prop_map(|a| format!("{a} IS NOT NULL")),
        field().prop_map(str::to_owned),
    ];
    leaf.prop_recursive(3, 8, 2, |inner| {
        prop_oneof![
            (inner.clone(), inner.clone()).prop_map(|(a, b)| format!("({a} AND {b})")),
            (inner.clone(), inner.clone()).prop_map(|(a, b)| format!("({a} OR {b})")),
            inner.prop_map(|a| format!("NOT ({a})")),
        ]
    })
}

fn document() -> impl Strategy<Value = String> {
    let value = prop::sample::select(vec![
        "1",
        "2",
        "null",
        "\"x\"",
        "\"xy\"",
        "true",
        "[1,null]",
        "[\"x\"]",
        "[{\"d\":1}]",
        "{\"d\":2}",
        "[]",
        "[{\"d\":null},{\"d\":\"x\"}]",
        "[true]",
    ]);
    let members = prop::collection::btree_map(prop::sample::select(vec!["a", "b", "c"]), value, 0..4);
    members.prop_map(|members| {
        let members = members.iter().map(|(name, value)| format!(",\"{name}\":{value}")).collect::<String>();
        format!("{{\"_id\":\"1\"{members}}}")
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(256, 2_000)))]

    #[test]
    fn no_text_makes_it_panic(text in ".{0,60}", command in command()) {
        parsed(&text, &[]).ok();
        let memory = Memory::of(&[("c", &[r#"{"_id":"1","a":1,"b":"x"}"#, r#"{"_id":"2","a":[1,{"b":2}]}"#])]);
        if let Ok(Statement::Select(_)) = parsed(&command, &[]) {
            // It asserts that every row is compact JSON.
            run(&memory, &command, &[]).ok();
        }
    }

    #[test]
    fn a_filter_never_loses_a_row(condition in condition(), document in document()) {
        let text = format!("DELETE FROM t WHERE {condition}");
        let Statement::Modify { modification, .. } = parsed(&text, &[]).unwrap() else { panic!() }; let condition = modification.condition;
        let document = Bytes::from(document);
        if condition.holds(&document).unwrap() {
            prop_assert!(condition.filter().matches(&document).unwrap(), "{} {:?}", text, condition.filter());
        }
    }
}
