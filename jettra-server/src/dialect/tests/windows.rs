//! `OVER`, `WINDOW`, `QUALIFY` and `FILTER`.

use super::{Memory, parsed, refuses, run, table};
use crate::dialect::Statement;

fn sales() -> Memory {
    Memory::of(&[
        (
            "s",
            &[
                r#"{"_id":"1","shop":"a","t":1,"n":10,"paid":true}"#,
                r#"{"_id":"2","shop":"b","t":2,"n":5}"#,
                r#"{"_id":"3","shop":"a","t":2,"n":20}"#,
                r#"{"_id":"4","shop":"a","t":5,"n":null}"#,
                r#"{"_id":"5","shop":"b","n":1}"#,
            ],
        ),
        ("shops", &[r#"{"_id":"a","city":"Oslo"}"#]),
    ])
}

/// The values of the only column, which is named `v`.
fn column(memory: &Memory, statement: &str, parameters: &[&str]) -> String {
    let rows = run(memory, statement, parameters).unwrap_or_else(|error| panic!("{statement}: {error}"));
    rows.replace(r#"{"v":"#, "").replace(['}', '"'], "")
}

#[test]
fn window_functions_read_their_partitions_and_frames() {
    let calls = "
        ROW_NUMBER() OVER (ORDER BY t) → 2 3 4 5 1
        RANK() OVER (ORDER BY t DESC) → 4 2 2 1 5
        DENSE_RANK() OVER (ORDER BY t NULLS LAST) → 1 2 2 3 4
        RANK() OVER () → 1 1 1 1 1
        PERCENT_RANK() OVER (ORDER BY t) → 0.25 0.5 0.5 1 0
        CUME_DIST() OVER (ORDER BY t) → 0.4 0.8 0.8 1 0.2
        NTILE(3) OVER (ORDER BY _id) → 1 1 2 2 3
        LAG(n) OVER (PARTITION BY shop ORDER BY t) → null 1 10 20 null
        LEAD(n, 2, -t) OVER (ORDER BY _id) → 20 null 1 -5 null
        FIRST_VALUE(n) OVER (PARTITION BY shop ORDER BY t) → 10 1 10 10 1
        LAST_VALUE(n) OVER (ORDER BY t) → 10 20 20 null 1
        NTH_VALUE(n, 2) OVER (ORDER BY _id) → null 5 5 5 5
        SUM(n) OVER (ORDER BY t) → 11 36 36 36 1
        SUM(n) OVER (ORDER BY t ROWS UNBOUNDED PRECEDING) → 11 16 36 36 1
        SUM(n) OVER (ORDER BY t DESC RANGE BETWEEN 1.5 PRECEDING AND CURRENT ROW) → 35 25 25 null 1
        COUNT(*) OVER (ORDER BY t GROUPS BETWEEN 1 FOLLOWING AND 1 FOLLOWING) → 2 1 1 0 1
        COUNT(n) OVER (ORDER BY t ROWS BETWEEN 1 PRECEDING AND 2 PRECEDING) → 0 0 0 0 0
        COUNT(*) OVER (ROWS 9223372036854775807 PRECEDING) → 1 2 3 4 5
        n - AVG(n) OVER (PARTITION BY shop) → -5 2 5 null -2
        MAX(n) FILTER (WHERE shop NOT IN (SELECT _id FROM shops)) OVER () → 5 5 5 5 5
        COUNT(*) OVER () * 100 + RANK() OVER (ORDER BY t) * 10 + MIN(n) OVER () → 521 531 531 551 511";

    for (call, expected) in table(calls) {
        assert_eq!(column(&sales(), &format!("SELECT {call} AS v FROM s ORDER BY _id"), &[]), expected, "{call}");
    }
}

#[test]
fn windows_run_after_grouping_and_before_order_and_limit() {
    let statements = "
        SELECT SUM(SUM(n)) OVER (ORDER BY shop) AS v FROM s GROUP BY shop ORDER BY COUNT(*) → 36 30
        SELECT COUNT(*) OVER () AS v FROM s GROUP BY t HAVING SUM(n) > 1 → 2 2
        SELECT RANK() OVER (ORDER BY MAX(n)) AS v FROM s → 1
        SELECT COUNT(*) OVER () AS v FROM s HAVING TRUE → 1
        SELECT ROW_NUMBER() OVER (ORDER BY 1) AS v → 1
        SELECT COUNT(*) OVER () AS v FROM s WHERE n > 1 LIMIT 1 OFFSET 1 → 3
        SELECT RANK() OVER (ORDER BY t) AS v FROM s ORDER BY n DESC LIMIT 2 → 3 2
        SELECT DISTINCT SUM(n) OVER (PARTITION BY shop) AS v FROM s ORDER BY SUM(n) OVER (PARTITION BY shop) → 6 30
        SELECT _id AS v FROM s ORDER BY SUM(n) OVER (PARTITION BY shop), _id → 2 5 1 3 4
        SELECT _id AS v FROM s QUALIFY ROW_NUMBER() OVER (PARTITION BY shop ORDER BY n DESC) = 1 → 3 2
        SELECT RANK() OVER (ORDER BY t) AS v FROM s QUALIFY v > 2 AND shop = 'a' → 3 5
        SELECT _id AS v FROM s WHERE n IN (SELECT MAX(n) OVER (PARTITION BY shop) FROM s) → 2 3
        SELECT COUNT(*) OVER (PARTITION BY h.city) AS v FROM s LEFT JOIN shops h ON h._id = s.shop → 2 2 3 3 3
        SELECT SUM(n) OVER (o ROWS 1 PRECEDING) AS v FROM s WINDOW p AS (PARTITION BY shop), O AS (p ORDER BY t)
            → 10 30 20 1 6
        SELECT COUNT(*) FILTER (WHERE n > 5) AS v FROM s GROUP BY shop → 2 0
        SELECT SUM(paid) FILTER (WHERE n > 5) AS v FROM s → null";

    let memory = sales();
    for is_indexed in [false, true] {
        *memory.is_indexed.lock() = is_indexed;
        for (statement, expected) in table(statements) {
            assert_eq!(column(&memory, statement, &[]), expected, "{statement}");
        }
    }

    let whole = run(&memory, "SELECT *, RANK() OVER () FROM shops", &[]).unwrap();
    assert_eq!(whole, r#"{"_id":"a","city":"Oslo","RANK() OVER ()":1}"#);
}

#[test]
fn a_window_takes_parameters_and_is_redacted() {
    let statement = "SELECT LAG(t, ?, ?) OVER w + SUM(SUM(n)) OVER (w RANGE ? PRECEDING) AS v FROM s GROUP BY t \
                     WINDOW w AS (PARTITION BY t > 0 ORDER BY t DESC) QUALIFY t < 5";
    let parameters = ["2", "100", "1"];
    assert_eq!(column(&sales(), statement, &parameters), "125 40");

    let Statement::Select(select) = parsed(statement, &parameters).unwrap() else { panic!("not a SELECT") };
    let keys = "PARTITION BY t > ? ORDER BY t DESC";
    let expected = format!("LAG(t) OVER ({keys}) + SUM(SUM(n)) OVER ({keys} RANGE ?) FROM s GROUP BY t QUALIFY t < ?");
    assert_eq!(select.redacted(), expected);
}

#[test]
fn misplaced_and_invalid_windows_are_rejected() {
    let statements = "
        SELECT a FROM c WHERE RANK() OVER () = 1 → use QUALIFY
        SELECT RANK() OVER () AS r FROM c GROUP BY a HAVING r = 1 → use QUALIFY
        SELECT RANK() OVER () FROM c GROUP BY 1 → only in the columns
        UPDATE c SET a = RANK() OVER () WHERE TRUE → only in the columns
        DELETE FROM c WHERE TRUE RETURNING RANK() OVER () → only in the columns
        SELECT SUM(RANK() OVER ()) FROM c → cannot be nested
        SELECT RANK() OVER (ORDER BY RANK() OVER ()) FROM c → cannot be nested
        SELECT RANK() FROM c → add OVER
        SELECT ROWNUMBER() OVER () FROM c → did you mean ROW_NUMBER
        SELECT ABS(a) OVER () FROM c → ABS is not a window function
        SELECT RANK(a) OVER () FROM c → does not take 1
        SELECT NTILE(0) OVER () FROM c → positive integer
        SELECT LAG(a, b) OVER () FROM c → a constant is required
        SELECT LAG(a, 1.5) OVER () FROM c → must be an integer
        SELECT LAG(a) IGNORE NULLS OVER () FROM c → NULLS in a function
        SELECT COUNT(DISTINCT a) OVER () FROM c → DISTINCT in a window function
        SELECT RANK() OVER w FROM c → unknown window w
        SELECT a FROM c WINDOW w AS (), w AS () → defined twice
        SELECT RANK() OVER (w ORDER BY b) FROM c WINDOW w AS (ORDER BY a) → cannot replace
        SELECT RANK() OVER (w) FROM c WINDOW w AS (ROWS 1 PRECEDING) → has a frame
        SELECT SUM(a) OVER (ROWS 1 FOLLOWING) FROM c → ends before it starts
        SELECT SUM(a) OVER (ROWS -1 PRECEDING) FROM c → non-negative integer
        SELECT SUM(a) OVER (ROWS 1 PRECEDING EXCLUDE TIES) FROM c → EXCLUDE
        SELECT SUM(a) OVER (ORDER BY a RANGE -1 PRECEDING) FROM c → non-negative number
        SELECT SUM(a) OVER (ORDER BY a RANGE INTERVAL '1' DAY PRECEDING) FROM c → UNIXEPOCH
        SELECT SUM(a) OVER (ORDER BY a, b RANGE 1 PRECEDING) FROM c → exactly one term";
    table(statements).into_iter().for_each(|(statement, message)| refuses(statement, message));

    let calls: Vec<_> = (0..33).map(|n| format!("RANK() OVER (ORDER BY a{n})")).collect();
    refuses(&format!("SELECT {} FROM c", calls.join(", ")), "more than 32 different windows");
}
