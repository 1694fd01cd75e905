//! Parses the syntax of PCRE2, as MongoDB configures it: UTF-8, `\n` as the newline, and ASCII for `\w`, `\d` and `\s`.
//!
//! Flags and escapes are resolved here, so the tree means the same to every matcher.

use regex_syntax::hir::ClassUnicode;

use super::classes::{self, Escape};
use super::parser::{Parsed, Parser};
use crate::document::unicode;

const MAX_DEPTH: usize = 50;
const MAX_REPEATS: u32 = 65_535;
/// The ranges of all sets together. One Unicode property has several hundred.
const MAX_RANGES: usize = 200_000;

/// Alternatives, each a sequence.
pub(super) type Branches = Vec<Vec<Node>>;

pub(super) enum Node {
    /// One character.
    Set(ClassUnicode),
    Anchor(Anchor),
    Group(Group, Branches),
    /// `mode` is `?` for lazy, `+` for possessive, or empty.
    Repeat {
        node: Box<Node>,
        min: u32,
        max: Option<u32>,
        mode: &'static str,
    },
    Backreference {
        group: Reference,
        ignores_case: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Anchor {
    Start,
    End,
    /// At the end, or before a newline that ends the text.
    LastLineEnd,
    LineStart,
    LineEnd,
    Boundary,
    NoBoundary,
    /// `\G`
    SearchStart,
    /// `\K`
    MatchStart,
}

pub(super) enum Group {
    Plain,
    Capture,
    Atomic,
    /// With its operator, such as `<=`.
    Lookaround(&'static str),
    /// The first branch if that group has matched, otherwise the second.
    Conditional(Reference),
}

pub(super) enum Reference {
    Number(usize),
    Name(String),
}

pub(super) struct Tree {
    pub branches: Branches,
    /// The name of each capturing group.
    pub groups: Vec<Option<String>>,
    /// Whether `(*UCP)` extends `\w` and `\b` to all of Unicode.
    pub is_unicode: bool,
}

/// Why a pattern has no tree.
pub(super) struct Rejection {
    pub reason: String,
    /// Whether the construct is valid in PCRE, although the `regex` crate would accept it with another meaning.
    pub is_unsupported: bool,
}

pub(super) fn parse(text: &str, options: &str, has_extensions: bool) -> Result<Tree, Rejection> {
    let mut parser = Parser { rest: text, has_extensions, ..Parser::default() };
    tree(&mut parser, options).map_err(|reason| Rejection { reason, is_unsupported: parser.is_unsupported })
}

fn tree(parser: &mut Parser<'_>, options: &str) -> Parsed<Tree> {
    options.chars().filter(|letter| *letter != 'u').try_for_each(|letter| parser.flags.set(letter, true))?;
    while let Some(setting) = parser.take_any(["(*UCP)", "(*UTF)", "(*UTF8)", "(*LF)"]) {
        parser.flags.is_unicode |= setting == "(*UCP)";
    }
    let branches = parser.branches(0)?;
    if !parser.rest.is_empty() {
        return Err("unmatched closing parenthesis".into());
    }
    Ok(Tree { branches, groups: std::mem::take(&mut parser.groups), is_unicode: parser.flags.is_unicode })
}

impl Parser<'_> {
    /// Skips quote marks and comments, and in extended mode whitespace.
    fn skip_ignored(&mut self) -> Parsed<()> {
        let is_space =
            |c| matches!(c, '\t'..='\r' | ' ' | '\u{85}' | '\u{200e}' | '\u{200f}' | '\u{2028}' | '\u{2029}');
        loop {
            self.skip_quote_marks();
            if self.is_quoting {
                return Ok(());
            } else if self.take("(?#") {
                self.until(')')?;
            } else if self.flags.is_extended && self.take("#") {
                self.rest = self.rest.split_once('\n').map_or("", |(_, rest)| rest);
            } else if self.flags.is_extended && self.rest.starts_with(is_space) {
                self.character();
            } else {
                return Ok(());
            }
        }
    }

    /// Parses up to a closing parenthesis or the end.
    fn branches(&mut self, depth: usize) -> Parsed<Branches> {
        if depth > MAX_DEPTH {
            self.is_unsupported = true;
            return Err(format!("groups are nested more than {MAX_DEPTH} deep"));
        }
        let (mut branches, mut sequence) = (Vec::new(), Vec::new());
        loop {
            self.skip_ignored()?;
            if self.rest.is_empty() || (!self.is_quoting && self.rest.starts_with(')')) {
                branches.push(sequence);
                return Ok(branches);
            } else if !self.is_quoting && self.take("|") {
                branches.push(std::mem::take(&mut sequence));
            } else if self.quantifier()?.is_some() {
                return Err("a quantifier does not follow a repeatable item".into());
            } else if let Some(node) = self.atom(depth)? {
                sequence.push(if matches!(node, Node::Anchor(_)) { node } else { self.repeated(node)? });
            }
        }
    }

    fn repeated(&mut self, node: Node) -> Parsed<Node> {
        self.skip_ignored()?;
        let Some((min, max)) = self.quantifier()? else { return Ok(node) };
        self.skip_ignored()?;
        let mode = match if self.is_quoting { None } else { self.take_any(["+", "?"]) } {
            Some("+") => "+",
            lazy if lazy.is_some() != self.flags.is_ungreedy => "?",
            _ => "",
        };
        Ok(Node::Repeat { node: Box::new(node), min, max, mode })
    }

    /// A brace that does not begin a quantifier is a literal.
    fn quantifier(&mut self) -> Parsed<Option<(u32, Option<u32>)>> {
        if self.is_quoting {
            return Ok(None);
        }
        if let Some(sign) = self.take_any(["*", "+", "?"]) {
            return Ok(Some(((sign == "+").into(), (sign == "?").then_some(1))));
        }
        let Some((inside, rest)) = self.rest.strip_prefix('{').and_then(|rest| rest.split_once('}')) else {
            return Ok(None);
        };
        let bounds = <[&str; 2]>::from(inside.split_once(',').unwrap_or((inside, inside)));
        let bounds = bounds.map(|bound| bound.trim_matches([' ', '\t']));
        if bounds == ["", ""] || !bounds.iter().all(|bound| bound.bytes().all(|byte| byte.is_ascii_digit())) {
            return Ok(None);
        }
        self.rest = rest;
        let [min, max] = bounds.map(|bound| (!bound.is_empty()).then(|| bound.parse().unwrap_or(u32::MAX)));
        if min.max(max) > Some(MAX_REPEATS) || (max.is_some() && min > max) {
            return Err(format!("the numbers of a quantifier must be in order and at most {MAX_REPEATS}"));
        }
        Ok(Some((min.unwrap_or(0), max)))
    }

    /// `None` for a change of flags.
    fn atom(&mut self, depth: usize) -> Parsed<Option<Node>> {
        let (Some(first), flags) = (self.character(), self.flags) else { return Ok(None) };
        let node = match first {
            _ if self.is_quoting => Node::Set(classes::range(first, first, flags)),
            '(' => return self.group(depth),
            '[' => Node::Set(self.class()?),
            '.' => Node::Set(classes::any(flags.is_dot_all)),
            '^' => Node::Anchor(if flags.is_multiline { Anchor::LineStart } else { Anchor::Start }),
            '$' => Node::Anchor(if flags.is_multiline { Anchor::LineEnd } else { Anchor::LastLineEnd }),
            '\\' => self.escaped_atom()?,
            literal => Node::Set(classes::range(literal, literal, flags)),
        };
        if let Node::Set(set) = &node {
            self.ranges += set.ranges().len();
        }
        if self.ranges > MAX_RANGES {
            self.is_unsupported = true;
            return Err("it has too many large character classes".into());
        }
        Ok(Some(node))
    }

    fn escaped_atom(&mut self) -> Parsed<Node> {
        if let Some(group) = self.backreference()? {
            return Ok(Node::Backreference { group, ignores_case: self.flags.ignores_case });
        }
        let flags = self.flags;
        let literal = |c| Node::Set(classes::range(c, c, flags));
        Ok(match self.take_any(["A", "z", "Z", "b", "B", "G", "K", "R"]) {
            Some("A") => Node::Anchor(Anchor::Start),
            Some("z") => Node::Anchor(Anchor::End),
            Some("Z") => Node::Anchor(Anchor::LastLineEnd),
            Some("b") => Node::Anchor(Anchor::Boundary),
            Some("B") => Node::Anchor(Anchor::NoBoundary),
            Some("G") => Node::Anchor(Anchor::SearchStart),
            Some("K") => Node::Anchor(Anchor::MatchStart),
            Some(_) => {
                let other = Node::Set(classes::of_source(classes::VERTICAL_SPACE)?);
                Node::Group(Group::Atomic, vec![vec![literal('\r'), literal('\n')], vec![other]])
            }
            None if !self.rest.starts_with("N{U+") && self.take("N") => {
                let following = self.rest;
                if following.starts_with('{') && self.quantifier()?.is_none() {
                    return Err(r"\N{name} is not supported: write \N{U+code}".into());
                }
                self.rest = following;
                Node::Set(classes::any(false))
            }
            None => match self.escape()? {
                Escape::Character(c) => literal(c),
                Escape::Set(set) => Node::Set(set),
            },
        })
    }

    /// The group that the text after a backslash refers to.
    fn backreference(&mut self) -> Parsed<Option<Reference>> {
        let before = self.rest;
        let name = match self.take_any(["g<", "g'", "g{", "k{", "k<", "k'", "g"]) {
            Some("g<" | "g'") => return Err("subroutine calls are not supported".into()),
            Some("g{" | "k{") => self.until('}')?,
            Some("k<") => self.until('>')?,
            Some("k'") => self.until('\'')?,
            Some(_) => {
                let length = usize::from(self.take("-")) + self.take_while(usize::MAX, u8::is_ascii_digit).len();
                &before[1..=length]
            }
            None => {
                let digits = self.take_while(usize::MAX, u8::is_ascii_digit);
                let is_group = |number: usize| number <= self.groups.len().max(9) || digits.starts_with(['8', '9']);
                if digits.starts_with('0') || !digits.parse().is_ok_and(is_group) {
                    // Other numbers are octal character codes.
                    self.rest = before;
                    return Ok(None);
                }
                digits
            }
        };
        Ok(Some(self.reference(name)))
    }

    fn reference(&self, name: &str) -> Reference {
        match name.parse::<isize>() {
            Ok(back @ ..0) => Reference::Number((self.groups.len() + 1).saturating_add_signed(back)),
            Ok(ahead) if name.starts_with('+') => Reference::Number(self.groups.len().saturating_add_signed(ahead)),
            Ok(number) => Reference::Number(number.unsigned_abs()),
            Err(_) => Reference::Name(name.to_owned()),
        }
    }

    /// Parses the text after an opening parenthesis.
    fn group(&mut self, depth: usize) -> Parsed<Option<Node>> {
        let outer = self.flags;
        let group =
            match self.take_any(["?=", "?!", "?<=", "?<!", "?>", "?P=", "?P<", "?<", "?'", "?(", "?|", "?", "*"]) {
                None if outer.captures_only_names => Group::Plain,
                None => self.capture(None)?,
                Some("?>") => Group::Atomic,
                Some("?P<" | "?<") => self.capture(Some('>'))?,
                Some("?'") => self.capture(Some('\''))?,
                Some("?P=") => {
                    let group = Reference::Name(self.until(')')?.to_owned());
                    return Ok(Some(Node::Backreference { group, ignores_case: outer.ignores_case }));
                }
                Some("?(") if self.rest.starts_with('?') => {
                    return Err("an assertion as a condition is not supported".into());
                }
                Some("?(") => {
                    let name = self.until(')')?.trim_matches(['<', '>', '\'']);
                    Group::Conditional(self.reference(name))
                }
                Some("?|") => return Err("branch reset groups are not supported".into()),
                Some("*") => return Err("verbs such as (*SKIP) are not supported".into()),
                Some("?") if self.change_flags()? => Group::Plain,
                Some("?") => return Ok(None),
                Some(lookaround) => Group::Lookaround(&lookaround[1..]),
            };
        let branches = self.branches(depth + 1)?;
        self.flags = outer;
        if self.take(")") { Ok(Some(Node::Group(group, branches))) } else { Err("missing closing parenthesis".into()) }
    }

    fn capture(&mut self, name_end: Option<char>) -> Parsed<Group> {
        let name = name_end.map(|end| self.until(end)).transpose()?.map(str::to_owned);
        let is_valid = |name: &String| {
            name.starts_with(|c: char| !c.is_ascii_digit())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii())
        };
        if name.as_ref().is_some_and(|text| !is_valid(text) || self.groups.contains(&name)) {
            return Err("the name of a group is invalid or used twice".into());
        }
        self.groups.push(name);
        Ok(Group::Capture)
    }

    /// Parses `i-s)` or `i-s:`, and returns whether a group follows.
    fn change_flags(&mut self) -> Parsed<bool> {
        self.is_unsupported = self.rest.starts_with("R)");
        if self.take("^") {
            "imnsx".chars().try_for_each(|letter| self.flags.set(letter, false))?;
        }
        let mut is_on = true;
        loop {
            match self.character().ok_or("missing closing parenthesis")? {
                end @ (')' | ':') => return Ok(end == ':'),
                '-' if is_on => is_on = false,
                'R' | '&' | 'P' | '+' | '0'..='9' => {
                    return Err("recursion and subroutine calls are not supported".into());
                }
                'x' if self.rest.starts_with('x') => return Err("the flag xx is not supported".into()),
                letter => self.flags.set(letter, is_on)?,
            }
        }
    }
}

impl Tree {
    /// The text with which every matching string begins.
    pub fn prefix(&self) -> String {
        let [sequence] = &self.branches[..] else { return String::new() };
        let [Node::Anchor(Anchor::Start), rest @ ..] = &sequence[..] else { return String::new() };
        let literal = |node: &Node| if let Node::Set(set) = node { classes::only_character(set) } else { None };
        rest.iter().map_while(literal).take_while(|c| !unicode::is_control(*c)).collect()
    }

    pub fn number_of(&self, group: &Reference) -> Parsed<usize> {
        let number = match group {
            Reference::Number(number) => Some(*number).filter(|number| (1..=self.groups.len()).contains(number)),
            Reference::Name(name) => self.groups.iter().position(|known| known.as_ref() == Some(name)).map(|n| n + 1),
        };
        number.ok_or_else(|| "it refers to a group that does not exist".into())
    }
}
