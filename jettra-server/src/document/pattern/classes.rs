//! The character classes and character escapes of PCRE2.

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};

use super::parser::{Flags, Parsed, Parser};

pub(super) const VERTICAL_SPACE: &str = r"[\n-\r\x85\u2028\u2029]";
const HORIZONTAL_SPACE: &str = r"[\t\p{Zs}\u180e]";
pub(super) const UNICODE_WORD: &str = r"[\pL\pN\p{Mn}\p{Pc}]";

/// Each POSIX class with its meaning after `(*UCP)`.
const POSIX: [(&str, &str); 14] = [
    ("alnum", r"[\pL\pN]"),
    ("alpha", r"\pL"),
    ("ascii", "[[:ascii:]]"),
    ("blank", HORIZONTAL_SPACE),
    ("cntrl", r"\p{Cc}"),
    ("digit", r"\p{Nd}"),
    ("graph", r"[\pL\pM\pN\pP\pS\p{Cf}--\u061c\u180e\u2066-\u2069]"),
    ("lower", r"\p{Ll}"),
    ("print", r"[\pL\pM\pN\pP\pS\p{Cf}\p{Zs}--\u061c\u2066-\u2069]"),
    ("punct", r"[\pP[:punct:]]"),
    ("space", r"[\s\u180e]"),
    ("upper", r"\p{Lu}"),
    ("word", UNICODE_WORD),
    ("xdigit", r"\p{Hex_Digit}"),
];

pub(super) enum Escape {
    Character(char),
    Set(ClassUnicode),
}

/// The characters from `first` to `last`, with their other cases if the flags ignore case.
pub(super) fn range(first: char, last: char, flags: Flags) -> ClassUnicode {
    let mut set = ClassUnicode::new([ClassUnicodeRange::new(first, last)]);
    if flags.ignores_case {
        set.case_fold_simple();
    }
    set
}

pub(super) fn any(has_newline: bool) -> ClassUnicode {
    negated_if(true, ClassUnicode::new((!has_newline).then(|| ClassUnicodeRange::new('\n', '\n'))))
}

pub(super) fn only_character(set: &ClassUnicode) -> Option<char> {
    let [range] = set.ranges() else { return None };
    (range.start() == range.end()).then(|| range.start())
}

/// A class in the syntax of the `regex` crate, which has the Unicode tables.
pub(super) fn of_source(source: &str) -> Parsed<ClassUnicode> {
    match regex_syntax::parse(source).map(|hir| hir.into_kind()) {
        Ok(HirKind::Class(Class::Unicode(set))) => Ok(set),
        Ok(HirKind::Literal(bytes)) => {
            Ok(ClassUnicode::new(String::from_utf8_lossy(&bytes.0).chars().map(|c| ClassUnicodeRange::new(c, c))))
        }
        _ => Err("unknown Unicode property".into()),
    }
}

fn negated_if(is_negated: bool, mut set: ClassUnicode) -> ClassUnicode {
    if is_negated {
        set.negate();
    }
    set
}

fn posix(name: &str, flags: Flags) -> Parsed<ClassUnicode> {
    let name = if flags.ignores_case && matches!(name, "lower" | "upper") { "alpha" } else { name };
    let (_, unicode) = POSIX.iter().find(|(known, _)| *known == name).ok_or("unknown POSIX class")?;
    if flags.is_unicode { of_source(unicode) } else { of_source(&format!("[[:{name}:]]")) }
}

/// The name in `:name:]`.
fn posix_name(text: &str) -> Option<&str> {
    text.strip_prefix(':')?.split_once(']')?.0.strip_suffix(':').filter(|name| !name.contains("[:"))
}

fn code(digits: &str, radix: u32) -> Parsed<char> {
    u32::from_str_radix(digits, radix).ok().and_then(char::from_u32).ok_or_else(|| "invalid character code".into())
}

impl Parser<'_> {
    /// Parses the text after an opening bracket.
    pub fn class(&mut self) -> Parsed<ClassUnicode> {
        if posix_name(self.rest).is_some() {
            return Err("a POSIX class must be inside a class, as in [[:alpha:]]".into());
        }
        self.skip_quote_marks();
        let (is_negated, mut set) = (!self.is_quoting && self.take("^"), ClassUnicode::empty());
        // The first member may be a closing bracket.
        loop {
            let first = self.class_member()?;
            let is_range = !self.is_quoting && !self.rest.starts_with("-]") && self.take("-");
            set.union(&match (first, is_range.then(|| self.class_member()).transpose()?) {
                (Escape::Set(set), None) => set,
                (Escape::Character(only), None) => range(only, only, self.flags),
                (Escape::Character(first), Some(Escape::Character(last))) if first <= last => {
                    range(first, last, self.flags)
                }
                _ => return Err("invalid range in a character class".into()),
            });
            if !self.is_quoting && self.take("]") {
                return Ok(negated_if(is_negated, set));
            }
        }
    }

    fn class_member(&mut self) -> Parsed<Escape> {
        self.skip_quote_marks();
        let member = match self.character().ok_or("missing closing ]")? {
            quoted if self.is_quoting => Escape::Character(quoted),
            '\\' => self.escape()?,
            '[' if let Some(name) = posix_name(self.rest) => {
                self.until(']')?;
                self.is_unsupported = matches!(name, "<" | ">");
                let positive = name.strip_prefix('^');
                Escape::Set(negated_if(positive.is_some(), posix(positive.unwrap_or(name), self.flags)?))
            }
            literal => Escape::Character(literal),
        };
        self.skip_quote_marks();
        Ok(member)
    }

    /// Parses the text after a backslash, with the meaning that it has inside a class.
    pub fn escape(&mut self) -> Parsed<Escape> {
        let octal = self.take_while(3, |digit| matches!(digit, b'0'..=b'7'));
        if !octal.is_empty() {
            return code(octal, 8).map(Escape::Character);
        }
        let letter = self.character().ok_or("it ends with a backslash")?;
        let set = match letter.to_ascii_lowercase() {
            'd' => posix("digit", self.flags),
            's' => posix("space", self.flags),
            'w' => posix("word", self.flags),
            'h' => of_source(HORIZONTAL_SPACE),
            'v' => of_source(VERTICAL_SPACE),
            'p' => self.property(),
            _ => return self.escaped_character(letter).map(Escape::Character),
        };
        Ok(Escape::Set(negated_if(letter.is_ascii_uppercase(), set?)))
    }

    fn escaped_character(&mut self, letter: char) -> Parsed<char> {
        Ok(match letter {
            'a' => '\x07',
            'b' => '\x08',
            'e' => '\x1b',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'o' if self.take("{") => code(self.until('}')?, 8)?,
            'N' if self.take("{U+") => code(self.until('}')?, 16)?,
            'x' if self.take("{") => code(self.until('}')?, 16)?,
            'x' => code(self.take_while(2, u8::is_ascii_hexdigit), 16)?,
            'c' => match self.character() {
                Some(key @ ' '..='~') => char::from(key.to_ascii_uppercase() as u8 ^ 0x40),
                _ => return Err(r"\c requires a printable ASCII character".into()),
            },
            'u' | 'U' if self.has_extensions => self.code_point(letter)?,
            'u' => return Err(r"\u is not supported: write \x{…}".into()),
            _ if letter.is_ascii_alphabetic() => return Err(format!(r"\{letter} is not supported")),
            _ => letter,
        })
    }

    /// Parses the digits of `\uXXXX`, `\UXXXXXXXX` or `\u{…}`, none of which PCRE has.
    fn code_point(&mut self, letter: char) -> Parsed<char> {
        if self.take("{") {
            return code(self.until('}')?, 16);
        }

        let count = if letter == 'u' { 4 } else { 8 };
        let digits = self.take_while(count, u8::is_ascii_hexdigit);
        if digits.len() < count {
            return Err(format!(r"\{letter} requires {count} hexadecimal digits"));
        }
        code(digits, 16)
    }

    fn property(&mut self) -> Parsed<ClassUnicode> {
        let name = if self.take("{") { self.until('}')? } else { self.take_while(1, u8::is_ascii_alphabetic) };
        let (positive, mut unicode) = (name.strip_prefix('^'), self.flags);
        unicode.is_unicode = true;
        let set = match &*positive.unwrap_or(name).to_ascii_lowercase() {
            "lu" | "ll" | "lt" if self.flags.ignores_case => of_source(r"\p{LC}"),
            "l&" => of_source(r"\p{LC}"),
            "xan" => posix("alnum", unicode),
            "xsp" | "xps" => posix("space", unicode),
            "xwd" => posix("word", unicode),
            // The name of a script includes the characters that it shares with other scripts.
            name => of_source(&format!(r"[\p{{sc={name}}}\p{{scx={name}}}]"))
                .or_else(|_| of_source(&format!(r"\p{{{name}}}"))),
        };
        Ok(negated_if(positive.is_some(), set?))
    }
}
