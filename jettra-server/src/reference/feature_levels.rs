//! The table of feature levels, from the constants in `feature.rs` and their comments.

use super::{check_region, source_of, table};

/// The level, name and description of each constant, in the order of the source.
fn changes() -> Vec<(u64, String, String)> {
    let mut changes = Vec::new();
    let mut comment = Vec::new();

    for line in source_of("feature").lines() {
        if let Some(text) = line.strip_prefix("/// ") {
            comment.push(text.replace("[`", "`").replace("`]", "`"));
            continue;
        }

        let description = std::mem::take(&mut comment).join(" ");
        let Some((name, level)) = line.strip_prefix("pub const ").and_then(|rest| rest.split_once(": u64 = ")) else {
            continue;
        };
        if name != "LEVEL" {
            assert!(!description.is_empty(), "feature::{name} has no comment");
            changes.push((level.trim_end_matches(';').parse().unwrap(), name.to_owned(), description));
        }
    }
    changes
}

/// The table has a column for the level, so the usual first words of a comment are left out.
fn without_introduction(description: &str) -> String {
    let text = description.strip_prefix("From this level on, ").unwrap_or(description);
    let (first, rest) = text.split_at(1);
    first.to_uppercase() + rest
}

#[test]
fn the_page_lists_every_change_of_every_level() {
    let changes = changes();
    assert!(changes.len() > 100, "found only {} constants", changes.len());
    assert!(changes.is_sorted_by_key(|(level, ..)| *level), "sort the constants in feature.rs by level");

    let rows = changes.iter().map(|(level, name, description)| {
        assert!(*level <= crate::feature::LEVEL, "feature::{name} is above the highest level");
        [level.to_string(), format!("`{name}`"), without_introduction(description)]
    });
    check_region("../internals/feature-levels.md", "levels", &table(["Level", "Constant", "Change"], rows));
}
