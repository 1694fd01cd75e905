//! The size and the cost of the regular expressions in a schema.

use serde_json::Value;

use super::inside;
use super::metered::Prices;
use crate::document::budget::regex_cost::RegexCost;
use crate::document::filter::{ParseContext, regex};
use crate::error::Result;

/// The regular expressions of a schema.
#[derive(Default)]
pub(super) struct Patterns {
    /// The compiled size of the largest one and of all, in bytes.
    pub largest: u64,
    pub total: u64,
    pub memory_bytes: u64,
    /// The prices of the expressions as the `regex` crate reads them.
    pub prices: Prices,
    /// As in ECMAScript, the library reads `[` inside a class as a character, and `[]` and `[^]` as whole classes. The figures
    /// above then describe another expression. This is the number of such expressions, and the prices below include them.
    pub reread: u64,
    pub reread_prices: Prices,
}

impl Patterns {
    /// Adds every expression in `schema`. Each is compiled here too, which enforces the limits on its size.
    pub fn add(&mut self, schema: &Value, place: &ParseContext) -> Result<()> {
        let Value::Object(members) = schema else { return inside(schema).try_for_each(|part| self.add(part, place)) };
        for (name, value) in members {
            match (name.as_str(), value) {
                ("pattern", Value::String(pattern)) => {
                    let (cost, reread_cost) = self.compile(pattern, place)?;
                    self.prices.string = self.prices.string.or(cost);
                    self.reread_prices.string = self.reread_prices.string.or(reread_cost);
                }
                ("patternProperties", Value::Object(patterns)) => {
                    let mut all = RegexCost::default();
                    let mut all_reread = RegexCost::default();
                    for pattern in patterns.keys() {
                        let (cost, reread_cost) = self.compile(pattern, place)?;
                        all = all.and(cost);
                        all_reread = all_reread.and(reread_cost);
                    }
                    self.prices.name = self.prices.name.or(all);
                    self.reread_prices.name = self.reread_prices.name.or(all_reread);
                }
                _ => {}
            }
            self.add(value, place)?;
        }
        Ok(())
    }

    /// Returns the cost of a match in both readings.
    fn compile(&mut self, pattern: &str, place: &ParseContext) -> Result<(RegexCost, RegexCost)> {
        let compiled = regex(pattern, "", place)?;
        let bytes = compiled.bytes as u64;
        self.memory_bytes += compiled.memory_bytes();
        self.largest = self.largest.max(bytes);
        self.total += bytes;

        let cost = RegexCost::of(pattern, "");
        let rewrites = |pattern: &str| pattern.matches(r"\[").count() + pattern.matches(r"\u{0}-\u{10FFFF}]").count();
        match jsonschema_regex::to_standard_regex(pattern) {
            Ok(translated) if rewrites(&translated) > rewrites(pattern) => {
                self.reread += 1;
                Ok((cost, RegexCost::of(&translated, "")))
            }
            _ => Ok((cost, cost)),
        }
    }
}
