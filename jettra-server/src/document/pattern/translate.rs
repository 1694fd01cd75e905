//! Writes a PCRE pattern in the syntax of the linear matcher or of the backtracking one.

use regex_syntax::hir::ClassUnicode;

use super::classes::{UNICODE_WORD, only_character};
use super::linear::{FINAL_NEWLINE, Needs, RETURN};
use super::parser::Parsed;
use super::syntax::{Anchor, Branches, Group, Node, Tree};

pub(super) struct Translation<'a> {
    tree: &'a Tree,
    pub source: String,
    pub backtracks: bool,
    pub needs: Needs,
    /// The number of ranges and other items if every counted repetition is written out.
    pub size: usize,
}

impl<'a> Translation<'a> {
    pub fn of(tree: &'a Tree) -> Parsed<Self> {
        let mut translation =
            Translation { tree, source: String::new(), backtracks: false, needs: Needs::default(), size: 0 };
        tree.branches.iter().flatten().for_each(|node| translation.inspect(node, 1));
        translation.branches(&tree.branches)?;
        Ok(translation)
    }

    fn inspect(&mut self, node: &Node, copies: usize) {
        /// About the ranges of a boundary between Unicode words.
        const BOUNDARY_RANGES: usize = 3_000;
        let mut size = 1;
        match node {
            Node::Set(set) => size = set.ranges().len().max(1),
            Node::Anchor(Anchor::Boundary | Anchor::NoBoundary) if self.tree.is_unicode => {
                (self.backtracks, size) = (true, BOUNDARY_RANGES);
            }
            Node::Anchor(Anchor::Start | Anchor::End | Anchor::Boundary) => {}
            Node::Anchor(Anchor::NoBoundary) => self.needs.boundary_check = true,
            Node::Anchor(Anchor::LastLineEnd) => self.needs.final_newline = true,
            Node::Anchor(Anchor::LineStart | Anchor::LineEnd) => {
                (self.needs.final_newline, self.needs.returns) = (true, true);
            }
            Node::Anchor(Anchor::SearchStart | Anchor::MatchStart) | Node::Backreference { .. } => {
                self.backtracks = true
            }
            Node::Group(group, branches) => {
                self.backtracks |= !matches!(group, Group::Plain | Group::Capture);
                branches.iter().flatten().for_each(|node| self.inspect(node, copies));
            }
            Node::Repeat { node, min, max, mode } => {
                self.backtracks |= *mode == "+";
                self.inspect(node, copies.saturating_mul(max.unwrap_or(*min).max(1) as usize));
            }
        }
        self.size = self.size.saturating_add(size.saturating_mul(copies));
    }

    fn branches(&mut self, branches: &Branches) -> Parsed<()> {
        for (n, sequence) in branches.iter().enumerate() {
            self.source += if n > 0 { "|" } else { "" };
            sequence.iter().try_for_each(|node| self.node(node))?;
        }
        Ok(())
    }

    fn node(&mut self, node: &Node) -> Parsed<()> {
        match node {
            Node::Set(set) => self.set(set),
            Node::Anchor(anchor) => self.anchor(*anchor),
            Node::Group(group, branches) => self.group(group, branches)?,
            Node::Backreference { group, ignores_case } => {
                self.source +=
                    &format!(r"(?{}:\{})", if *ignores_case { "i" } else { "" }, self.tree.number_of(group)?);
            }
            // The backtracking matcher does not repeat assertions, and once is enough.
            Node::Repeat { node, min, .. } if is_zero_width(node) => {
                self.source += "(?:";
                self.node(node)?;
                self.source += if *min == 0 { "|)" } else { ")" };
            }
            Node::Repeat { node, min, max, mode } => {
                self.node(node)?;
                self.source += &format!("{{{min},{}}}{mode}", max.map(|max| max.to_string()).unwrap_or_default());
            }
        }
        Ok(())
    }

    fn group(&mut self, group: &Group, branches: &Branches) -> Parsed<()> {
        self.source += &match group {
            Group::Plain => "(?:".to_owned(),
            Group::Capture => "(".to_owned(),
            Group::Atomic => "(?>".to_owned(),
            Group::Lookaround(operator) => format!("(?{operator}"),
            Group::Conditional(_) if branches.len() > 2 => return Err("a condition has more than two branches".into()),
            Group::Conditional(_) if branches.iter().all(Vec::is_empty) => "(?:".to_owned(),
            Group::Conditional(group) => format!("(?({})", self.tree.number_of(group)?),
        };
        self.branches(branches)?;
        self.source += ")";
        Ok(())
    }

    fn set(&mut self, set: &ClassUnicode) {
        let escaped =
            |c: char| if c.is_ascii_alphanumeric() { c.to_string() } else { format!(r"\x{{{:x}}}", u32::from(c)) };
        let mut source = match only_character(set) {
            Some(only) => escaped(only),
            None if set.ranges().is_empty() => r"[^\x00-\x{10ffff}]".to_owned(),
            None => {
                let ranges = set.iter().map(|range| escaped(range.start()) + "-" + &escaped(range.end()));
                format!("[{}]", ranges.collect::<String>())
            }
        };
        for (is_replaced, original, byte) in
            [(self.needs.final_newline, '\n', FINAL_NEWLINE), (self.needs.returns, '\r', RETURN)]
        {
            if is_replaced
                && !self.backtracks
                && set.iter().any(|range| (range.start()..=range.end()).contains(&original))
            {
                source = format!(r"(?:{source}|(?-u:\x{byte:x}))");
            }
        }
        self.source += &source;
    }

    fn anchor(&mut self, anchor: Anchor) {
        let (linear, backtracking) = match anchor {
            Anchor::Start => (r"\A", r"\A"),
            Anchor::End => (r"\z", r"\z"),
            Anchor::LastLineEnd => ("(?m:$)", r"(?=\n?\z)"),
            Anchor::LineStart => ("(?mR:^)", r"(?:\A|(?<=\n)(?!\z))"),
            Anchor::LineEnd => ("(?:(?mR:$)|(?m:$))", "(?m:$)"),
            Anchor::Boundary => (r"(?-u:\b)", "(?:(?<=WORD)(?!WORD)|(?<!WORD)(?=WORD))"),
            Anchor::NoBoundary => (r"(?-u:\B)", "(?:(?<=WORD)(?=WORD)|(?<!WORD)(?!WORD))"),
            Anchor::SearchStart => (r"\G", r"\G"),
            Anchor::MatchStart => (r"\K", r"\K"),
        };
        let word = if self.tree.is_unicode { UNICODE_WORD } else { "[0-9A-Z_a-z]" };
        self.source += &if self.backtracks { backtracking } else { linear }.replace("WORD", word);
    }
}

fn is_zero_width(node: &Node) -> bool {
    match node {
        Node::Anchor(_) | Node::Group(Group::Lookaround(_), _) => true,
        Node::Group(Group::Plain, branches) => branches.iter().flatten().all(is_zero_width),
        Node::Repeat { node, .. } => is_zero_width(node),
        _ => false,
    }
}
