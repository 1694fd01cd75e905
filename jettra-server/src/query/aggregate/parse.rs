//! From JSON to stages. Whatever is wrong is named with the place where it stands.

use std::hash::{BuildHasher, RandomState};

use jettra_client::nearest;

use super::facet::Facet;
use super::group::Group;
use super::lookup::Lookup;
use super::shape::Shape;
use super::union::Union;
use super::unwind::Unwind;
use super::{Pipeline, Stage, Work, both};
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::document::filter::{Filter, Place, quoted};
use crate::document::json;
use crate::document::names::shown;
use crate::document::sort::Sort;
use crate::document::table::{self, Entry, entry};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// Bytes in the longest pipeline.
const LONGEST: usize = 256 << 10;
/// Pipelines inside each other; each of them works on the stack of the one around it.
const DEEPEST: usize = 5;
/// Stages of a pipeline.
const MOST: usize = 100;

/// How a stage is parsed, and whether an operand leaves `_id` as it is stored.
type Definition = (fn(Value<'_>, &Place) -> Result<Vec<Work>>, fn(Value<'_>) -> bool);

static STAGES: &[Entry<Definition>] = &[
    entry("$match", "A [filter](#filters). At the start of a pipeline it uses indexes", (filter, always)),
    entry("$project", "Includes (`1`), excludes (`0`) or computes fields", (project, projects_id)),
    entry("$addFields", "Adds or replaces fields", (add_fields, omits_id)),
    entry("$set", "The same as `$addFields`", (add_fields, omits_id)),
    entry("$unset", "Removes a path or a list of paths", (unset, always)),
    entry("$group", "`{_id, field: accumulator, …}`: one document for each value of `_id`", (group, groups_by_id)),
    entry("$sort", "`{path: 1 or -1, …}`. Ties are ordered by `_id`", (sort, always)),
    entry("$limit", "Passes the first `n` documents", (limit, always)),
    entry("$skip", "Drops the first `n` documents", (skip, always)),
    entry(
        "$unwind",
        "A path, or `{path, includeArrayIndex?, preserveNullAndEmptyArrays?}`: one document for each element",
        (unwind, always),
    ),
    entry(
        "$lookup",
        "`{from, as, localField?, foreignField?, let?, pipeline?}`: joins another collection",
        (lookup, joins_beside_id),
    ),
    entry("$unionWith", "A collection, or `{coll, pipeline?}`: appends its documents", (union, appends_stored)),
    entry("$count", "One document with the number of documents in the named field", (count, never)),
    entry("$sortByCount", "Groups by an expression and sorts by descending `count`", (sort_by_count, never)),
    entry("$facet", "`{name: pipeline, …}`: runs several pipelines on the same input", (facet, never)),
    entry("$sample", "`{size, seed?}`: random documents", (sample, always)),
    entry("$replaceRoot", "`{newRoot}`: replaces each document by an object", (replace_root, never)),
    entry("$replaceWith", "The same, with the expression as the operand", (replace_with, never)),
    entry("$bucket", "`{groupBy, boundaries, default?, output?}`: groups by ranges", (bucket, never)),
];

/// The rows of the reference page.
#[cfg(test)]
pub(crate) fn reference() -> Vec<[String; 2]> {
    STAGES.iter().map(Entry::row).collect()
}

impl Pipeline {
    /// Parses a pipeline: an array of stages.
    ///
    /// # Errors
    /// `bad_request`, with the place as `at`, such as `2.$group.total`.
    pub fn parse(text: &[u8], model: ValueModel) -> Result<Pipeline> {
        if text.len() > LONGEST {
            return Err(Error::bad_request(format!("the pipeline has {} bytes; the limit is {LONGEST}", text.len())));
        }
        let json = json::compact(text, model)
            .map_err(|error| Error::bad_request(format!("the pipeline is not JSON: {error}")))?;
        Pipeline::parse_at(model.value(&json), &Place { has_text_ids: model.is_json(), ..Place::root(model) })
    }

    /// Parses the pipeline of an update, whose stages turn one document into another.
    ///
    /// # Errors
    /// As [`Pipeline::parse`].
    pub fn parse_update(text: &[u8], model: ValueModel) -> Result<Pipeline> {
        let pipeline = Pipeline::parse(text, model)?;
        match pipeline.stages.iter().find(|stage| !matches!(stage.work, Work::Shape(_) | Work::Replace(_))) {
            Some(stage) => Err(Place::of(&stage.at, model).error(
                "an update pipeline supports only $set, $addFields, $unset, $project, $replaceWith and $replaceRoot",
            )),
            None => Ok(pipeline),
        }
    }

    /// Parses checked, compact JSON, which may be inside a stage of another pipeline.
    pub(super) fn parse_at(json: Value<'_>, at: &Place) -> Result<Pipeline> {
        pipeline(json, at)
    }
}

fn pipeline(json: Value<'_>, at: &Place) -> Result<Pipeline> {
    if json.kind() != Kind::Array {
        return Err(
            at.error(format!("a pipeline is an array of stages such as [{{\"$match\":{{…}}}}], not {}", quoted(json)))
        );
    }
    // Each has a place, a stage and a name around it.
    if at.depth > 3 * DEEPEST {
        return Err(at.error(format!("pipelines are nested more than {DEEPEST} deep")));
    }
    let mut stages: Vec<Stage> = Vec::new();
    let mut has_text_ids = at.has_text_ids;
    for (n, json) in json.elements().enumerate() {
        if n == MOST {
            return Err(at.error(format!("the pipeline has more than {MOST} stages")));
        }
        let here = at.below(&n.to_string());
        let mut members = json.members();
        let (Some((name, operand)), None) = (members.next(), members.next()) else {
            return Err(here.error(format!(
                "a stage is an object with one name such as {{\"$match\":{{…}}}}, not {}",
                quoted(json)
            )));
        };
        let here = Place { has_text_ids, ..here.below(&name) };
        let (parse, keeps_id) = table::find(STAGES, &name).ok_or_else(|| unknown(&name, &here))?.value;
        has_text_ids &= keeps_id(operand);
        for work in parse(operand, &here)? {
            match (stages.last_mut(), work) {
                (Some(Stage { work: Work::Match(before), .. }), Work::Match(filter)) => {
                    *before = both(std::mem::replace(before, Filter::all(at.model)), filter);
                }
                (_, work) => stages.push(Stage { at: (&*here.text).into(), work }),
            }
        }
    }
    note_what_is_wanted(&mut stages);
    Ok(Pipeline { stages: stages.into(), model: at.model })
}

fn always(_: Value<'_>) -> bool {
    true
}

fn never(_: Value<'_>) -> bool {
    false
}

fn omits_id(operand: Value<'_>) -> bool {
    operand.member("_id").is_none()
}

fn projects_id(operand: Value<'_>) -> bool {
    operand.member("_id").is_none_or(|id| matches!(id.bytes(), b"1" | b"true" | br#""$_id""#))
}

fn groups_by_id(operand: Value<'_>) -> bool {
    operand.member("_id").is_some_and(|id| id == br#""$_id""#)
}

fn joins_beside_id(operand: Value<'_>) -> bool {
    operand.member("as").is_none_or(|path| path != br#""_id""#)
}

fn appends_stored(operand: Value<'_>) -> bool {
    let mut stages = operand.member("pipeline").into_iter().flat_map(Value::elements).flat_map(Value::members);
    stages.all(|(name, operand)| table::find(STAGES, &name).is_some_and(|stage| (stage.value.1)(operand)))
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

fn filter(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Match(Filter::parse_beside(&json, at).map_err(|error| placed(&error, at))?)])
}

fn project(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Shape(Shape::project(json, at)?)])
}

fn add_fields(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Shape(Shape::add_fields(json, at)?)])
}

fn unset(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Shape(Shape::unset(json, at)?)])
}

fn group(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Group(Group::parse(json, at)?)])
}

fn bucket(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Group(Group::bucket(json, at)?)])
}

fn sort_by_count(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![
        Work::Group(Group::counted(json, at)?),
        Work::Sort { sort: Sort::parse("count:desc", at.model)?, first: None },
    ])
}

fn limit(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Limit(whole("$limit", json, 1, at)?)])
}

fn skip(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Skip(whole("$skip", json, 0, at)?)])
}

fn unwind(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Unwind(Unwind::parse(json, at)?)])
}

fn lookup(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Lookup(Box::new(Lookup::parse(json, at)?))])
}

fn union(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Union(Union::parse(json, at)?)])
}

fn facet(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Facet(Facet::parse(json, at)?)])
}

fn replace_with(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    Ok(vec![Work::Replace(Expression::parse(json, at)?)])
}

fn replace_root(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    match json.member("newRoot") {
        Some(root) if json.members().count() == 1 => replace_with(root, &at.below("newRoot")),
        _ => Err(at.error(format!("$replaceRoot takes {{\"newRoot\":…}}, not {}", quoted(json)))),
    }
}

fn sort(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    let sort = Sort::of_json(json).map_err(|error| at.error(error.message()))?;
    if sort.parts.is_empty() { Err(at.error("$sort needs a path")) } else { Ok(vec![Work::Sort { sort, first: None }]) }
}

fn count(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    let name = json.text();
    if name.is_empty() || name.starts_with('$') || name.contains('.') {
        return Err(at.error(format!("$count takes a field name without dots or $, not {}", quoted(json))));
    }
    Ok(vec![Work::Count(name.into())])
}

fn unknown(name: &str, at: &Place) -> Error {
    at.error(match (name, nearest(name, table::names(STAGES).into_iter())) {
        ("$out" | "$merge", _) => {
            format!("{name} is not supported: pipelines are read-only; to store the result, send it to /api/import")
        }
        (_, Some(near)) => format!("unknown stage {}; did you mean {near}?", shown(name)),
        _ => format!("unknown stage {}; expected one of {}", shown(name), table::names(STAGES).join(" ")),
    })
}

/// A filter's error, with its place in the pipeline.
fn placed(error: &Error, at: &Place) -> Error {
    match error.detail("at").and_then(|inner| inner.as_str()).filter(|inner| !inner.is_empty()) {
        Some(inner) => at.below(inner).error(error.message()),
        None => at.error(error.message()),
    }
}

fn whole(name: &str, json: Value<'_>, least: usize, at: &Place) -> Result<usize> {
    let whole = json.integer();
    let whole = whole.and_then(|whole| usize::try_from(whole).ok()).filter(|whole| *whole >= least);
    whole.ok_or_else(|| at.error(format!("{name} takes an integer of at least {least}, not {}", quoted(json))))
}

/// Without a seed each pipeline has its own.
fn sample(json: Value<'_>, at: &Place) -> Result<Vec<Work>> {
    let (mut size, mut seed) = (None, RandomState::new().hash_one(0));
    for (name, operand) in json.members() {
        let here = at.below(&name);
        match &*name {
            "size" => size = Some(whole("size", operand, 1, &here)?),
            "seed" => seed = whole("seed", operand, 0, &here)? as u64,
            _ => return Err(here.error(format!("$sample has no argument {}; it takes size and seed", shown(&name)))),
        }
    }
    let size =
        size.ok_or_else(|| at.error("$sample takes {\"size\":…}, and \"seed\" for the same documents each time"))?;
    Ok(vec![Work::Sample { size, seed }])
}
