use super::*;

#[test]
fn the_examples_of_the_contract() {
    let memory = shop();
    for (text, want) in [
        (
            r#"FIND IN users WHERE address.city = "New York""#,
            r#"{"_id":"u1","name":"Alice","age":30,"address":{"city":"New York"},"tags":["a","b"],"active":true}"#,
        ),
        (
            "SELECT u.name, COUNT(*) AS n, SUM(o.total) AS sum FROM orders o JOIN users u ON o.user_id = u._id \
             GROUP BY u.name ORDER BY sum DESC",
            r#"{"name":"Bob","n":1,"sum":9007199254740993} {"name":"Alice","n":2,"sum":30.50}"#,
        ),
        (
            "SELECT * FROM users WHERE age = 30",
            r#"{"_id":"u1","name":"Alice","age":30,"address":{"city":"New York"},"tags":["a","b"],"active":true}"#,
        ),
        ("SELECT _id FROM nothing", ""),
    ] {
        assert_eq!(run(&memory, text, &[]).unwrap(), want, "{text}");
    }
}

#[test]
fn columns_have_names() {
    let memory = shop();
    for (list, want) in table(
        r#"
        name, address.city, age + 1, COUNT → {"name":"Alice","city":"New York","age + 1":31,"COUNT":null}
        age AS a, 1 b, 'x' AS "the x" → {"a":30,"b":1,"the x":"x"}
        u.name, u.* → {"name":"Alice","_id":"u1","age":30,"address":{"city":"New York"},"tags":["a","b"],"active":true}
        *, age * 2 AS age
            → {"_id":"u1","name":"Alice","address":{"city":"New York"},"tags":["a","b"],"active":true,"age":60}
        u.u, u → {"u":null,"u_2":null}
        "#,
    ) {
        let text = format!("SELECT {list} FROM users AS u LIMIT 1");
        assert_eq!(run(&memory, &text, &[]).unwrap(), want, "{list}");
    }
}

#[test]
fn rows_are_put_into_groups() {
    let memory = shop();
    for (text, want) in table(
        r#"
        SELECT COUNT(*) FROM users → {"COUNT(*)":4}
        SELECT COUNT(*) AS n, COUNT(nick) AS k, MIN(age) AS a, MAX(name) AS b FROM users
            → {"n":4,"k":1,"a":25.5,"b":"Dora_1"}
        SELECT COUNT(*) AS n, SUM(total) AS s, AVG(total) AS a, MIN(total) AS m FROM orders WHERE total > 1e20
            → {"n":0,"s":null,"a":null,"m":null}
        SELECT SUM(total) AS s, AVG(total) AS a FROM orders WHERE user_id = 'u1' → {"s":30.50,"a":15.25}
        SELECT COUNT(DISTINCT user_id) AS u, COUNT(user_id) AS n FROM orders → {"u":3,"n":4}
        SELECT user_id, COUNT(*) AS n FROM orders GROUP BY user_id ORDER BY n DESC, user_id
            → {"user_id":"u1","n":2} {"user_id":null,"n":1} {"user_id":"gone","n":1} {"user_id":"u2","n":1}
        SELECT user_id FROM orders GROUP BY user_id HAVING COUNT(*) > 1 → {"user_id":"u1"}
        SELECT user_id, SUM(total) AS total FROM orders GROUP BY 1 HAVING total > 20 ORDER BY 2
            → {"user_id":"u1","total":30.50} {"user_id":"u2","total":9007199254740993}
        SELECT LOWER(address.city) AS c, COUNT(*) AS n FROM users GROUP BY c ORDER BY c
            → {"c":null,"n":1} {"c":"new york","n":2} {"c":"paris","n":1}
        SELECT LENGTH(name) + 1 AS l, MAX(age) AS m FROM users WHERE _id < 'u3' GROUP BY LENGTH(name)
            → {"l":6,"m":30} {"l":4,"m":25.5}
        SELECT LOWER(city) AS city, COUNT(*) AS n FROM cities GROUP BY city
            → {"city":"oslo","n":2} {"city":"oslo","n":1}
        SELECT 5 AS five FROM users HAVING COUNT(*) = 4 → {"five":5}
        SELECT user_id FROM orders GROUP BY user_id ORDER BY COUNT(*) DESC LIMIT 1 → {"user_id":"u1"}
        SELECT SUM(CASE WHEN total > 10 THEN 1 ELSE 0 END) * 2 AS x FROM orders → {"x":6}
        "#,
    ) {
        assert_eq!(run(&memory, text, &[]).unwrap_or_else(|error| panic!("{text}: {error}")), want, "{text}");
    }
}

#[test]
fn collections_are_joined() {
    let memory = shop();
    for (text, want) in table(
        r#"
        SELECT o._id, u.name FROM orders o JOIN users u ON o.user_id = u._id
            → {"_id":"o1","name":"Alice"} {"_id":"o2","name":"Alice"} {"_id":"o3","name":"Bob"}
        SELECT _id, name FROM orders o JOIN users u ON o.user_id = u._id
            → _id may be of either collection: write o._id or u._id
        SELECT o._id AS o, u.name FROM orders o LEFT JOIN users u ON u._id = o.user_id AND u.age > 26 ORDER BY o DESC
            → {"o":"o5","name":null} {"o":"o4","name":null} {"o":"o3","name":null} {"o":"o2","name":"Alice"} {"o":"o1","name":"Alice"}
        SELECT o._id FROM orders o LEFT JOIN users u ON u._id = o.user_id WHERE u._id IS NULL
            → {"_id":"o4"} {"_id":"o5"}
        SELECT u.name, COUNT(o._id) AS n FROM users u LEFT JOIN orders o ON o.user_id = u._id GROUP BY u.name
            → {"name":"Alice","n":2} {"name":"Bob","n":1} {"name":"Carl","n":0} {"name":"Dora_1","n":0}
        SELECT * FROM orders o JOIN users u ON o.user_id = u._id WHERE u.name = 'Bob'
            → {"o":{"_id":"o3","user_id":"u2","total":9007199254740993},"u":{"_id":"u2","name":"Bob","age":25.5,"address":{"city":"Paris"},"tags":["b",null],"active":false}}
        SELECT o.*, u.name FROM orders o LEFT JOIN users u ON o.user_id = u._id WHERE o._id = 'o5'
            → {"o":{"_id":"o5","user_id":"gone","total":1},"name":null}
        SELECT a._id AS a, b._id AS b, c.name FROM orders a JOIN orders b ON a.user_id = b.user_id JOIN users c ON c._id = b.user_id WHERE a._id < b._id
            → {"a":"o1","b":"o2","name":"Alice"}
        SELECT o._id FROM orders o JOIN users u ON UPPER(u._id) = UPPER(o.user_id) AND u.age < 30 → {"_id":"o3"}
        "#,
    ) {
        for is_indexed in [false, true] {
            *memory.is_indexed.lock() = is_indexed;
            match run(&memory, text, &[]) {
                Ok(rows) => assert_eq!(rows, want, "{text}"),
                Err(error) => assert!(error.message().contains(want), "{text}: {error}"),
            }
        }
    }
}

#[test]
fn rows_come_in_order() {
    let memory = Memory::of(&[(
        "c",
        &[
            r#"{"_id":"1","a":2,"b":1}"#,
            r#"{"_id":"2","a":null,"b":3}"#,
            r#"{"_id":"3","b":2}"#,
            r#"{"_id":"4","a":null,"b":1}"#,
            r#"{"_id":"5","a":"x"}"#,
            r#"{"_id":"6","a":1.0,"b":7}"#,
            r#"{"_id":"7","a":[0,9],"b":7}"#,
            r#"{"_id":"8","a":1,"b":6}"#,
        ],
    )]);
    for (order, want) in table(
        r#"
        ORDER BY a, b → 4 3 2 7 8 6 1 5
        ORDER BY a DESC, b DESC → 5 7 1 6 8 2 3 4
        ORDER BY a DESC, b → 5 7 1 8 6 4 3 2
        ORDER BY a, b LIMIT 3 → 4 3 2
        ORDER BY a, b LIMIT 2 OFFSET 1 → 3 2
        ORDER BY a NULLS LAST, b → 7 8 6 1 5 4 3 2
        ORDER BY a DESC NULLS FIRST, b LIMIT 4 → 4 3 2 5
        ORDER BY b + 1 DESC LIMIT 3 → 6 7 8
        ORDER BY b, _id DESC → 5 4 1 3 2 8 7 6
        ORDER BY 1 DESC LIMIT 2 → 8 7
        LIMIT 0 →
        LIMIT 2 → 1 2
        LIMIT 3, 2 → 4 5
        OFFSET 6 → 7 8
        ORDER BY a LIMIT ? → 3
        ORDER BY a, a DESC, b LIMIT 1 → 4
        "#,
    ) {
        let parameters: &[&str] = if order.contains('?') { &["1"] } else { &[] };
        let text = format!("SELECT _id FROM c {order}");
        *memory.is_indexed.lock() = true;
        let rows =
            |memory: &Memory| run(memory, &text, parameters).unwrap().replace(r#"{"_id":""#, "").replace("\"}", "");
        let by_index = rows(&memory);
        *memory.is_indexed.lock() = false;
        let in_memory = rows(&memory);
        assert_eq!(by_index, want, "{order} by an index");
        // The two plans may break ties differently. Only the order by `a` alone has ties.
        if order != "ORDER BY a LIMIT ?" {
            assert_eq!(in_memory, want, "{order} in memory");
        }
    }
    memory.asked();
    *memory.is_indexed.lock() = true;
    run(&memory, "SELECT b FROM c WHERE a > 1 AND b IN (1, 2) AND a + b > 0 ORDER BY a DESC, b", &[]).unwrap();
    assert_eq!(memory.asked(), [r#"c {"a":{"$gt":1},"b":{"$in":[1,2]}} {"a":-1,"b":1}"#]);
}

#[test]
fn equal_rows_are_one() {
    let memory = Memory::of(&[(
        "c",
        &[r#"{"_id":"1","a":1,"b":2}"#, r#"{"_id":"2","a":1.0,"b":1}"#, r#"{"_id":"3","a":null}"#, r#"{"_id":"4"}"#],
    )]);
    for (text, want) in table(
        r#"
        SELECT DISTINCT a FROM c → {"a":1} {"a":null}
        SELECT DISTINCT a FROM c ORDER BY a → {"a":null} {"a":1}
        SELECT DISTINCT a FROM c ORDER BY a DESC LIMIT 1 → {"a":1}
        SELECT DISTINCT a, b FROM c WHERE a = 1 ORDER BY b → {"a":1.0,"b":1} {"a":1,"b":2}
        SELECT DISTINCT a FROM c ORDER BY b → SELECT DISTINCT can be ordered only by its columns
        SELECT COUNT(DISTINCT a) AS n, SUM(DISTINCT a) AS s FROM c → {"n":1,"s":1}
        "#,
    ) {
        match run(&memory, text, &[]) {
            Ok(rows) => assert_eq!(rows, want, "{text}"),
            Err(error) => assert!(error.message().contains(want), "{text}: {error}"),
        }
    }
}

#[test]
fn parameters_are_values() {
    let memory = shop();
    for (text, parameters, want) in [
        ("SELECT _id FROM users WHERE age = ? AND name = ?", &["30", "\"Alice\""][..], r#"{"_id":"u1"}"#),
        ("SELECT _id FROM users WHERE name = $2 AND age = $1", &["30", " \"Alice\""], r#"{"_id":"u1"}"#),
        ("SELECT _id FROM users WHERE _id = ANY($1)", &[r#"["u1", "u3", null]"#], r#"{"_id":"u1"} {"_id":"u3"}"#),
        ("SELECT _id FROM users WHERE tags = ?", &[r#"["a", "b"]"#], r#"{"_id":"u1"}"#),
        ("SELECT _id FROM users WHERE nick = ?", &["null"], ""),
        ("FIND IN users WHERE _id = ? AND FALSE", &["\"u1\""], ""),
        ("SELECT _id FROM users WHERE age = ?", &[], "parameter 1 is missing"),
        ("SELECT _id FROM users WHERE age = ?", &["1", "2"], "parameter 2 is not used"),
        ("SELECT _id FROM users WHERE age = $0", &["1"], "$0 is not a parameter"),
        ("db.users.find()", &["1"], "parameter 1 is not used"),
    ] {
        match run(&memory, text, parameters) {
            Ok(rows) => assert_eq!(rows, want, "{text}"),
            Err(error) => assert!(error.message().contains(want), "{text}: {error}"),
        }
    }
}

#[test]
fn many_rows_read_the_other_collection_once() {
    let documents: Vec<String> = (0..1_500).map(|n| format!(r#"{{"_id":"{n:04}","other":"{}"}}"#, n % 5)).collect();
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let memory = Memory::of(&[("many", &documents), ("few", &[r#"{"_id":"1"}"#, r#"{"_id":"3"}"#])]);
    *memory.is_indexed.lock() = true;
    let rows = run(&memory, "SELECT COUNT(*) AS n FROM many JOIN few ON many.other = few._id", &[]).unwrap();
    assert_eq!((rows, memory.asked().len()), (r#"{"n":600}"#.to_owned(), 1 + 1_000 + 1));
}

#[test]
fn spilling_changes_no_row_and_no_order() {
    use crate::query::memory::tests::{assert_unused, small_pool};

    let document = |n: usize| {
        format!(r#"{{"_id":"{n}","a":"{}{}","b":{},"g":{}}}"#, n * 37 % 401, "x".repeat(400), n % 211, n % 3)
    };
    let documents: Vec<String> = (0..600).map(document).collect();
    let memory = Memory::of(&[("c", &documents.iter().map(String::as_str).collect::<Vec<_>>())]);
    let (pool, without_disk) = (small_pool(), Pool::new(256 << 10, None));
    for text in [
        "SELECT _id, a FROM c ORDER BY g DESC",
        "SELECT _id, a FROM c ORDER BY a LIMIT 150 OFFSET 20",
        "SELECT a, g, COUNT(*), COUNT(z), SUM(b), SUM(z), AVG(b > 9), MAX(_id) FROM c GROUP BY a, g",
        "SELECT COUNT(DISTINCT a), SUM(DISTINCT b), COUNT(DISTINCT z), MIN(a), COUNT(*) FROM c",
        "SELECT g, COUNT(DISTINCT a), SUM(b) FROM c GROUP BY g",
        "SELECT x._id AS one, y._id AS other FROM c x LEFT JOIN c y ON x.a = y.a AND y.g = 1",
        "SELECT DISTINCT a FROM c",
        "SELECT DISTINCT a FROM c ORDER BY a DESC",
    ] {
        assert!(run_within(&pool, &memory, text, &[]).unwrap() == run(&memory, text, &[]).unwrap(), "{text}");
        assert!(run_within(&without_disk, &memory, text, &[]).is_err(), "{text} does not spill");
        assert_unused(&pool);
    }
    for text in ["SELECT _id FROM c ORDER BY a LIMIT 2", "SELECT a FROM c", "SELECT MAX(a), COUNT(*) FROM c"] {
        run_within(&without_disk, &memory, text, &[]).unwrap_or_else(|error| panic!("{text}: {error}"));
    }
}

#[test]
fn words_of_sql_are_fields_where_they_can_be() {
    let words = "name type value date time timestamp order group key user count interval top end desc index level text comment \
        start left range values year default check array json format status";
    for word in words.split_whitespace() {
        let memory = Memory::of(&[("c", &[&format!(r#"{{"_id":"1","{word}":5}}"#)])]);
        for text in [
            format!("SELECT {word} FROM c WHERE {word} = 5 AND c.{word} > 1 ORDER BY {word} DESC"),
            format!("SELECT {word} FROM c u GROUP BY {word}"),
        ] {
            let rows = run(&memory, &text, &[]).unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!(rows, format!(r#"{{"{word}":5}}"#), "{text}");
        }
    }
}
