//! Operands that are extreme for some library.

use serde_json::{Map, Value, json};

use super::Random;
use crate::testing::{embedded_json, named_groups};

/// The fields that generated documents have and generated definitions read.
pub const FIELDS: [&str; 3] = ["a", "b", "c"];

const TEXT_BYTES: usize = 100_000;
#[rustfmt::skip]
const REPEATED: [&str; 22] = [
    "a", "ab", "9", "0.", " ", "\n", "(", "[", "\\", "%41", "é", "ß", "ﬃ", "각", "\u{301}\u{323}", "\u{f71}\u{f72}", "\u{fdfa}",
    "ch", "running ", "xn--a.", "WzFd", "😀",
];
#[rustfmt::skip]
const WORDS: [&str; 20] = [
    "", "a", "$a", "a.0.b", "Europe/Berlin", "Pacific/Apia", "-23:59", "year", "week", "millisecond", "%Y-%j %V %z %L", "decimal",
    "date", "long", "9999-12-31T23:59:59.999-23:59", "0000-01-01T00:00:00Z", "1e-6176", "0x7fffffffffffffff", "ann@example.org", "[1]",
];
#[rustfmt::skip]
const PATTERN_PARTS: [&str; 24] = [
    "a", "^", "$", "|", ".*", "(a|aa)+", "(a*)*b", "[ab]*a[ab]{40}", r"\w", r"\b", r"\B", r"\p{L}{3}", r"\p{age=9.0}{0}", r"[\w\d]{0}",
    r"(?i:[\s\S]){0}", "(?i)", "(?m)", "[[a]{30}]", r"(a+)\1", "(?=.*b)", "(?<!a)", "(?>a+)", "(?:){99}", "é?",
];

impl Random {
    pub fn field(&mut self) -> &'static str {
        self.pick(&["a", "a", "b", "c"])
    }

    pub fn pattern(&mut self) -> String {
        let parts = 1 + self.below(3);
        let pattern: String = (0..parts).map(|_| self.pick(&PATTERN_PARTS)).collect();
        match self.below(12) {
            0 => pattern.repeat(self.size(6)),
            1 => {
                let depth = self.size(70);
                format!("{}{pattern}{}", "(".repeat(depth), ")?".repeat(depth))
            }
            _ => pattern,
        }
    }

    pub fn text(&mut self) -> String {
        match self.below(8) {
            0 => embedded_json(self.pick(&["0", "]"]), self.size(60)),
            1 => named_groups(self.size(TEXT_BYTES / 10)),
            2 => (0..self.size(TEXT_BYTES / 20)).map(|n| format!("w{n}ingly ")).collect(),
            3..=5 => {
                let unit = self.pick(&REPEATED);
                self.pick(&["", "a", "1", "\u{fb2}"]).to_owned() + &unit.repeat(self.size(TEXT_BYTES / unit.len()))
            }
            _ => self.pick(&WORDS).to_owned(),
        }
    }

    pub fn number(&mut self) -> Value {
        let decimals =
            ["NaN", "-Infinity", "1E+6144", "1E-6176", "9999999999999999999999999999999999", "0.1", "-0E+6111"];
        match self.below(5) {
            0 => self.pick(&[i64::MIN, i64::MAX, i32::MIN.into(), i32::MAX.into(), 253_402_300_800_000]).into(),
            1 => self.pick(&[f64::MAX, f64::MIN, 5e-324, -0.0, 0.1, 1e19, 180.0]).into(),
            2 => json!({ "$numberDecimal": self.pick(&decimals) }),
            3 => self.size(100_000).into(),
            _ => (self.below(5) as i64 - 1).into(),
        }
    }

    pub fn geometry(&mut self) -> Value {
        let corners = 2 + self.size(500);
        let radius = self.pick(&[1e-9, 1.0, 80.0]);
        let spike = self.pick(&[1.0, 0.01]);
        let ring = Vec::from_iter((0..=corners).map(|n| {
            let angle = std::f64::consts::TAU * (n % corners) as f64 / corners as f64;
            let distance = if (n % corners).is_multiple_of(2) { radius } else { radius * spike };
            json!([distance * angle.cos(), distance * angle.sin()])
        }));
        match self.below(5) {
            0 => json!([self.number(), self.pick(&[0, 90, -90])]),
            1 => json!({ "type": self.pick(&["LineString", "MultiPoint"]), "coordinates": ring }),
            2 => json!({ "type": "MultiPolygon", "coordinates": vec![[ring]; self.size(4)] }),
            _ => json!({ "type": "Polygon", "coordinates": [ring] }),
        }
    }

    /// A small value of any type.
    pub fn scalar(&mut self) -> Value {
        match self.below(8) {
            0 => self.pick(&[json!(null), json!(true), json!([]), json!({})]),
            1 => {
                json!({ "$date": { "$numberLong": self.pick(&[i64::MIN, i64::MAX, -1, 253_402_300_799_999]).to_string() } })
            }
            2 => self.pick(&[
                json!({ "$binary": { "base64": "AAAA", "subType": "09" } }),
                json!({ "$timestamp": { "t": u32::MAX, "i": u32::MAX } }),
                json!({ "$regularExpression": { "pattern": "(a*)*b", "options": "i" } }),
                json!({ "$numberDouble": "NaN" }),
                json!({ "$maxKey": 1 }),
            ]),
            3 | 4 => self.pick(&WORDS).into(),
            _ => self.number(),
        }
    }

    pub fn value(&mut self) -> Value {
        match self.below(12) {
            0..=3 => self.text().into(),
            4 => vec![self.scalar(); self.size(3_000)].into(),
            5 => (0..self.size(3_000)).map(|_| self.scalar()).collect(),
            6 => Map::from_iter((0..self.size(2_000)).map(|n| (format!("k{n}"), json!(n)))).into(),
            7 => {
                let kind = self.below(3);
                let core = self.text().into();
                let wrap = |inner: Value, n: usize| Value::from_iter([(FIELDS[n % 2], inner)]);
                let nest = |inner: Value, n: usize| {
                    if kind == 0 || n % 2 == kind { Value::Array(vec![inner]) } else { wrap(inner, n) }
                };
                (0..self.size(96)).fold(core, nest)
            }
            8 => self.geometry(),
            9 => json!({ self.text(): self.scalar() }),
            _ => self.scalar(),
        }
    }

    pub fn collation(&mut self) -> Value {
        json!({
            "locale": self.pick(&["en", "cs", "fr_CA", "ja", "ko", "th", "bo", "de@collation=phonebook"]),
            "strength": 1 + self.below(5), "numericOrdering": self.one_in(2), "caseLevel": self.one_in(4),
        })
    }
}
