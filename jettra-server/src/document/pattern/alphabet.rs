//! Shrinks the classes of a pattern.
//!
//! The matchers copy the UTF-8 automaton of a class for each counted repetition, and that of `\p{L}` takes tens of kilobytes.
//! But a pattern distinguishes only a few kinds of character. One character represents each kind, both in the pattern and
//! in the text. It has the same length in UTF-8, so offsets do not change. ASCII represents itself.

use std::borrow::Cow;

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, Hir, HirKind};

use super::syntax::{Anchor, Node, Tree};

const MAX_KINDS: usize = 128;

#[derive(Debug)]
pub(super) struct Alphabet {
    /// The start of each range beyond ASCII, in order, and its representative.
    ranges: Vec<(char, char)>,
    representatives: ClassUnicode,
}

fn span(first: char, last: char) -> ClassUnicode {
    ClassUnicode::new([ClassUnicodeRange::new(first, last)])
}

impl Alphabet {
    /// `None` if the classes distinguish too many kinds.
    fn of<'c>(classes: impl Iterator<Item = &'c ClassUnicode>) -> Option<Alphabet> {
        let mut kinds = vec![span('\u{80}', '\u{7ff}'), span('\u{800}', '\u{ffff}'), span('\u{10000}', char::MAX)];
        for class in classes.filter(|class| !class.is_ascii()) {
            let split = |mut inside: ClassUnicode| {
                let mut outside = inside.clone();
                inside.intersect(class);
                outside.difference(class);
                [inside, outside]
            };
            kinds = kinds.into_iter().flat_map(split).filter(|kind| !kind.ranges().is_empty()).collect();
            if kinds.len() > MAX_KINDS {
                return None;
            }
        }

        let mut alphabet = Alphabet { ranges: Vec::new(), representatives: span('\0', '\x7f') };
        for kind in &kinds {
            let first = kind.ranges().first()?.start();
            alphabet.representatives.union(&span(first, first));
            alphabet.ranges.extend(kind.iter().map(|range| (range.start(), first)));
        }
        alphabet.ranges.sort_unstable();
        Some(alphabet)
    }

    /// Reduces a PCRE pattern in place, if that preserves its meaning.
    pub fn reduce_pcre(tree: &mut Tree) -> Option<Alphabet> {
        let mut classes = Vec::new();
        let mut nodes: Vec<&mut Node> = tree.branches.iter_mut().flatten().collect();
        while let Some(node) = nodes.pop() {
            match node {
                Node::Set(class) => classes.push(class),
                Node::Group(_, branches) => nodes.extend(branches.iter_mut().flatten()),
                Node::Repeat { node, .. } => nodes.push(node),
                Node::Backreference { .. } => return None,
                Node::Anchor(Anchor::Boundary | Anchor::NoBoundary) if tree.is_unicode => return None,
                Node::Anchor(_) => {}
            }
        }

        let alphabet = Alphabet::of(classes.iter().map(|class| &**class))?;
        classes.into_iter().for_each(|class| class.intersect(&alphabet.representatives));
        Some(alphabet)
    }

    /// Reduces a pattern of the `regex` crate, and returns its new source.
    pub fn reduce_native(pattern: &Hir) -> Option<(Alphabet, String)> {
        let word = regex_syntax::parse(r"\w").ok()?;
        let mut nodes = vec![pattern];
        if pattern.properties().look_set().contains_word_unicode() {
            nodes.push(&word);
        }

        let mut classes = Vec::new();
        while let Some(node) = nodes.pop() {
            match node.kind() {
                HirKind::Class(Class::Unicode(class)) => classes.push(class.clone()),
                HirKind::Literal(literal) => {
                    classes.extend(str::from_utf8(&literal.0).ok()?.chars().map(|one| span(one, one)));
                }
                other => nodes.extend(other.subs()),
            }
        }

        let alphabet = Alphabet::of(classes.iter())?;
        let source = alphabet.source(pattern);
        Some((alphabet, source))
    }

    fn source(&self, node: &Hir) -> String {
        let parts: Vec<_> = node.kind().subs().iter().map(|part| self.source(part)).collect();
        match node.kind() {
            HirKind::Class(Class::Unicode(class)) => {
                let mut class = class.clone();
                class.intersect(&self.representatives);
                Hir::class(Class::Unicode(class)).to_string()
            }
            HirKind::Repetition(repetition) => {
                let max = repetition.max.map(|max| max.to_string()).unwrap_or_default();
                let mode = if repetition.greedy { "" } else { "?" };
                format!("(?:{}){{{},{max}}}{mode}", parts.concat(), repetition.min)
            }
            HirKind::Capture(_) => format!("({})", parts.concat()),
            HirKind::Concat(_) => parts.concat(),
            HirKind::Alternation(_) => format!("(?:{})", parts.join("|")),
            HirKind::Empty | HirKind::Literal(_) | HirKind::Look(_) | HirKind::Class(_) => node.to_string(),
        }
    }

    /// Replaces each character of a text with its representative.
    pub fn reduce_text<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if text.is_ascii() {
            return text.into();
        }

        let representative = |character: char| {
            let begun = &self.ranges[..self.ranges.partition_point(|(start, _)| *start <= character)];
            begun.last().map_or(character, |(_, representative)| *representative)
        };
        let reduced: String = text.chars().map(representative).collect();
        debug_assert_eq!(reduced.len(), text.len());
        reduced.into()
    }
}
