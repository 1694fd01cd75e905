//! Spelling suggestions for mistyped words.

/// The maximum length of a word in characters. It limits the cost of computing edit distances.
const MAX_WORD_CHARS: usize = 64;

/// Returns the entry of `known` that is closest to `word`, if they differ by at most about one edit per three characters.
///
/// `word` is converted to lowercase first, so the entries should be lowercase. A word of more than 64 characters has no
/// match.
pub fn nearest<'a>(word: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    if word.chars().count() > MAX_WORD_CHARS {
        return None;
    }
    let near = |known: &'a str| (edit_distance(&word.to_lowercase(), known), known);
    known
        .map(near)
        .min_by_key(|(edits, _)| *edits)
        .filter(|(edits, known)| edits * 3 <= known.chars().count() + 1)
        .map(|(_, known)| known)
}

/// Returns the number of insertions, deletions, substitutions and swaps of adjacent characters that turn `from` into `to`
/// (the optimal string alignment distance; Damerau 1964).
pub fn edit_distance(from: &str, to: &str) -> usize {
    let from: Vec<char> = from.chars().collect();
    let to: Vec<char> = to.chars().collect();
    let mut rows = vec![(0..=to.len()).collect::<Vec<_>>()];
    for (i, a) in from.iter().enumerate() {
        let mut row = vec![i + 1];
        for (j, b) in to.iter().enumerate() {
            let replaced = rows[i][j] + usize::from(a != b);
            let mut fewest = replaced.min(rows[i][j + 1] + 1).min(row[j] + 1);
            if i > 0 && j > 0 && *a == to[j - 1] && from[i - 1] == *b {
                fewest = fewest.min(rows[i - 1][j - 1] + 1);
            }
            row.push(fewest);
        }
        rows.push(row);
    }
    rows[from.len()][to.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typing_errors_are_near_and_other_words_are_not() {
        let known = ["federated nodes", "find", "insert", "count"];
        let nearest = |word| nearest(word, known.into_iter());
        assert_eq!(nearest("fnid"), Some("find"));
        assert_eq!(nearest("Insrt"), Some("insert"));
        assert_eq!(nearest("federated ndoes"), Some("federated nodes"));
        assert_eq!(nearest("xyzzy"), None);
        assert_eq!(nearest(""), None);
        assert_eq!(nearest(&"find".repeat(1 << 20)), None);
    }
}
