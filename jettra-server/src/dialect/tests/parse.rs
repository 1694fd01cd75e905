use super::*;
use crate::dialect::Modification;

fn shown(json: &[u8]) -> String {
    String::from_utf8_lossy(json).into_owned()
}

/// Parses a write statement and summarizes it in one line.
fn written(text: &str, parameters: &[&str]) -> String {
    match parsed(text, parameters).unwrap_or_else(|error| panic!("{text}: {error}")) {
        Statement::Insert { collection, documents } => {
            format!(
                "insert {collection} {}",
                documents.iter().map(|document| shown(document)).collect::<Vec<_>>().join(" ")
            )
        }
        Statement::Modify { collection, modification } => {
            let Modification { condition, change, is_many, is_upsert, .. } = *modification;
            let Some(change) = change else {
                return format!("delete {collection} {} {is_many}", shown(&condition.filter().to_json()));
            };
            let change = match change {
                Change::Operators(json) => shown(&json),
                Change::Replacement(json) => format!("replace {}", shown(&json)),
                Change::Filtered { .. } | Change::Pipeline(_) => panic!("SQL has no such change"),
                Change::Assignments(assignments) => {
                    shown(&assignments.update().apply(br#"{"_id":"x","a":1,"b":{"c":2}}"#, 0).unwrap())
                }
            };
            format!("update {collection} {} {change} {is_many} {is_upsert}", shown(&condition.filter().to_json()))
        }
        Statement::CreateIndex { collection, index } => format!(
            "index {collection} {} {:?} {} {} {:?} {:?}",
            shown(&index.keys.to_json()),
            index.name,
            index.is_unique,
            index.is_sparse,
            index.filter.map(|filter| shown(&filter.to_json())),
            index.expire_after_seconds
        ),
        Statement::DropIndex { collection, index } => format!("drop {collection} {index:?}"),
        other => format!("{other:?}"),
    }
}

#[test]
fn statements_that_write() {
    for (text, want) in table(
        r#"
        INSERT INTO c (a, b.c) VALUES (1, 'x'), (-2.50, NULL)
            → insert c {"a":1,"b":{"c":"x"}} {"a":-2.50,"b":{"c":null}}
        insert into "my c" (_id, b.c, `b.d`, e) values ("u1", TRUE, 1 + 1, 'it''s')
            → insert my c {"_id":"u1","b":{"c":true,"d":2},"e":"it's"}
        INSERT INTO c DOC {"a": 1.50, b: [1, 2,],} → insert c {"a":1.50,"b":[1,2]}
        UPDATE c SET a = 5, b.c = 'x' WHERE a > 1 → update c {"a":{"$gt":1}} {"$set":{"a":5,"b.c":"x"}} true false
        UPDATE c AS x SET x.a = x.a + 1, b = b.c, d = "text" WHERE TRUE
            → update c {} {"_id":"x","a":2,"b":2,"d":"text"} true false
        UPDATE c SET a = a + 1, b = a WHERE TRUE; → update c {} {"_id":"x","a":2,"b":1} true false
        DELETE FROM c WHERE a = 1 AND LOWER(b) = 'x' → delete c {"a":1} true
        DELETE FROM c WHERE TRUE → delete c {} true
        CREATE UNIQUE INDEX i ON c (a, b.c DESC) → index c {"a":1,"b.c":-1} Some("i") true false None None
        CREATE INDEX ON c (lines.0.sku) → index c {"lines.0.sku":1} None false false None None
        DROP INDEX i ON c → drop c Name("i")
        DROP INDEX IF EXISTS i ON c → drop c Name("i")
        "#,
    ) {
        assert_eq!(written(text, &[]), want, "{text}");
        assert!(parsed(text, &[]).unwrap().writes());
    }
    assert_eq!(
        written("INSERT INTO c (a, b) VALUES (?, $2)", &[r#"{"x": [1]}"#, "\"y\""]),
        r#"insert c {"a":{"x":[1]},"b":"y"}"#
    );
    let Statement::Modify { modification, .. } = parsed("DELETE FROM c WHERE a = 1 AND LOWER(b) = 'x'", &[]).unwrap()
    else {
        panic!()
    };
    let condition = modification.condition;
    let holds = |document: &'static str| condition.holds(&Bytes::from_static(document.as_bytes())).unwrap();
    assert!(holds(r#"{"a":1,"b":"X"}"#) && !holds(r#"{"a":1,"b":"y"}"#) && !holds(r#"{"a":[1],"b":"X"}"#));
}

#[test]
fn statements_that_read() {
    let Statement::Explain(explained) = parsed("EXPLAIN SELECT * FROM c WHERE a = 1 ORDER BY b", &[]).unwrap() else {
        panic!()
    };
    let Statement::Select(select) = *explained else { panic!() };
    let Scan { collection, filter, sort, .. } = select.scan().unwrap();
    assert_eq!(format!("{collection} {} {}", shown(&filter.to_json()), shown(&sort.to_json())), r#"c {"a":1} {"b":1}"#);
    let Statement::Aggregate { scan, pipeline } =
        parsed("AGGREGATE IN orders PIPELINE [ {$match: {a: 1}} ]", &[]).unwrap()
    else {
        panic!()
    };
    assert_eq!((&*scan.collection, pipeline.stages[0].label.name()), ("orders", "0.$match"));
    for text in [
        "  -- note\n SELECT * FROM c",
        "/* x */ select * from c;",
        "find in c",
        "FIND IN c ORDER BY a LIMIT 5",
        "SELECT ALL a FROM c",
    ] {
        assert!(!parsed(text, &[]).unwrap_or_else(|error| panic!("{text}: {error}")).writes(), "{text}");
    }
}

#[test]
fn whatever_is_not_served_is_named() {
    for (text, told) in table(
        r#"
        DELETE FROM users → delete without a condition; add WHERE, or WHERE TRUE for all
        UPDATE users SET a = 1 → update without a condition; add WHERE, or WHERE TRUE for all
        SELECT a FROM c WHERE b IN (SELECT * FROM d) → exactly one column
        ALTER TABLE c ADD x INT → ALTER is not supported
        CREATE TABLE c (a INT) → CREATE TABLE is not supported; a collection is created by its first document
        CREATE VIEW v AS SELECT 1 → CREATE VIEW is not supported
        DROP TABLE c → DROP TABLE is not supported; use db.c.drop()
        BEGIN → use POST /api/tx/begin
        SELECT TOP 5 a FROM c → TOP is not supported; use LIMIT
        SELECT a FROM c FETCH FIRST 5 ROWS ONLY → FETCH is not supported; use LIMIT
        SELECT a FROM c FOR UPDATE → FOR UPDATE is not supported
        SELECT DISTINCT ON (a) a FROM c → DISTINCT ON is not supported
        SELECT c.a FROM c NATURAL JOIN d → NATURAL JOIN is not supported
        SELECT c.a FROM c JOIN d ON c.a = e.b JOIN e ON e.x = d.x → ON names a collection that is joined only later
        SELECT a.x FROM c a JOIN d a ON a.x = a.y → two collections are called a
        SELECT ABS(a) FILTER (WHERE a > 1) FROM c → FILTER without an aggregate is not supported
        SELECT * FROM c GROUP BY a → * is not allowed with GROUP BY or aggregates
        SELECT a FROM c GROUP BY COUNT(*) → there are no groups
        SELECT a FROM c WHERE COUNT(*) > 1 → use HAVING
        SELECT SUM(COUNT(*)) FROM c → cannot be nested in an aggregate
        SELECT SUM(a, b) FROM c → SUM takes one value
        SELECT a FROM c ORDER BY 'x' → cannot order or group by a constant
        SELECT *, a FROM c ORDER BY 1 → there is no column 1
        SELECT a FROM c ORDER BY 2 → there is no column 2
        SELECT a FROM c LIMIT -1 → LIMIT takes a non-negative integer
        SELECT a FROM c LIMIT a → a constant is required here
        SELECT FOO(a) FROM c → the function FOO is not supported
        SELECT NOW(1) FROM c → NOW does not take 1
        SELECT ROUND(1, 2, 3) FROM c → ROUND does not take 3 values
        SELECT a[0] FROM c → a subscript is not supported; places of arrays count from 0 in paths: lines.0.sku
        SELECT a -> 'b' FROM c → operator -> is not supported
        SELECT a FROM c WHERE a SIMILAR TO 'x' → SIMILAR TO is not supported
        SELECT a FROM c WHERE a REGEXP 'x' → REGEXP is not supported
        SELECT a FROM c WHERE a > ALL(b) → ALL is not supported
        SELECT CAST(a AS UUID) FROM c → CAST to UUID is not supported
        SELECT users.name FROM users u → users is called u here: write u.name
        SELECT a FROM x.y → is not a collection of this database
        SELECT a FROM c WHERE b LIKE 'x\' → ends with its escape
        SELECT a FROM c WHERE b = 1 / 0 → division by 0
        SELECT a FROM c; DELETE FROM c WHERE TRUE → one statement at a time
        SELECT a b c FROM d → expected the end of the statement, found c
        SELECT a FROM → found the end
        SELECT a FROM c WHERE a = 'x → unterminated string
        SELECT * → SELECT * requires a collection
        FIND users → FIND takes a collection: FIND IN c
        FIND IN c GROUP BY a → GROUP BY in FIND is not supported; use SELECT
        FIND IN c JOIN d ON c.a = d.a → JOIN in FIND is not supported; use SELECT
        AGGREGATE IN c → expected PIPELINE, found the end
        AGGREGATE IN c PIPELINE {} → a list of stages
        INSERT INTO c DOC [1] → a document in braces
        INSERT INTO c VALUES (1) → INSERT requires column names
        INSERT INTO c (a) VALUES (1, 2) → a row has 2 values for 1 names
        INSERT INTO c (a) VALUES (b) → b is a name, but a constant is required here
        INSERT INTO c (a, a.b) VALUES (1, 2) → a.b is listed twice, or overlaps another path
        INSERT INTO c (a) VALUES (1) ON CONFLICT DO NOTHING → conflict handling is not supported
        INSERT INTO c (a) VALUES (1) RETURNING SUM(a) → there are no groups
        UPDATE c SET _id = 'x' WHERE TRUE → an _id never changes
        UPDATE c SET a.b = 1, a = 2 WHERE TRUE → a is set twice, or overlaps another path
        UPDATE c SET a = 1 WHERE TRUE LIMIT 1 → LIMIT in UPDATE is not supported
        UPDATE IN c SET a = 1 WHERE TRUE → remove IN
        UPDATE c JOIN d ON c.a = d.a SET a = 1 WHERE TRUE → JOIN in a statement that writes is not supported
        DELETE FROM c USING d WHERE c.a = d.a → USING is not supported
        DROP INDEX i → specify the collection
        CREATE INDEX i ON c (LOWER(a)) → an index takes fields
        CREATE INDEX IF NOT EXISTS i ON c (a) → IF NOT EXISTS is not supported; creating an existing index succeeds
        EXPLAIN ANALYZE SELECT a FROM c → this form of EXPLAIN
        EXPLAIN INSERT INTO c (a) VALUES (1) → EXPLAIN of this statement is not supported
        HELLO → a command begins with SELECT
        "#,
    ) {
        refuses(text, told);
    }
}

#[test]
fn errors_name_line_and_column() {
    refuses("", "a command begins with SELECT");
    for (text, line, column) in [
        ("SELECT a\nFROM c WHERE\n  b = , 5", 3, 7),
        ("SELECT a FROM c\nWHERE a = 'ä' AND FOO(b)", 2, 19),
        ("SELECT a FROM c NATURAL JOIN d", 1, 17),
        ("db.c.find({\n a: 1,\n b: $x})", 3, 5),
        ("db.c.find({a: {$gtt: 1}})", 1, 11),
        ("SELECT a FROM", 1, 14),
    ] {
        let error = parsed(text, &[]).unwrap_err();
        let place = ["line", "column"].map(|name| error.detail(name).and_then(|value| value.as_u64()));
        assert_eq!(place, [Some(line), Some(column)], "{text}: {error}");
    }
    assert_eq!(
        parsed("db.c.find({a: {$gtt: 1}})", &[]).unwrap_err().detail("at").and_then(|at| at.as_str()),
        Some("a.$gtt")
    );
}

#[test]
fn what_nests_deeply_or_is_long_is_an_error() {
    let n = 3_000;
    let repeated = |before: &str, one: &str, after: &str, times: usize| format!("{before}{}{after}", one.repeat(times));
    for text in [
        format!("SELECT {}1{} FROM c", "(".repeat(n), ")".repeat(n)),
        repeated("SELECT a FROM c WHERE ", "NOT ", "a", n),
        repeated("SELECT a FROM c WHERE a", " IS NULL", "", n),
        repeated("SELECT ", "- ", "1 FROM c", n),
        repeated("SELECT ", "CASE WHEN ", "1 FROM c", n),
        repeated("SELECT ", "f(", "1 FROM c", n),
        repeated("SELECT a FROM ", "(", "c", n),
        repeated("SELECT ", "(SELECT ", "1", n),
        repeated("SELECT a", "+1", " FROM c", 30_000),
        repeated("SELECT a FROM c", " UNION SELECT a FROM c", "", 2_500),
        repeated("SELECT a FROM c", " JOIN c ON a = b", "", 900),
        repeated("db.c.find(", "[", ")", 30_000),
        repeated("db.c.find(", "{a:", ")", 20_000),
        repeated("INSERT INTO c DOC ", "[", "", 60_000),
        repeated("db.c.find(", "NumberLong(", ")", 5_000),
        repeated("db.c.find(", "1,", ")", 100_000),
        repeated("db", ".c", ".find()", 100_000),
        "SELECT a FROM c WHERE a = 'x".to_owned() + &"x".repeat(70_000),
    ] {
        let cut = text.chars().take(60).collect::<String>();
        // Use a small stack, as a worker thread may have.
        let check = move || parsed(&text, &[]).map(|_| ()).unwrap_err().message().to_owned();
        let message = std::thread::Builder::new().stack_size(1 << 20).spawn(check).unwrap().join().unwrap();
        assert!(!message.is_empty(), "{cut}");
    }
    for text in [
        format!("SELECT a FROM c WHERE a{}", " BETWEEN 1 AND 2".repeat(45)),
        format!("SELECT {}a{} AS x FROM c", "NULLIF(".repeat(40), ", 1)".repeat(40)),
        format!("SELECT {}a{} AS x FROM c", "CASE ".repeat(40), " WHEN 1 THEN 1 WHEN 2 THEN 2 END".repeat(40)),
    ] {
        parsed(&text, &[]).unwrap_or_else(|error| panic!("{text}: {error}"));
    }
    let long = format!("SELECT 1{} + a AS n FROM c ORDER BY n{}", " + 1".repeat(1_000), ", n".repeat(900));
    assert!(parsed(&long, &[]).unwrap_err().message().contains("too often"));
    let many = format!("SELECT a FROM c WHERE a = 0{}", " OR a = 1".repeat(990));
    assert!(parsed(&many, &[]).is_ok(), "many conditions are no depth");
    let sum = format!("SELECT 1{} AS n FROM c", " + 1".repeat(1_900));
    assert_eq!(run(&Memory::of(&[("c", &[r#"{"_id":"1"}"#])]), &sum, &[]).unwrap(), r#"{"n":1901}"#);
    let rows = format!("INSERT INTO c (a) VALUES (1){}", ", (1)".repeat(9_999));
    assert!(matches!(parsed(&rows, &[]), Ok(Statement::Insert { documents, .. }) if documents.len() == 10_000));
}

/// An overflow depends on how much stack is left at a level, so the size of the stack varies too.
#[test]
fn nested_queries_fit_any_stack() {
    let forms = [
        "SELECT (?) AS n",
        "SELECT n FROM c WHERE n IN (?)",
        "SELECT n FROM (?) t",
        "SELECT n FROM c WHERE EXISTS (?)",
    ];
    for form in forms {
        for kib in (1024..1280).step_by(32) {
            let check = move || {
                let text = (0..20).fold("SELECT n FROM c".to_owned(), |inner, _| form.replace('?', &inner));
                run(&Memory::of(&[("c", &[r#"{"_id":"1","n":1}"#])]), &text, &[]).unwrap()
            };
            let rows = std::thread::Builder::new().stack_size(kib << 10).spawn(check).unwrap().join().unwrap();
            assert_eq!(rows, r#"{"n":1}"#, "{form}");
        }
    }
}

#[test]
fn the_default_name_of_a_nested_column_is_redacted() {
    let statement = parsed("SELECT * FROM (SELECT a, 'secret', 42 FROM c) x", &[]).unwrap();
    let Statement::Select(select) = statement else { panic!("not a SELECT") };
    assert_eq!(select.redacted(), "a, column2, column3 FROM (SELECT a, ?, ? FROM c)");
}
