//! Counts in messages.

use std::fmt::Display;

/// A count with its noun, such as `1 document` or `2 documents`. The noun must have a regular plural.
pub(crate) fn count_of(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::count_of;

    #[test]
    fn only_one_is_singular() {
        assert_eq!([0, 1, 2, 11].map(|n| count_of(n, "user")), ["0 users", "1 user", "2 users", "11 users"]);
    }
}
