//! The table of feature levels, from the constants in `replay/mod.rs` and `feature.rs`, and their comments.

use super::{check_region, source_of, table};

/// The level, name and description of each constant in a file, in the order of the source.
fn changes(file: &str) -> Vec<(u64, String, String)> {
    let mut changes = Vec::new();
    let mut comment = Vec::new();
    let constant = regex::Regex::new(r"^(?:pub const )?([A-Z_]+)(?:: u64)? = (\d+);$").unwrap();

    for line in source_of(file).lines().map(str::trim_start) {
        if let Some(text) = line.strip_prefix("/// ") {
            comment.push(text.replace("[`", "`").replace("`]", "`"));
            continue;
        }

        let description = std::mem::take(&mut comment).join(" ");
        let Some((_, [name, level])) = constant.captures(line).map(|found| found.extract()) else { continue };
        if !["LEVEL", "OLDEST_SERVED", "FIRST_EXPRESSIONS"].contains(&name) {
            assert!(!description.is_empty(), "{name} has no comment");
            changes.push((level.parse().unwrap(), name.to_owned(), description));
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
fn the_page_lists_every_gate() {
    let changes = [changes("replay/mod"), changes("feature")].concat();
    assert!(changes.len() > 70, "found only {} constants", changes.len());
    assert!(changes.is_sorted_by_key(|(level, ..)| *level), "sort the constants by level");

    let rows = changes.iter().map(|(level, name, description)| {
        assert!(*level <= crate::feature::LEVEL, "{name} is above the highest level");
        [level.to_string(), format!("`{name}`"), without_introduction(description)]
    });
    check_region("../internals/feature-levels.md", "levels", &table(["Level", "Constant", "Change"], rows));
}
