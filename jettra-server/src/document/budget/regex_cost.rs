//! The worst-case cost of matching a regular expression.
//!
//! Matching is linear in the text, but each byte costs in proportion to the number of positions in the pattern that are
//! active together (Thompson, 1968). That number is bounded here from the syntax, so it does not depend on the matcher.

use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind, Look};

/// Steps for one active position and one byte of text.
const POSITION_STEPS: u64 = 4;
/// Steps to start a match.
const START_STEPS: u64 = 32;

/// The cost of matching one or more patterns against a text.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::document) struct RegexCost {
    patterns: u64,
    /// Active positions of the patterns that may read the whole text.
    unbounded: u64,
    /// Active positions of the patterns that stop after `reach` bytes.
    bounded: u64,
    reach: u64,
    /// The patterns that need the backtracking matcher.
    backtracking: u64,
}

/// How often a backtracking match in `apply` may read a text of this length.
pub(in crate::document) fn max_backtracking_reads(bytes: usize) -> u64 {
    // Each read may scan the whole text.
    (256 * (bytes as u64 + 16)).min((1 << 31) / (bytes as u64 + 16))
}

impl RegexCost {
    /// The cost of a pattern that compiles with these options (`i`, `m`, `s`, `x`).
    pub fn of(pattern: &str, options: &str) -> RegexCost {
        let mut parser = ParserBuilder::new();
        parser.case_insensitive(options.contains('i')).multi_line(options.contains('m'));
        parser.dot_matches_new_line(options.contains('s')).ignore_whitespace(options.contains('x'));
        let Ok(hir) = parser.utf8(false).build().parse(pattern) else { return RegexCost::default() };
        let is_anchored = hir.properties().look_set_prefix().contains(Look::Start);
        let width = extent(&hir, is_anchored).width;
        match hir.properties().maximum_len().filter(|_| is_anchored) {
            Some(reach) => RegexCost { patterns: 1, bounded: width, reach: reach as u64, ..RegexCost::default() },
            None => RegexCost { patterns: 1, unbounded: width, ..RegexCost::default() },
        }
    }

    /// The cost of a pattern that is not matched in linear time.
    pub fn backtracking() -> RegexCost {
        RegexCost { backtracking: 1, ..RegexCost::default() }
    }

    /// The cost of converting a text to a reduced alphabet.
    pub fn conversion() -> RegexCost {
        RegexCost { unbounded: 4, ..RegexCost::default() }
    }

    /// The cost of matching both.
    pub fn and(self, other: RegexCost) -> RegexCost {
        self.combine(other, u64::saturating_add)
    }

    /// The cost of matching so many times.
    pub fn times(self, count: u64) -> RegexCost {
        let times = |positions: u64| positions.saturating_mul(count);
        RegexCost {
            patterns: times(self.patterns),
            unbounded: times(self.unbounded),
            bounded: times(self.bounded),
            backtracking: times(self.backtracking),
            ..self
        }
    }

    /// The cost of matching either.
    pub fn or(self, other: RegexCost) -> RegexCost {
        self.combine(other, u64::max)
    }

    fn combine(self, other: RegexCost, with: fn(u64, u64) -> u64) -> RegexCost {
        RegexCost {
            patterns: with(self.patterns, other.patterns),
            unbounded: with(self.unbounded, other.unbounded),
            bounded: with(self.bounded, other.bounded),
            reach: self.reach.max(other.reach),
            backtracking: with(self.backtracking, other.backtracking),
        }
    }

    /// Steps for a text of this many bytes.
    pub fn steps(self, bytes: usize) -> u64 {
        let backtracking = (self.backtracking * max_backtracking_reads(bytes)).saturating_mul(16 + bytes as u64 / 8);
        let bytes = bytes as u64 + 1;
        let bounded = self.bounded.saturating_mul(bytes.min(self.reach.saturating_add(1)));
        let positions = self.unbounded.saturating_mul(bytes).saturating_add(bounded);
        positions
            .saturating_mul(POSITION_STEPS)
            .saturating_add(self.patterns * START_STEPS)
            .saturating_add(backtracking)
    }
}

/// What a part of a pattern contributes.
struct Extent {
    /// The most positions of it that are active together.
    width: u64,
    /// The number of characters that it matches, if that is fixed.
    length: Option<u64>,
}

/// `is_entered_once` says that the part starts at only one offset of the text, so that it needs only one cursor.
fn extent(hir: &Hir, is_entered_once: bool) -> Extent {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => Extent { width: 1, length: Some(0) },
        HirKind::Class(_) => Extent { width: 1, length: Some(1) },
        HirKind::Literal(literal) => {
            // Partial matches of a literal overlap only where its first byte recurs.
            let starts = literal.0.iter().filter(|byte| Some(*byte) == literal.0.first()).count();
            let length = String::from_utf8_lossy(&literal.0).chars().count() as u64;
            Extent { width: if is_entered_once { 1 } else { starts as u64 }, length: Some(length) }
        }
        HirKind::Capture(capture) => extent(&capture.sub, is_entered_once),
        HirKind::Concat(parts) => concatenation(parts, is_entered_once),
        HirKind::Alternation(branches) => {
            let branches = branches.iter().map(|branch| extent(branch, is_entered_once));
            let either = |a: Extent, b: Extent| Extent {
                width: a.width.saturating_add(b.width),
                length: a.length.filter(|_| a.length == b.length),
            };
            branches.reduce(either).unwrap_or(Extent { width: 1, length: None })
        }
        HirKind::Repetition(repetition) => {
            let part = extent(&repetition.sub, false);
            let (min, copies) = (u64::from(repetition.min), u64::from(repetition.max.unwrap_or(repetition.min).max(1)));
            // Copies of a fixed length that start at one offset take turns.
            let takes_turns = is_entered_once && part.length.is_some_and(|length| length > 0);
            let length = part.length.filter(|_| repetition.max == Some(repetition.min));
            Extent {
                width: part.width.saturating_mul(if takes_turns { 1 } else { copies }),
                length: length.map(|length| length.saturating_mul(min)),
            }
        }
    }
}

fn concatenation(parts: &[Hir], mut is_entered_once: bool) -> Extent {
    let mut all = Extent { width: 0, length: Some(0) };
    for (n, part) in parts.iter().enumerate() {
        let next = extent(part, is_entered_once);
        is_entered_once &= next.length.is_some() || parts.get(n + 1).is_some_and(|after| is_delimited(part, after));
        let length = all.length.zip(next.length).map(|(a, b)| a.saturating_add(b));
        all = Extent { width: all.width.saturating_add(next.width), length };
    }
    all
}

/// Whether `part` repeats a class that does not contain the start of the literal `after`, as in `[a-z]+@`. Then `after` can
/// match at only one offset.
fn is_delimited(part: &Hir, after: &Hir) -> bool {
    let (HirKind::Repetition(repetition), HirKind::Literal(literal)) = (part.kind(), after.kind()) else {
        return false;
    };
    let HirKind::Class(Class::Unicode(class)) = repetition.sub.kind() else { return false };
    let first = String::from_utf8_lossy(&literal.0).chars().next();
    first.is_some_and(|first| class.iter().all(|range| !(range.start()..=range.end()).contains(&first)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_patterns_are_cheap_and_ambiguous_repetitions_are_not() {
        let per_byte = |pattern: &str| RegexCost::of(pattern, "").steps(1_000_000) / 1_000_000;
        for (pattern, steps) in [
            (r"^[^<>]*$", 12),
            (r"^\w+@\w+\.\w+$", 28),
            (r"^.{1,5000}$", 0),
            (r"^[\w.]{1,64}@[\w.]{1,255}$", 0),
            (r"^[\w.@]{1,64}@[\w.]{1,255}$", 1),
            (r"[ab]*a[ab]{500}c", 2_012),
            (r"^(a?){100}b*$", 412),
        ] {
            assert_eq!(per_byte(pattern), steps, "{pattern}");
        }
    }
}
