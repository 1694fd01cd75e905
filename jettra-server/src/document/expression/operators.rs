//! The families of expression operators. A new row serves queries; `replicated` lists the operators of `apply`.

use super::arguments::Operator;
use super::{
    arithmetic, arrays, binary, calendar, conditions, date_text, dates, mathematics, objects, replicated, sets,
    strings, summaries, values,
};
use crate::document::parsing::semantics::Semantics;

/// Each table with its heading in the reference page.
static FAMILIES: &[(&str, &[Operator])] = &[
    ("Arithmetic", arithmetic::OPERATORS),
    ("Mathematical functions", mathematics::OPERATORS),
    ("Bits and bytes", binary::OPERATORS),
    ("Comparison and logic", conditions::OPERATORS),
    ("Strings", strings::OPERATORS),
    ("Arrays", arrays::OPERATORS),
    ("Summaries of values", summaries::OPERATORS),
    ("Sets", sets::OPERATORS),
    ("Objects and variables", objects::OPERATORS),
    ("Types and conversion", values::OPERATORS),
    ("Date parts", dates::OPERATORS),
    ("Date arithmetic", calendar::OPERATORS),
    ("Dates as text", date_text::OPERATORS),
];

pub(super) fn find(name: &str, semantics: Semantics) -> Option<&'static Operator> {
    all().find(|operator| operator.name == name && replicated::exists(name, semantics))
}

/// Whether an operator is known to take time in proportion to its arguments, and to yield no more than their size.
pub(super) fn is_linear(name: &str) -> bool {
    matches!(name, "$eq" | "$ne" | "$lt" | "$lte" | "$gt" | "$gte" | "$cmp" | "$in")
        || matches!(name, "$and" | "$or" | "$not" | "$cond" | "$switch" | "$ifNull")
        || matches!(name, "$add" | "$subtract" | "$multiply" | "$divide" | "$abs" | "$round" | "$floor" | "$ceil")
        || matches!(name, "$sum" | "$avg" | "$min" | "$max" | "$size" | "$first" | "$last" | "$arrayElemAt" | "$slice")
        || matches!(name, "$concat" | "$toLower" | "$toUpper" | "$toString" | "$type" | "$isArray" | "$getField")
        || matches!(name, "$year" | "$month" | "$dayOfMonth" | "$dayOfWeek" | "$hour" | "$dateToString" | "$dateTrunc")
}

pub(crate) fn names(semantics: Semantics) -> impl Iterator<Item = &'static str> {
    all().map(|operator| operator.name).filter(move |name| replicated::exists(name, semantics))
}

fn all() -> impl Iterator<Item = &'static Operator> {
    FAMILIES.iter().flat_map(|(_, operators)| *operators)
}

/// The tables of the reference page, each with its heading.
#[cfg(test)]
pub(crate) fn reference() -> Vec<(&'static str, Vec<[String; 3]>)> {
    let row =
        |operator: &Operator| [format!("`{}`", operator.name), usage(operator.takes), operator.summary.to_owned()];
    FAMILIES.iter().map(|(heading, operators)| (*heading, operators.iter().map(row).collect())).collect()
}

#[cfg(test)]
fn usage(takes: super::arguments::Takes) -> String {
    use super::arguments::{MANY, Takes};
    let members = |names: &[&str], required: usize| {
        let name = |(n, name): (usize, &&str)| format!("{name}{}", if n < required { "" } else { "?" });
        format!("`{{{}}}`", names.iter().enumerate().map(name).collect::<Vec<_>>().join(", "))
    };
    match takes {
        Takes::List(0, MANY) => "any number".to_owned(),
        Takes::List(least, MANY) => format!("{least} or more"),
        Takes::List(least, most) if least == most => least.to_string(),
        Takes::List(least, most) => format!("{least} to {most}"),
        Takes::Both(names, required) => format!("{required}, or {}", members(names, required)),
        Takes::Loop(names, required, [_]) => members(&[names, &["as"]].concat(), required),
        Takes::Members(names, required) | Takes::Loop(names, required, _) => members(names, required),
        Takes::Branches => members(&["branches: [{case, then}]", "default"], 1),
        Takes::Variables => members(&["vars", "in"], 2),
        Takes::Pattern => members(&["input", "regex", "options"], 2),
        Takes::Order => members(&["input", "sortBy"], 2),
    }
}
