//! Checks the generated tables of the reference pages. `JETTRA_WRITE_EXPECTED=1 cargo test --workspace --lib reference` rewrites them.

use crate::dialect::{mongo, scalar, sql};
use crate::document::parsing::table::Entry;
use crate::document::projection::array;
use crate::document::{expression, filter, update};
use crate::query::logical;

fn markdown<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let rows: String = rows.into_iter().map(|row| format!("| {} |\n", row.join(" | "))).collect();
    format!("| {} |\n|{}\n{rows}", header.join(" | "), "---|".repeat(N))
}

/// Compares the text between `<!-- generated: name -->` and `<!-- end -->` with each table.
fn check(page: &str, tables: &[(&str, String)]) {
    let path = format!("{}/../docs/reference/{page}", env!("CARGO_MANIFEST_DIR"));
    let stored = std::fs::read_to_string(&path).unwrap();
    let generated = tables.iter().fold(stored.clone(), |text, (name, table)| {
        let marker = format!("<!-- generated: {name} -->\n");
        let (before, rest) = text.split_once(&marker).unwrap_or_else(|| panic!("{page} lacks {marker}"));
        format!("{before}{marker}{table}{}", &rest[rest.find("<!-- end -->").unwrap()..])
    });
    if std::env::var_os("JETTRA_WRITE_EXPECTED").is_some() {
        std::fs::write(&path, generated).unwrap();
    } else {
        assert!(stored == generated, "{page} is out of date: run this test with JETTRA_WRITE_EXPECTED=1");
    }
}

#[test]
fn the_query_language_page_lists_the_tables() {
    let [methods, cursor_methods, database_methods, replica_set_methods] = mongo::reference();
    let family = |(heading, rows)| format!("### {heading}\n\n{}", markdown(["operator", "arguments", "result"], rows));
    check(
        "query-language.md",
        &[
            ("methods", markdown(["method", "arguments and result"], methods)),
            ("cursor methods", markdown(["method", "arguments and effect"], cursor_methods)),
            ("database methods", markdown(["method", "arguments and result"], database_methods)),
            ("replica set methods", markdown(["method", "arguments and result"], replica_set_methods)),
            ("filters", markdown(["operator", "matches if"], filter::reference())),
            ("projections", markdown(["operator", "effect"], array::reference())),
            ("updates", markdown(["operator", "effect on each path"], update::reference())),
            ("stages", markdown(["stage", "operand and effect"], logical::stages())),
            ("accumulators", markdown(["accumulator", "result"], logical::accumulators())),
            ("window functions", markdown(["function", "result"], logical::window_functions())),
            ("expressions", expression::reference().into_iter().map(family).collect::<Vec<_>>().join("\n")),
        ],
    );
    crate::reference::query_options::check();
}

#[test]
fn the_sql_page_lists_the_tables() {
    check(
        "sql.md",
        &[
            ("aggregates", markdown(["aggregate", "result"], sql::AGGREGATES.iter().map(Entry::row))),
            ("over", markdown(["function", "arguments and result"], sql::WINDOW_FUNCTIONS.iter().map(Entry::row))),
            ("functions", markdown(["function", "arguments and result"], scalar::FUNCTIONS.iter().map(Entry::row))),
        ],
    );
    crate::reference::sql_options::check();
}
