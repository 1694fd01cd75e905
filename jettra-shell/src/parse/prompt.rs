//! Whether Return at the prompt runs the input, or begins another line.

use super::reader::{Reader, read};

/// The reason why an input continues on the next line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pending {
    /// A bracket, quote or comment is open, or a query cannot end here.
    Text,
    /// An SQL write has no `;`. Its first lines may be a valid statement that changes other documents.
    Semicolon,
}

/// What is missing from `input` when Return is pressed; `None` if it runs.
pub fn pending(input: &str) -> Option<Pending> {
    let whole = read(input);
    if whole.open.is_some() {
        return Some(Pending::Text);
    }
    if input.trim_end_matches([' ', '\t']).ends_with('\n') {
        return None;
    }
    if whole.is_incomplete {
        return Some(Pending::Text);
    }

    // In `update c #1 {}`, SQL would see a comment.
    let last_word = whole.statements.last().and_then(|words| words.last());
    if last_word.is_some_and(|word| word.is_data() && !word.is_text()) {
        return None;
    }

    let mut reader = Reader::default();
    reader.push(&format!("{input}\n"));
    reader.is_in_sql_write().then_some(Pending::Semicolon)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_sql_write_waits_for_a_semicolon_or_an_empty_line() {
        for input in [
            "UPDATE",
            "UPDATE bookings",
            "update bookings\nb",
            "UPDATE bookings SET n = 1",
            "UPDATE bookings SET n = 1 -- all;",
            "DELETE",
            "DELETE FROM",
            "DELETE FROM t",
            "DELETE FROM t WHERE a /* confirm a */",
            "DELETE FROM t WHERE a --yes\nAND b",
            "INSERT INTO archive SELECT * FROM customers",
            "INSERT INTO archive SELECT * FROM customers\nusers",
            "INSERT INTO t (a) VALUES (1)",
            "REPLACE INTO t (_id) VALUES (1)",
            "WITH old AS (SELECT 1) DELETE FROM t",
            "CREATE INDEX by_n",
            "CREATE INDEX by_n ON t (n)",
            "DROP INDEX by_n ON t",
            "sql DELETE FROM t WHERE a",
            "steps UPDATE t",
            "steps --continue 1.a DELETE FROM t WHERE a",
            "repeat --count 2 DELETE FROM t WHERE a",
            "use shop; /* old */ DELETE FROM t WHERE a",
            "SELECT * FROM t\nDELETE FROM t WHERE a",
        ] {
            assert!(pending(input).is_some(), "{input}");
            for end in ["\n;", "\n", "\n  "] {
                assert_eq!(pending(&format!("{input}{end}")), None, "{input}{end}");
            }
        }
    }

    #[test]
    fn commands_and_queries_run_at_the_end_of_their_line() {
        for input in [
            "",
            "update c a {n: 1}",
            "update c #1 {}",
            "insert c {}",
            "delete c a",
            "create index c n",
            "drop index c n",
            "drop db shop",
            "find",
            "db",
            "SELECT * FROM t",
            "WITH a AS (SELECT 1) SELECT * FROM a",
            "EXPLAIN DELETE FROM t WHERE a",
            "sql EXPLAIN DELETE FROM t WHERE a",
            "INSERT INTO t DOC {n: 1}",
            "db.t.deleteMany({})",
            "steps db.t.deleteMany({})",
            "DELETE FROM t WHERE a --yes",
            "DELETE FROM t WHERE a; /* confirm a */",
            "begin\nDELETE FROM t WHERE a\ncommit",
        ] {
            assert_eq!(pending(input), None, "{input}");
        }
    }
}
