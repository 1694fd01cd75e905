use proptest::prelude::*;

use super::*;

fn words(input: &str) -> Vec<Vec<String>> {
    let read = read(input);
    assert_eq!(read.open, None, "{input}");
    read.statements.iter().map(|words| words.iter().map(|word| word.text.clone()).collect()).collect()
}

#[test]
fn statements_end_at_semicolons_and_lines() {
    assert_eq!(
        words("use db; show dbs ;\n\n count users"),
        [vec!["use", "db"], vec!["show", "dbs"], vec!["count", "users"]]
    );
    assert_eq!(words(" ;; \n"), Vec::<Vec<String>>::new());
    assert_eq!(words("# a comment; with more\nshow dbs"), [["show", "dbs"]]);
}

#[test]
fn steps_is_a_command_before_a_write_and_otherwise_a_name() {
    let delete = "DELETE FROM c\nWHERE TRUE";
    assert_eq!(words(&format!("steps {delete}")), [["steps", "sql", delete]]);
    assert_eq!(
        words("SELECT * FROM c\nsteps --continue 1.a-b db.c.remove({})"),
        [vec!["sql", "SELECT * FROM c"], vec!["steps", "--continue", "1.a-b", "sql", "db.c.remove({})"]]
    );

    for rest in ["steps", "steps WHERE steps.n > 1", "steps -- alias\nWHERE TRUE", "steps JOIN d ON TRUE", "steps\n, d"]
    {
        let query = format!("SELECT * FROM c\n{rest}");
        assert_eq!(words(&query), [["sql", &query]]);
    }
}

#[test]
fn a_comment_does_not_end_a_text() {
    for comment in ["-- and; not paying", "/* and\n not paying */", "// so", "# so\n\n  -- and so"] {
        let text = format!("DELETE FROM users WHERE active = false\n{comment}\nAND plan = 'free'");
        assert_eq!(words(&format!("{text};\nshow dbs")), [vec!["sql", &text], vec!["show", "dbs"]]);
    }
    assert_eq!(words("SELECT 1\n-- next\nshow dbs"), [vec!["sql", "SELECT 1"], vec!["show", "dbs"]]);
    assert_eq!(words("SELECT 1\n/* so */ # so\nshow dbs"), [vec!["sql", "SELECT 1"], vec!["show", "dbs"]]);
    for last in ["\n-- done", "\n# done\n", "\n/* done */", "\n// a\n -- b", "\n"] {
        assert_eq!(words(&format!("DELETE FROM users{last}")), [["sql", "DELETE FROM users"]], "{last:?}");
    }
    assert_eq!(words("SELECT 1\n- 2").len(), 1);
}

#[test]
fn json_is_one_word_whatever_is_in_it() {
    assert_eq!(
        words("export c f filter={a: {$gt: 1}} sort=a"),
        [["export", "c", "f", "filter={a: {$gt: 1}}", "sort=a"]]
    );
    let json = r#"{"a": "x; } ' \" y", "b": [1, {"c": 2}]}"#;
    assert_eq!(
        words(&format!("insert users {json}; count users")),
        [vec!["insert", "users", json], vec!["count", "users"]]
    );
    assert_eq!(words("insert users {\n \"a\": 1\n}"), [["insert", "users", "{\n \"a\": 1\n}"]]);
    assert_eq!(words("insert t [1];count t").len(), 2);
}

#[test]
fn quotes_keep_words_together() {
    assert_eq!(words("get users 'a b; c'"), [["get", "users", "a b; c"]]);
    assert_eq!(words(r#"get users "say \"hi\" \\ \n""#), [["get", "users", r#"say "hi" \ \n"#]]);
    assert_eq!(words("get users ''"), [["get", "users", ""]]);
    assert_eq!(words("get users O'Brien"), [["get", "users", "O'Brien"]]);
    assert_eq!(words(r#"insert users '{"a":1}'"#), [["insert", "users", r#"{"a":1}"#]]);
}

#[test]
fn pieces_are_read_as_the_whole_is() {
    let input = "use é; insert t {\"a\": \"x\\\" }\", \"b\": [1]}\n# c; d\r\nget t \"q \\\\ \\n\"; 'x;\n'";
    let whole = read(input).statements;
    let mut reader = Reader::default();
    let mut statements = Vec::new();
    for c in input.chars() {
        reader.push(c.encode_utf8(&mut [0; 4]));
        statements.extend(reader.whole());
    }
    statements.extend(reader.end().statements);
    assert_eq!(statements, whole);
    assert_eq!(whole.len(), 4, "{whole:?}");
}

#[test]
fn texts_of_query_languages_are_one_word() {
    let sql = "select name from users where name = 'a; b' and b='{'";
    assert_eq!(words(&format!("use db; {sql} ; show dbs")), [vec!["use", "db"], vec!["sql", sql], vec!["show", "dbs"]]);
    assert_eq!(words(&format!("sql  {sql}")), [["sql", sql]]);
    let mongo = "db.users.find({name: 'O\\'Brien; x',\n b: 1}).limit(2)";
    assert_eq!(
        words(&format!("explain {mongo}\n  .skip(1)\nuse db")),
        [vec!["explain", &format!("{mongo}\n  .skip(1)")], vec!["use", "db"]]
    );
    assert_eq!(
        words("-- all; of it\nSELECT *\nFROM a\n\nfind a"),
        [vec!["sql", "SELECT *\nFROM a"], vec!["find", "a"]]
    );
    assert_eq!(
        words("UPDATE  \"a b\" SET c=1;delete a b"),
        [vec!["sql", "UPDATE  \"a b\" SET c=1"], vec!["delete", "a", "b"]]
    );
    assert_eq!(
        words("explain users {}; explain select 1"),
        [vec!["explain", "users", "{}"], vec!["explain", "select 1"]]
    );
    assert_eq!(
        words("insert db {a: '}'}; db; use db.x"),
        [vec!["insert", "db", "{a: '}'}"], vec!["db"], vec!["use", "db.x"]]
    );
    assert_eq!(read("db.users.find({").open, Some("{"));
    assert_eq!(read("select 'a").open, Some("'"));
}

#[test]
fn what_is_open_is_told() {
    assert_eq!(read("insert users {\"a\": [1,").open, Some("["));
    assert_eq!(read("insert users {\"a\": \"x}").open, Some("\""));
    assert_eq!(read("get users 'x").open, Some("'"));
    assert_eq!(read("show dbs; insert users {").statements.len(), 2, "the first is whole, the second begun");
}

#[test]
fn the_tail_is_what_is_completed() {
    let tail_of = |input: &str| tail(input).map(|tail| (tail.before, tail.word, tail.start));
    let strings = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
    assert_eq!(tail_of("show d"), Some((strings(&["show"]), "d".into(), 5)));
    assert_eq!(tail_of("use db; show "), Some((strings(&["show"]), String::new(), 13)));
    assert_eq!(tail_of("use db;"), Some((strings(&[]), String::new(), 7)));
    assert_eq!(tail_of("insert é {\"a"), None);
    assert_eq!(tail_of("get 'a"), Some((strings(&["get"]), "a".into(), 4)));
    assert_eq!(tail_of("select a"), None);
    let inside_of = |input: &str| inside(input).map(|inside| (inside.before, inside.text));
    assert_eq!(inside_of("find users {\"$g"), Some((strings(&["find", "users"]), "{\"$g".into())));
    assert_eq!(inside_of("use a; select b fr"), Some((Vec::new(), "select b fr".into())));
    assert_eq!(inside_of("find users {}"), None);
}

/// The statements of an input, with `|` between them and `?` before an ambiguous one.
fn split(input: &str) -> String {
    let shown = |words: &Statement| {
        let mark = if words.iter().any(|word| word.ambiguous_line.is_some()) { "?" } else { "" };
        let typed = words.iter().filter(|word| word.start < word.end).map(|word| word.text.as_str());
        format!("{mark}{}", typed.collect::<Vec<_>>().join(" "))
    };
    let read = read(input);
    assert_eq!(read.open, None, "{input}");
    assert_eq!(read_in_pieces(input), read.statements, "{input}");
    read.statements.iter().map(shown).collect::<Vec<_>>().join("|")
}

fn read_in_pieces(input: &str) -> Vec<Statement> {
    let mut reader = Reader::default();
    input.chars().for_each(|c| reader.push(c.encode_utf8(&mut [0; 4])));
    reader.end().statements
}

#[test]
fn a_line_that_is_not_a_command_continues_the_query() {
    for query in [
        "DELETE FROM c WHERE paid\nIS NULL",
        "DELETE FROM c WHERE n > 0\nADN n > 1",
        "DELETE FROM c WHERE n > 0\ncount > 1",
        "DELETE FROM c WHERE n > 0\nhistory IS NULL",
        "DELETE FROM c WHERE n > 0\nusers = 1",
        "DELETE FROM c WHERE n > 0\nbackup\nIS NULL",
        "DELETE FROM c WHERE n = 5\n- 3",
        "DELETE FROM c WHERE NOT\ncommit",
        "DELETE\nFROM\nusers\nWHERE n = 9",
        "DELETE FROM c\nusers\nWHERE users.n = 9",
        "DELETE FROM c\nusers WHERE users.n = 9",
        "UPDATE c SET n = 1 WHERE n\nBETWEEN 1 AND\nbackup",
        "SELECT a,\ncount\nFROM c",
        "SELECT *\nFROM c\nLIMIT\n1",
        "SELECT a FROM c UNION ALL\nSELECT b FROM d",
        "SELECT a FROM c EXCEPT ALL\nSELECT b FROM d",
        "(SELECT a FROM c)\nUNION\n(SELECT b FROM d)",
        "SELECT n FROM c, UNNEST(a)\nWITH ORDINALITY AS t(x, n)",
        "REPLACE INTO d\nSELECT * FROM c",
        "SELECT a FROM c GROUP BY a\nWITH ROLLUP",
        "INSERT INTO c (a)\nSELECT b FROM d",
        "INSERT INTO c (a) VALUES (1) ON CONFLICT (a) DO\nUPDATE c SET a = 2",
        "WITH old AS (SELECT 1)\nDELETE FROM c WHERE n > 0",
        "EXPLAIN ANALYZE\nDELETE FROM c WHERE n > 0",
        "ALTER TABLE c\nDROP col d",
        "CREATE TRIGGER t AFTER INSERT ON c\nBEGIN\nDELETE FROM d WHERE TRUE;\nDELETE FROM e WHERE TRUE;\nEND",
        "db.c.deleteMany({})\n.limit(1)",
        "db.c.deleteMany({})\nlimit(1)",
        "db.\nusers\n.find()",
        "db.c.findOne() &&\ndb.c.drop()",
    ] {
        assert_eq!(split(&format!("{query};\nshow dbs")), format!("{query}|show dbs"));
    }
}

#[test]
fn scripts_with_one_command_per_line_need_no_semicolons() {
    let lines = [
        "SELECT * FROM c",
        "SELECT * FROM doc",
        "SELECT 1",
        "SELECT a FROM c ORDER BY offset",
        "SELECT * FORM c",
        "select * from c where full",
        "FIND IN c",
        "UPDATE c SET a = 1 WHERE b IS NOT NULL",
        "UPDATE c SET a = 1",
        "INSERT INTO c (a) VALUES (1)",
        "INSERT INTO c DOC {a: 'it\\'s'}",
        "CREATE INDEX ON c (a)",
        "DROP INDEX i ON c",
        "CREATE TABLE c (a INT)",
        "db.c.find({a: /'/})",
        "explain SELECT * FROM c",
        "BEGIN TRANSACTION",
        "commit",
        "users",
        "help",
        "count order",
        "count limit",
        "find group",
        "insert set {}",
        "update c a {}",
        "delete c a",
        "drop db x --yes",
        "backup",
        "import --from-url http://old",
    ];
    for (first, second) in lines.iter().flat_map(|first| lines.iter().map(move |second| (first, second))) {
        for end in ["\n", "\r", "\r\n"] {
            assert_eq!(split(&format!("{first}{end}{second}{end}exit")), format!("{first}|{second}|exit"));
        }
    }
    assert_eq!(split("SELECT * FROM c\nDELETE FROM c WHERE a"), "SELECT * FROM c|DELETE FROM c WHERE a");
}

#[test]
fn a_line_with_two_readings_is_ambiguous() {
    for query in [
        "DELETE FROM c\ndelete WHERE paid",
        "SELECT a\nDELETE FROM c WHERE n > 0",
        "SELECT * FROM c\nhistory LIMIT 5",
        "SELECT users.n FROM c\nusers",
        "SELECT * FROM c\nrolback",
    ] {
        assert_eq!(split(&format!("{query};show dbs")), format!("?{query}|show dbs"));
    }
}

#[test]
fn nothing_in_a_comment_or_literal_is_a_command() {
    for query in [
        "db.c.countDocuments() // not yet; db.c.deleteMany({})",
        "db.c.find(/* don't; */ {a: /[/;')]/})",
        "SELECT n /* don't; drop db x */ FROM c -- yes; drop db x",
        "SELECT n FROM c // old; drop db x",
        r#"SELECT "a\" FROM c WHERE b = '; drop db x'"#,
    ] {
        assert_eq!(split(&format!("{query}\nshow dbs")), format!("{query}|show dbs"));
    }
    for comment in ["# a; drop db x", "#a; drop db x", "//a; drop db x", "-- it's; drop db x", "/* a;\ndrop db x\n*/"] {
        assert_eq!(split(&format!("{comment}\nuse a {comment}\nshow dbs; {comment}")), "use a|show dbs");
    }
    assert_eq!(split("insert c {a: 1, // don't }\nb: '//'}"), "insert c {a: 1,  \nb: '//'}");
    assert_eq!(
        split("print(\ndb.c.drop()\n)\nDELET c WHERE a='; exit'"),
        "print(\ndb.c.drop()\n)|DELET c WHERE a= ; exit"
    );
    assert_eq!(read("show dbs /* a; exit").open, Some("/*"));
    assert_eq!(read("DELETE FROM c WHERE a\n/* AND b").open, Some("/*"));
}

#[test]
fn an_argument_may_look_like_a_comment() {
    for command in ["delete c #1", "update c # {}", "get c --", "get c http://a", "login admin #a", "find c --limit 1"]
    {
        assert_eq!(split(&format!("{command}\nexit")), format!("{command}|exit"));
    }
}

#[test]
fn yes_after_a_query_is_a_flag() {
    assert_eq!(words("DELETE FROM a --yes; exit"), [vec!["sql", "DELETE FROM a", "--yes"], vec!["exit"]]);
    assert_eq!(split("DELETE FROM a; --yes\nexit; --yes"), "DELETE FROM a --yes|exit");
    assert_eq!(words("DELETE FROM a -- not --yes"), [["sql", "DELETE FROM a -- not --yes"]]);
}

#[test]
fn a_confirmation_next_to_a_query_is_appended_to_it() {
    for input in [
        "/* confirm a */ DELETE FROM c WHERE a",
        "/* confirm a */\n-- why\nDELETE FROM c WHERE a;",
        "sql /* confirm a */ DELETE FROM c WHERE a",
        "SELECT 1; /* confirm a */ DELETE FROM c WHERE a",
        "DELETE FROM c WHERE a; /* confirm a */",
        "DELETE FROM c WHERE a; /* confirm a */ -- why\n",
        "DELETE FROM c WHERE a\n/* confirm a */",
        "DELETE FROM c WHERE a\n/* confirm a */\n;",
        "DELETE FROM c WHERE a --yes /* confirm a */",
        "DELETE FROM c WHERE a --yes; /* confirm a */",
    ] {
        let statements = words(input);
        assert_eq!(statements.last().unwrap()[1], "DELETE FROM c WHERE a /* confirm a */", "{input}");
        assert_eq!(split(input).matches("confirm").count(), 1, "{input}");
    }

    assert_eq!(split("/* confirm a */ steps DELETE FROM c WHERE a"), "steps DELETE FROM c WHERE a /* confirm a */");
    assert_eq!(split("/* confirm a */ SELECT a -- why"), "SELECT a -- why\n/* confirm a */");
    assert_eq!(split("SELECT a; /* confirm a */\nSELECT b"), "SELECT a /* confirm a */|SELECT b");
    assert_eq!(split("SELECT a\n/* confirm a */\nSELECT b"), "SELECT a /* confirm a */|SELECT b /* confirm a */");
    assert_eq!(split("/* confirm a */ use shop; SELECT a; -- /* confirm a */"), "use shop|SELECT a");
}

proptest! {
    /// Any text is split the same way whether it arrives at once or in pieces.
    #[test]
    fn splitting_does_not_depend_on_the_pieces(parts in prop::collection::vec(prop::sample::select(&[
        "SELECT", "DELETE", "FROM", "update", "set", "c", "é", "db", "users", "WHERE", "count", "explain", "sql", "with", "--yes",
        "/* confirm a */",
        " ", " ", " ", "\n", "\n", "\r", ";", ".", ",", "=", "'", "\"", "\\", "/", "*", "-", "#", "(", ")", "{", "}", "/*", "*/",
    ][..]), 0..24)) {
        let input = parts.concat();
        prop_assert_eq!(read_in_pieces(&input), read(&input).statements);
    }
}

#[test]
fn a_new_option_does_not_turn_a_comment_into_an_argument() {
    for command in ["show users", "change password", "verify backup a.zip"] {
        assert_eq!(read(&format!("{command} #note")).statements, read(command).statements);
    }
}
