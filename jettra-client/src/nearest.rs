//! Spelling suggestions for mistyped words.

pub use strsim::osa_distance as edit_distance;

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
