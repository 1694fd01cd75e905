use super::*;

/// The `_id`s of the users that satisfy a condition. Asserts that an index does not change the result.
fn users(condition: &str) -> String {
    let memory = shop();
    let text = format!("SELECT _id FROM users WHERE {condition}");
    let rows = run(&memory, &text, &[]).unwrap_or_else(|error| panic!("{condition}: {error}"));
    *memory.is_indexed.lock() = true;
    assert_eq!(run(&memory, &text, &[]).unwrap(), rows, "{condition} with an index");
    rows.replace(r#"{"_id":"u"#, "").replace("\"}", "")
}

#[test]
fn conditions_have_three_values_and_never_cast() {
    for (condition, want) in table(
        r#"
        TRUE → 1 2 3 4
        FALSE →
        NULL →
        1 = 1 → 1 2 3 4
        age = 30 → 1
        age = '30' → 3
        30.0 = age → 1
        age <> 30 → 2 3
        age != 30 → 2 3
        NOT age = 30 → 2 3
        age →
        NOT age →
        age < 30 → 2
        30 > age → 2
        age >= 25.5 → 1 2
        age <= 'z' → 3
        age = NULL →
        age <> NULL →
        age IS NULL → 4
        age IS NOT NULL → 1 2 3
        nick IS NULL → 1 2 3
        NOT nick IS NULL → 4
        address.city IS NULL → 4
        address.0.city = 'Oslo' → 4
        address.city = 'Oslo' →
        age IN (30, 25.50) → 1 2
        age IN (30, NULL) → 1
        age NOT IN (30, NULL) →
        age NOT IN (30, 5) → 2 3
        age IN (25 + 5, _id) → 1
        age BETWEEN 25.5 AND 29 → 2
        age NOT BETWEEN 25.5 AND 29 → 1 3
        age = 30 OR age = 25.5 → 1 2
        age = 30 OR nick = NULL → 1
        age > 5 AND (name = 'Bob' OR active) → 1 2
        NOT (age = 30 AND nick = 'x') → 2 3 4
        active → 1
        NOT active → 2
        active IS NOT TRUE → 2 3 4
        active IS FALSE → 2
        active IS UNKNOWN → 3 4
        active = TRUE → 1
        name →
        'a' = ANY(tags) → 1
        'b' = ANY(tags) → 1 2
        NOT 'a' = ANY(tags) →
        tags = 'a' →
        USERS.age = 30 → 1
        age BETWEEN 1 AND NULL →
        NOT age BETWEEN 50 AND NULL → 1 2 3
        'a' < ANY(tags) → 1 2
        name = ANY(name) →
        name LIKE 'A%' → 1
        name LIKE 'a%' →
        name ILIKE 'a%E' → 1
        name LIKE '_ob' → 2
        name LIKE '%\_1' → 4
        name LIKE 'Dora!_1' ESCAPE '!' → 4
        name NOT LIKE '%o%' → 1 3
        nick LIKE '%' → 4
        age LIKE '%' → 3
        nick LIKE 'D\%' → 4
        name LIKE name → 1 2 3 4
        name LIKE LOWER('ALICE') →
        LENGTH(name) = 3 → 2
        LOWER(address.city) = 'new york' → 1 3
        age + 1 = 31 AND age = 30 → 1
        tags = tags → 1 2
        _id > 'u2' AND _id < 'u4' → 3
        "#,
    ) {
        assert_eq!(users(condition), want, "{condition}");
    }
}

#[test]
fn quotes_are_read_as_they_were_meant() {
    for (condition, want) in table(
        r#"
        name = "Bob" → 2
        "Bob" = name → 2
        "name" = 'Bob' → 2
        "name" = "Bob" → 2
        `name` = 'Bob' → 2
        name IN ("Bob", "Carl") → 2 3
        name LIKE "B%" → 2
        LOWER(name) = "bob" → 2
        "age" IS NULL → 4
        name BETWEEN "B" AND "C" → 2
        "b" = ANY(tags) → 1 2
        name = `name` → 1 2 3 4
        "address.city" = 'Paris' → 2
        name = 'It''s' →
        "#,
    ) {
        assert_eq!(users(condition), want, "{condition}");
    }
    let memory = shop();
    assert!(
        run(&memory, r#"FIND IN users WHERE 'Bob' = name AND "x" = "x""#, &[]).unwrap().starts_with(r#"{"_id":"u2""#),
        "JQL has no names in quotes"
    );
}

#[test]
fn expressions_are_exact() {
    let memory = shop();
    for (expression, want) in table(
        r#"
        1 + 2 * 3 - 4 → 3
        (1 + 2) * 3 → 9
        0.1 + 0.2 → 0.3
        7 / 2 → 3.5
        7 % 4 → 3
        -age → -30
        - 5 → -5
        age + NULL → null
        12.50 + 18 → 30.50
        9007199254740993 + 1 → 9007199254740994
        'a' || 1 || TRUE || 'b' → "a1trueb"
        age + 1 || ' years' → "31 years"
        'n: ' || age * 2 → "n: 60"
        CAST(0.00 AS INTEGER) || '' → "0"
        COALESCE("nick", "name") → "Alice"
        CASE WHEN "age" > 17 THEN "name" END → "Alice"
        UPPER("name") || users."age" || "name" → "ALICE30Alice"
        name || nick → null
        CONCAT(name, '!') → "Alice!"
        CASE WHEN age > 50 THEN 'old' WHEN age > 20 THEN 'grown' ELSE 'young' END → "grown"
        CASE name WHEN 'Bob' THEN 1 END → null
        CASE name WHEN "Alice" THEN 1 END → 1
        COALESCE(nick, address.city, 'x') → "New York"
        COALESCE(nick, NULL) → null
        IFNULL(nick, 5) → 5
        NULLIF(age, 30) → null
        NULLIF(age, 3) → 30
        LOWER('ÄB') → "äb"
        UPPER(name) → "ALICE"
        LENGTH('äß') → 2
        SUBSTRING(name, 2, 3) → "lic"
        SUBSTRING(name FROM 2) → "lice"
        SUBSTR(name, -1, 3) → "A"
        SUBSTRING(name, 9) → ""
        TRIM('  a b ') → "a b"
        TRIM(LEADING 'x' FROM 'xxaxx') → "axx"
        RTRIM('a ') → "a"
        ROUND(2.5) → 3
        ROUND(-1.005, 2) → -1.01
        FLOOR(-1.5) → -2
        CEIL(1.2) → 2
        CEILING(1.2) → 2
        ABS(-3.50) → 3.50
        CAST('12.5' AS INTEGER) → 13
        CAST(age AS TEXT) → "30"
        age::text → "30"
        CAST('.5' AS DOUBLE) → 0.5
        CAST(2.345 AS DECIMAL(5, 2)) → 2.35
        CAST(12345678901234567890 AS BIGINT) → 12345678901234567890
        TRY_CAST('x' AS INT) → null
        CAST('TRUE' AS BOOLEAN) → true
        CAST('abcdef' AS VARCHAR(3)) → "abc"
        age > 20 → true
        nick = 5 → null
        007 + .5 → 7.5
        1.50 → 1.50
        1e400 > 1e399 → true
        tags → ["a","b"]
        tags.1 → "b"
        'it''s \ "q"' → "it's \\ \"q\""
        +age → 30
        "#,
    ) {
        let row = run(&memory, &format!("SELECT {expression} AS x FROM users WHERE _id = 'u1'"), &[]);
        assert_eq!(
            row.unwrap_or_else(|error| panic!("{expression}: {error}")),
            format!("{{\"x\":{want}}}"),
            "{expression}"
        );
    }
    for (expression, told) in table(
        r#"
        name + 1 → + takes numbers, not "Alice"
        1 / 0 → NULLIF
        age % 0 → division by 0
        UPPER(age) → UPPER takes text, not 30
        CAST(name AS INT) → "Alice" is not a number
        9999999999999999999999999999999999 * 10.1 → 34 digits
        tags || 'x' → CONCAT takes text
        CONCAT(name, " ", name) → " " could be text or a field: write ' ', or users." "
        name || "x" → "x" could be text or a field
        COALESCE(nick, "none") → write 'none'
        CASE WHEN age > 17 THEN "adult" ELSE "child" END → write 'adult'
        CAST(1234.5 AS DECIMAL(5, 2)) → number of 5 digits
        SUBSTRING(name, 1, -1) → negative
        ROUND(1, 1.5) → takes an integer
        "#,
    ) {
        let error = run(&memory, &format!("SELECT {expression} AS x FROM users WHERE _id = 'u1'"), &[]).unwrap_err();
        assert!(error.message().contains(told), "{expression}: {error}");
    }
}

#[test]
fn filters_are_left_to_indexes() {
    let memory = shop();
    for (condition, want) in table(
        r#"
        age = 30 → {"age":30}
        age > 5 AND age <= 9 → {"age":{"$gt":5,"$lte":9}}
        age BETWEEN 5 AND 9 AND a = 1 → {"age":{"$gte":5,"$lte":9},"a":1}
        a > 1 AND a > 2 → {"$and":[{"a":{"$gt":1}},{"a":{"$gt":2}}]}
        5 < age → {"age":{"$gt":5}}
        age IN (2, 1, NULL) → {"age":{"$in":[1,2]}}
        name LIKE 'Al%' → {"name":{"$gte":"Al","$lt":"Am"}}
        name LIKE '%l' → {}
        name ILIKE 'a%' → {}
        a.b IS NULL → {}
        a IS NULL → {"a":null}
        a.b IS NOT NULL → {"a.b":{"$exists":true}}
        a = 1 OR b = 2 → {"$or":[{"a":1},{"b":2}]}
        a = 1 OR LOWER(b) = 'x' → {}
        NOT a = 1 → {}
        a <> 1 → {"a":{"$exists":true}}
        'x' = ANY(tags) → {"tags":"x"}
        active → {"active":true}
        "#,
    ) {
        run(&memory, &format!("SELECT _id FROM users WHERE {condition}"), &[]).unwrap();
        assert_eq!(memory.asked(), [format!("users {want} {{}}")], "{condition}");
    }
    // The queries before the last one find out whether `b` could be meant as text.
    run(&memory, "SELECT _id FROM users WHERE a = b", &[]).unwrap();
    assert_eq!(memory.asked().last().unwrap(), "users {} {}");
    *memory.is_indexed.lock() = true;
    let joined = "SELECT o._id FROM orders o LEFT JOIN users u ON u._id = o.user_id AND u.age = 5 \
        WHERE o.total < 2 AND u.x IS NULL";
    run(&memory, joined, &[]).unwrap();
    assert_eq!(memory.asked(), [r#"orders {"total":{"$lt":2}} {}"#, r#"users {"_id":"gone","age":5} {}"#]);
}
