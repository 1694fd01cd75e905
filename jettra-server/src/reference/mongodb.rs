//! The table of commands in `docs/guide/mongodb.md`.

use super::{check_region, table};

#[test]
fn the_page_lists_every_command() {
    check_region(
        "../guide/mongodb.md",
        "commands",
        &table(["Command", "Arguments", "Notes"], crate::mongo::reference()),
    );
}
