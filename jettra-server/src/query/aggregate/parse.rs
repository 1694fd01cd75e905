//! From JSON to stages. Whatever is wrong is named with the place where it stands.

use std::hash::{BuildHasher, RandomState};

use jettra_client::nearest;

use super::facet::Facet;
use super::group::Group;
use super::lookup::Lookup;
use super::shape::Shape;
use super::unwind::Unwind;
use super::{Pipeline, Stage, Work, both};
use crate::document::expression::Expression;
use crate::document::filter::{Filter, Place, quoted};
use crate::document::json;
use crate::document::names::shown;
use crate::document::number::Number;
use crate::document::sort::Sort;
use crate::document::value::{self, Kind};
use crate::error::{Error, Result};

/// Bytes in the longest pipeline.
const LONGEST: usize = 256 << 10;
/// Pipelines inside each other; each of them works on the stack of the one around it.
const DEEPEST: usize = 5;
/// Stages of a pipeline.
const MOST: usize = 100;

const STAGES: [&str; 18] = [
    "$match",
    "$project",
    "$addFields",
    "$set",
    "$unset",
    "$group",
    "$sort",
    "$limit",
    "$skip",
    "$unwind",
    "$lookup",
    "$count",
    "$sortByCount",
    "$facet",
    "$sample",
    "$replaceRoot",
    "$replaceWith",
    "$bucket",
];

impl Pipeline {
    /// Parses a pipeline: an array of stages.
    ///
    /// # Errors
    /// `bad_request`, with the place as `at`, such as `2.$group.total`.
    pub fn parse(text: &[u8]) -> Result<Pipeline> {
        if text.len() > LONGEST {
            return Err(Error::bad_request(format!(
                "the pipeline has {} bytes and {LONGEST} are the most",
                text.len()
            )));
        }
        let json =
            json::compact(text).map_err(|error| Error::bad_request(format!("the pipeline is not JSON: {error}")))?;
        pipeline(&json, &Place { has_text_ids: true, ..Place::default() })
    }
}

/// Parses checked, compact JSON.
pub(super) fn pipeline(json: &[u8], at: &Place) -> Result<Pipeline> {
    if value::kind(json) != Kind::Array {
        return Err(
            at.error(format!("a pipeline is an array of stages such as [{{\"$match\":{{…}}}}], not {}", quoted(json)))
        );
    }
    // Each has a place, a stage and a name around it.
    if at.depth > 3 * DEEPEST {
        return Err(at.error(format!("pipelines stand inside each other, more than {DEEPEST} deep")));
    }
    let mut stages: Vec<Stage> = Vec::new();
    let mut has_text_ids = at.has_text_ids;
    for (n, json) in value::elements(json).enumerate() {
        if n == MOST {
            return Err(at.error(format!("the pipeline has more than {MOST} stages")));
        }
        let here = at.below(&n.to_string());
        let mut members = value::members(json);
        let (Some((name, operand)), None) = (members.next(), members.next()) else {
            return Err(here.error(format!(
                "a stage is an object with one name such as {{\"$match\":{{…}}}}, not {}",
                quoted(json)
            )));
        };
        let here = Place { has_text_ids, ..here.below(&name) };
        has_text_ids &= keeps_id(&name, operand);
        for work in works(&name, operand, &here)? {
            match (stages.last_mut(), work) {
                (Some(Stage { work: Work::Match(before), .. }), Work::Match(filter)) => {
                    *before = both(std::mem::replace(before, Filter::all()), filter);
                }
                (_, work) => stages.push(Stage { at: (&*here.text).into(), work }),
            }
        }
    }
    note_what_is_wanted(&mut stages);
    Ok(Pipeline { stages: stages.into() })
}

/// Whether a stage leaves `_id` as it is.
fn keeps_id(name: &str, operand: &[u8]) -> bool {
    let id = value::member(operand, "_id");
    match name {
        "$match" | "$sort" | "$limit" | "$skip" | "$sample" | "$unwind" | "$unset" => true,
        "$lookup" => value::member(operand, "as").is_none_or(|path| path != br#""_id""#),
        "$project" => id.is_none_or(|id| matches!(id, b"1" | b"true" | br#""$_id""#)),
        "$addFields" | "$set" => id.is_none(),
        "$group" => id.is_some_and(|id| id == br#""$_id""#),
        _ => false,
    }
}

/// A `$sort` needs to keep no more than the `$limit` after it lets through.
fn note_what_is_wanted(stages: &mut [Stage]) {
    for n in 0..stages.len() {
        let wanted = match stages.get(n + 1..) {
            Some([Stage { work: Work::Limit(limit), .. }, ..]) => Some(*limit),
            Some([Stage { work: Work::Skip(skip), .. }, Stage { work: Work::Limit(limit), .. }, ..]) => {
                Some(skip.saturating_add(*limit))
            }
            _ => None,
        };
        if let Some(Stage { work: Work::Sort { first, .. }, .. }) = stages.get_mut(n) {
            *first = wanted;
        }
    }
}

fn works(name: &str, operand: &[u8], at: &Place) -> Result<Vec<Work>> {
    let sort = |sort: Result<Sort>| {
        let sort = sort.map_err(|error| at.error(error.message()))?;
        if sort.0.is_empty() { Err(at.error("$sort needs a path")) } else { Ok(Work::Sort { sort, first: None }) }
    };
    Ok(vec![match name {
        "$match" => Work::Match(Filter::parse_beside(operand, at).map_err(|error| placed(&error, at))?),
        "$project" => Work::Shape(Shape::project(operand, at)?),
        "$addFields" | "$set" => Work::Shape(Shape::add_fields(operand, at)?),
        "$unset" => Work::Shape(Shape::unset(operand, at)?),
        "$group" => Work::Group(Group::parse(operand, at)?),
        "$bucket" => Work::Group(Group::bucket(operand, at)?),
        "$sortByCount" => return Ok(vec![Work::Group(Group::counted(operand, at)?), sort(Sort::parse("count:desc"))?]),
        "$sort" => sort(Sort::of_json(operand))?,
        "$limit" => Work::Limit(whole(name, operand, 1, at)?),
        "$skip" => Work::Skip(whole(name, operand, 0, at)?),
        "$sample" => sample(operand, at)?,
        "$unwind" => Work::Unwind(Unwind::parse(operand, at)?),
        "$lookup" => Work::Lookup(Box::new(Lookup::parse(operand, at)?)),
        "$facet" => Work::Facet(Facet::parse(operand, at)?),
        "$count" => {
            let name = value::text(operand);
            if name.is_empty() || name.starts_with('$') || name.contains('.') {
                return Err(at.error(format!(
                    "$count takes a name for the number, without dots and $, not {}",
                    quoted(operand)
                )));
            }
            Work::Count(name.into())
        }
        "$replaceWith" => Work::Replace(Expression::parse(operand, at)?),
        "$replaceRoot" => match value::member(operand, "newRoot") {
            Some(root) if value::members(operand).count() == 1 => {
                Work::Replace(Expression::parse(root, &at.below("newRoot"))?)
            }
            _ => return Err(at.error(format!("$replaceRoot takes {{\"newRoot\":…}}, not {}", quoted(operand)))),
        },
        _ => return Err(unknown(name, at)),
    }])
}

fn unknown(name: &str, at: &Place) -> Error {
    at.error(match (name, nearest(name, STAGES.into_iter())) {
        ("$out" | "$merge", _) => {
            format!("{name} is not served: a pipeline reads only; save what it answers with /api/import")
        }
        (_, Some(near)) => format!("there is no stage {}; did you mean {near}?", shown(name)),
        _ => format!("there is no stage {}; there are {}", shown(name), STAGES.join(" ")),
    })
}

/// A filter's error, with its place in the pipeline.
fn placed(error: &Error, at: &Place) -> Error {
    match error.detail("at").and_then(|inner| inner.as_str()).filter(|inner| !inner.is_empty()) {
        Some(inner) => at.below(inner).error(error.message()),
        None => at.error(error.message()),
    }
}

fn whole(name: &str, json: &[u8], least: usize, at: &Place) -> Result<usize> {
    let whole = (value::kind(json) == Kind::Number).then(|| Number::of(json).to_i64()).flatten();
    let whole = whole.and_then(|whole| usize::try_from(whole).ok()).filter(|whole| *whole >= least);
    whole.ok_or_else(|| at.error(format!("{name} takes a whole number from {least} on, not {}", quoted(json))))
}

/// Without a seed each pipeline has its own.
fn sample(json: &[u8], at: &Place) -> Result<Work> {
    let (mut size, mut seed) = (None, RandomState::new().hash_one(0));
    for (name, operand) in value::members(json) {
        let here = at.below(&name);
        match &*name {
            "size" => size = Some(whole("size", operand, 1, &here)?),
            "seed" => seed = whole("seed", operand, 0, &here)? as u64,
            _ => return Err(here.error(format!("$sample has no {}; it takes size and seed", shown(&name)))),
        }
    }
    let size =
        size.ok_or_else(|| at.error("$sample takes {\"size\":…}, and \"seed\" for the same documents each time"))?;
    Ok(Work::Sample { size, seed })
}
