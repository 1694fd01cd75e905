//! Parses aggregation pipelines. Every error has the position of the offending part.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use jettra_client::nearest;

use super::bind::{self, Variable};
use super::densify::Densify;
use super::fill;
use super::geo_near;
use super::granularity::{Division, Granularity};
use super::graph::GraphLookup;
use super::group::Group;
use super::lookup::{LookupOperands, Template};
use super::order::SortKey;
use super::plan::{Input, Lookup, Operator, Pipeline, Plan, Stage};
use super::positions;
use super::report::{Report, ReportKind};
use super::target::Target;
use super::unwind::Unwind;
use super::vector_search;
use super::window::Window;
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::document::filter::{Filter, ParseContext, quoted};
use crate::document::index::fault::IndexFault;
use crate::document::json;
use crate::document::names::quote_truncated;
use crate::document::parsing::limits::OPERATOR_PARTS;
use crate::document::parsing::semantics::Semantics;
use crate::document::parsing::table::{self, Entry, entry};
use crate::document::projection::metadata::Meta;
use crate::document::projection::reshape::{Shape, omits_id, parse_new_root, projects_id};
use crate::document::sort::Sort;
use crate::document::update::UpdatePipeline;
use crate::document::value::private_keys;
use crate::document::value::{Kind, Value};
use crate::error::{CollectionFault, Error, Result};
use crate::limits::PARSED_BYTES_PER_BYTE;
use crate::query::memory::Consumer;

/// Bytes in the longest pipeline, which has room for a value of the largest size.
const MAX_BYTES: usize = 17 << 20;
/// The maximum nesting depth of pipelines. An inner pipeline runs on the stack of the enclosing one.
const MAX_DEPTH: usize = 20;
/// The maximum number of stages in a pipeline.
const MAX_STAGES: usize = 1_000;

/// How a stage is parsed, and whether an operand leaves `_id` as it is stored.
type Definition = (fn(Value<'_>, &ParseContext) -> Result<Vec<Operator>>, fn(Value<'_>) -> bool);

static STAGES: &[Entry<Definition>] = &[
    entry(
        "$match",
        "A [filter](#filters). It uses indexes if the earlier stages do not affect its fields",
        (filter, always),
    ),
    entry(
        "$geoNear",
        "`{near, distanceField?, …}`: the [nearest points](../guide/search.md#nearest-points) first. Only as the first stage",
        (geo_near::parse, always),
    ),
    entry(
        "$vectorSearch",
        "`{index, path, queryVector, limit, filter?}`: the [nearest vectors](../guide/vector-search.md) first. Only as \
         the first stage",
        (vector_search::parse, always),
    ),
    entry("$project", "Includes (`1`), excludes (`0`) or computes fields", (project, projects_id)),
    entry("$addFields", "Adds or replaces fields", (add_fields, omits_id)),
    entry("$set", "The same as `$addFields`", (add_fields, omits_id)),
    entry("$unset", "Removes a path or a list of paths", (unset, always)),
    entry("$group", "`{_id, field: accumulator, …}`: one document for each value of `_id`", (group, groups_by_id)),
    entry(
        "$setWindowFields",
        "`{partitionBy?, sortBy?, output}`: adds the results of [window functions](#window-functions)",
        (window, outputs_beside_id),
    ),
    entry(
        "$sort",
        "`{path: 1 or -1, …}`. Ties are ordered by `_id`; with insertion order, the sort is stable",
        (sort, always),
    ),
    entry("$limit", "Passes the first `n` documents", (limit, always)),
    entry("$skip", "Drops the first `n` documents", (skip, always)),
    entry(
        "$unwind",
        "A path, or `{path, includeArrayIndex?, preserveNullAndEmptyArrays?}`: one document for each element",
        (unwind, always),
    ),
    entry(
        "$lookup",
        "`{from, as, localField?, foreignField?, let?, pipeline?}`: joins another collection, or without `from` a pipeline that begins with `$documents`",
        (lookup, joins_beside_id),
    ),
    entry(
        "$graphLookup",
        "`{from, startWith, connectFromField, connectToField, as, maxDepth?, depthField?, restrictSearchWithMatch?}`: the documents that a recursive search reaches, by depth and `_id`",
        (graph_lookup, joins_beside_id),
    ),
    entry(
        "$redact",
        "An expression that yields `$$KEEP`, `$$PRUNE` or `$$DESCEND` for each nested object",
        (redact, always),
    ),
    entry("$unionWith", "A collection, or `{coll, pipeline?}`: appends its documents", (union, appends_stored)),
    entry("$count", "One document with the number of documents in the named field", (count, never)),
    entry("$sortByCount", "Groups by an expression and sorts by descending `count`", (sort_by_count, never)),
    entry("$facet", "`{name: pipeline, …}`: runs several pipelines on the same input", (facet, never)),
    entry("$sample", "`{size, seed?}`: random documents", (sample, always)),
    entry("$replaceRoot", "`{newRoot}`: replaces each document by an object", (replace_root, never)),
    entry("$replaceWith", "The same, with the expression as the operand", (replace_with, never)),
    entry(
        "$documents",
        "An array of objects, read in place of the collection. It must be the first stage",
        (documents, never),
    ),
    entry(
        "$collStats",
        "`{latencyStats?, storageStats?, count?, queryExecStats?}`: statistics on the collection. Only as the first stage",
        (|json, at| report(ReportKind::Collection, json, at), never),
    ),
    entry(
        "$indexStats",
        "`{}`: the usage of each index. Only as the first stage",
        (|json, at| report(ReportKind::Indexes, json, at), never),
    ),
    entry(
        "$bucketAuto",
        "`{groupBy, buckets, output?, granularity?}`: groups by ranges with about equally many documents. `granularity` rounds the bounds to `R5` to `R80`, `E6` to `E192`, `1-2-5` or `POWERSOF2`",
        (auto_buckets, never),
    ),
    entry("$bucket", "`{groupBy, boundaries, default?, output?}`: groups by ranges", (bucket, never)),
    entry(
        "$densify",
        "`{field, partitionByFields?, range: {step, unit?, bounds}}`: [adds missing documents](../guide/windows.md#filling-gaps) to a series",
        (densify, |operand| operand.member("field").is_none_or(|path| path != br#""_id""#)),
    ),
    entry(
        "$fill",
        "`{output, sortBy?, partitionBy?, partitionByFields?}`: [replaces null and missing values](../guide/windows.md#filling-gaps)",
        (fill::parse, |operand| operand.member("output").is_none_or(omits_id)),
    ),
];

type ParseTarget = fn(Value<'_>, &ParseContext) -> Result<Target>;

/// The stages that end a pipeline by writing its result.
static TARGETS: &[Entry<ParseTarget>] = &[
    entry(
        "$out",
        "A collection, or `{db, coll}`: [replaces it](../guide/collections.md#storing-results) with the result",
        Target::parse_out,
    ),
    entry(
        "$merge",
        "A collection, or `{into, on?, whenMatched?, whenNotMatched?, let?}`: writes each result to it",
        Target::parse_merge,
    ),
];

/// Gives the results of a view in a `json` database the ids that they would be stored under, which filters assume.
const TEXT_IDS: &[u8] = br#"[{"$set":{"_id":{"$cond":[{"$isNumber":"$_id"},{"$toString":"$_id"},"$_id"]}}}]"#;

/// The rows of the reference page.
#[cfg(test)]
pub(crate) fn reference() -> Vec<[String; 2]> {
    STAGES.iter().map(Entry::row).chain(TARGETS.iter().map(Entry::row)).collect()
}

impl Pipeline {
    /// Parses a JSON array of stages.
    ///
    /// # Errors
    /// `bad_request` with the position in the detail `at`, such as `2.$group.total`.
    pub fn parse(text: &[u8], model: ValueModel) -> Result<Pipeline> {
        Pipeline::parse_from(text, 0, model)
    }

    /// Parses the stages from position `first` on, for a caller that handles the earlier ones itself.
    ///
    /// # Errors
    /// As [`Pipeline::parse`]. Places count from `first`.
    pub fn parse_from(text: &[u8], first: usize, model: ValueModel) -> Result<Pipeline> {
        private_keys::check(text)?;
        Pipeline::parse_stored(text, first, model, Semantics::Latest)
    }

    /// Like [`Pipeline::parse_from`], but accepts private keys.
    fn parse_stored(text: &[u8], first: usize, model: ValueModel, semantics: Semantics) -> Result<Pipeline> {
        if text.len() > MAX_BYTES {
            return Err(Error::bad_request(format!("the pipeline has {} bytes; the limit is {MAX_BYTES}", text.len())));
        }
        let json = json::compact_data(text, model, Semantics::Latest)
            .map_err(|error| Error::bad_request(format!("the pipeline is not JSON: {error}")))?;
        stages_from(model.value(&json), first, &ParseContext { semantics, ..ParseContext::query(model) })
    }

    /// Parses the checked, compact stages of a view.
    pub(crate) fn parse_view(json: &[u8], model: ValueModel, semantics: Semantics) -> Result<Pipeline> {
        let mut pipeline = Pipeline::parse_stored(json, 0, model, semantics)?;
        if pipeline.target.is_some() {
            return Err(CollectionFault::ViewStage.error("a view cannot contain $out or $merge"));
        }
        if model.is_json() && !keeps_ids(model.value(json)) {
            pipeline.stages.extend(Pipeline::parse(TEXT_IDS, model)?.stages);
        }
        Ok(pipeline)
    }

    /// Parses the pipeline of an update, whose stages turn one document into another.
    pub fn parse_update(text: &[u8], model: ValueModel) -> Result<UpdatePipeline> {
        let parsed = UpdatePipeline::parse(text, &ParseContext::query(model));
        if parsed.is_ok() {
            return parsed;
        }

        // Only the parser of all stages can tell an unknown stage from an unsupported one.
        let pipeline = Pipeline::parse(text, model)?;
        match pipeline.stages.iter().find(|stage| !matches!(stage.operator, Operator::Shape(_) | Operator::Replace(_)))
        {
            Some(stage) => {
                let supported = "$set, $addFields, $unset, $project, $replaceWith and $replaceRoot";
                let error =
                    CollectionFault::InvalidOptions.error(format!("an update pipeline supports only {supported}"));
                Err(error.with_location(stage.label.name()))
            }
            None if pipeline.target.is_some() => {
                Err(CollectionFault::InvalidOptions.error("an update pipeline cannot contain $out or $merge"))
            }
            None => parsed,
        }
    }
}

fn pipeline(json: Value<'_>, at: &ParseContext) -> Result<Pipeline> {
    stages_from(json, 0, at)
}

fn stages_from(json: Value<'_>, first: usize, at: &ParseContext) -> Result<Pipeline> {
    if json.kind() != Kind::Array {
        return Err(
            at.error(format!("a pipeline is an array of stages such as [{{\"$match\":{{…}}}}], not {}", quoted(json)))
        );
    }
    // Each nested pipeline adds three levels to the position: the stage's index, its name, and the field with the pipeline.
    if at.depth > 3 * MAX_DEPTH {
        return Err(at.error(format!("pipelines are nested more than {MAX_DEPTH} deep")));
    }
    let mut stages: Vec<Stage> = Vec::new();
    let mut has_text_ids = at.has_text_ids;
    let (mut target, all) = (None, json);
    for (n, json) in json.elements().skip(first).enumerate() {
        if n == MAX_STAGES {
            return Err(at.error(format!("the pipeline has more than {MAX_STAGES} stages")));
        }
        at.count_parts(OPERATOR_PARTS)?;
        let here = at.below(&n.to_string());
        let mut members = json.members();
        let (Some((name, operand)), None) = (members.next(), members.next()) else {
            return Err(here.error(format!(
                "a stage is an object with one name such as {{\"$match\":{{…}}}}, not {}",
                quoted(json)
            )));
        };
        let here = ParseContext { has_text_ids, ..here.below(&name) };
        if let Some(parse) = table::find(TARGETS, &name) {
            if at.depth > 0 || first > 0 || n + 1 < all.elements().count() {
                let message = format!("{name} must be the last stage of the outermost pipeline on a collection");
                return Err(CollectionFault::OutputNotLast.error(message).with_location(here.text));
            }
            target = Some(Arc::new((parse.value)(operand, &here)?));
            break;
        }
        let (parse, keeps_id) = table::find(STAGES, &name).ok_or_else(|| unknown(&name, &here))?.value;
        if matches!(&*name, "$documents" | "$collStats" | "$indexStats") && first + n > 0 {
            return Err(here.error(format!("{name} must be the first stage")));
        }
        has_text_ids &= keeps_id(operand);
        let label = Consumer::Stage(here.text.as_str().into());
        let operators = parse(operand, &here)?;
        let is_noop = |stage: &Stage| matches!(&stage.operator, Operator::Match(filter) if filter.is_all());
        let is_first = first == 0 && (n == 0 || (name == "$geoNear" && stages.iter().all(is_noop)));
        if is_first {
            stages.clear();
        }
        check_search(&name, &operators, is_first).map_err(|error| error.with_location(&*here.text))?;
        stages.extend(operators.into_iter().map(|operator| Stage { label: label.clone(), operator }));
    }
    if at.model.is_bson() {
        positions::keep(&mut stages);
    }
    let memory = PARSED_BYTES_PER_BYTE * json.len() + at.together.compiled_bytes();
    let has_slow_operator = at.together.has_slow_operator.load(Ordering::Relaxed);
    Ok(Pipeline { stages, target, model: at.model, memory, has_slow_operator, metadata: *at.together.metadata.lock() })
}

/// A search needs an index, so it must be the first stage.
fn check_search(stage: &str, operators: &[Operator], is_first: bool) -> Result<()> {
    let Some(Operator::Match(filter)) = operators.first() else { return Ok(()) };
    match filter.test.search() {
        _ if stage == "$geoNear" && !is_first => {
            Err(IndexFault::GeoNearNotFirst.error("$geoNear must be the first stage"))
        }
        Some(search) if stage == "$vectorSearch" && !is_first => Err(search.misplaced()),
        Some(search) if stage == "$match" && (search.is_near() || !is_first) => Err(search.misplaced()),
        _ => Ok(()),
    }
}

/// Parses the pipeline of a `$lookup` with the values of its variables.
pub fn bound_pipeline(template: &Template, variables: &[Variable<'_>], at: &ParseContext) -> Result<Pipeline> {
    pipeline(at.model.value(&bind::pipeline(at.model.value(&template.json), variables, at.semantics)?), at)
}

fn always(_: Value<'_>) -> bool {
    true
}

fn never(_: Value<'_>) -> bool {
    false
}

fn groups_by_id(operand: Value<'_>) -> bool {
    operand.member("_id").is_some_and(|id| id == br#""$_id""#)
}

fn joins_beside_id(operand: Value<'_>) -> bool {
    operand.member("as").is_none_or(|path| path != br#""_id""#)
}

fn outputs_beside_id(operand: Value<'_>) -> bool {
    operand.member("output").is_none_or(omits_id)
}

fn appends_stored(operand: Value<'_>) -> bool {
    operand.member("pipeline").is_none_or(keeps_ids)
}

fn keeps_ids(pipeline: Value<'_>) -> bool {
    let mut stages = pipeline.elements().flat_map(Value::members);
    stages.all(|(name, operand)| table::find(STAGES, &name).is_some_and(|stage| (stage.value.1)(operand)))
}

fn filter(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Match(Arc::new(Filter::parse_in_context(&json, at).map_err(|error| placed(&error, at))?))])
}

fn project(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Shape(Arc::new(Shape::project(json, at)?))])
}

fn add_fields(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Shape(Arc::new(Shape::add_fields(json, at)?))])
}

fn unset(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Shape(Arc::new(Shape::unset(json, at)?))])
}

fn group(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Group(Arc::new(Group::parse(json, at)?))])
}

fn window(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Window(Arc::new(Window::parse(json, at)?))])
}

fn bucket(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Group(Arc::new(Group::bucket(json, at)?)), sort_by(Sort::parse("_id", at.model)?)])
}

fn auto_buckets(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    let group = Group::auto_buckets(json, at)?;
    let buckets = json.member("buckets").ok_or_else(|| at.error("$bucketAuto needs the number of buckets"))?;
    let count = whole("buckets", buckets, 1, &at.below("buckets"))?;
    let granularity = json.member("granularity").map(|name| Granularity::parse(name, &at.below("granularity")));
    Ok(vec![Operator::AutoBuckets(Arc::new(group), Division { count, granularity: granularity.transpose()? })])
}

fn densify(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    let densify = Densify::parse(json, at)?;
    let sort = (!densify.has_text_dates()).then(|| sort_by(densify.sort()));
    Ok(sort.into_iter().chain([Operator::Densify(Arc::new(densify))]).collect())
}

fn documents(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Documents(Arc::new(Expression::parse(json, at)?))])
}

fn sort_by(sort: Sort) -> Operator {
    Operator::Sort { key: SortKey::Paths(sort), limit: None }
}

fn sort_by_count(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Group(Arc::new(Group::counted(json, at)?)), sort_by(Sort::parse("count:desc", at.model)?)])
}

fn limit(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Limit(whole("$limit", json, 1, at)?)])
}

fn skip(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Skip(whole("$skip", json, 0, at)?)])
}

fn unwind(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Unwind(Arc::new(Unwind::parse(json, at)?))])
}

fn lookup(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    // The stage keeps a copy of its text.
    at.count_parts(json.len() / 32)?;
    let operands = LookupOperands::parse(json, at)?;
    let nulls: Vec<_> = operands.variables.iter().map(|(name, _)| (&**name, Some(b"null".as_slice()))).collect();
    let pipeline = match &operands.template {
        Some(template) => {
            let has_placeholders = at.has_placeholders || !nulls.is_empty();
            bound_pipeline(template, &nulls, &ParseContext { has_placeholders, ..template.at.clone() })?
        }
        None => Pipeline::empty(at.model),
    };
    if pipeline.has_own_documents() == operands.from.is_some() {
        return Err(at.error("$lookup needs either from (a collection) or a pipeline that begins with $documents"));
    }
    Ok(vec![Operator::Lookup(Arc::new(Lookup { operands, pipeline }))])
}

fn graph_lookup(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::GraphLookup(Arc::new(GraphLookup::parse(json, at)?))])
}

fn redact(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Redact(Arc::new(Expression::parse_nested(json, at)?))])
}

fn union(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    if let Some(stages) = json.member("pipeline").filter(|_| json.members().count() == 1) {
        let pipeline = pipeline(stages, &at.below("pipeline"))?;
        if pipeline.has_own_documents() {
            return Ok(vec![Operator::Union(Arc::new(Plan { input: Input::Documents([].into()), pipeline }))]);
        }
    }
    let name = json.member("coll").unwrap_or(json);
    if name.kind() != Kind::String || json.members().any(|(name, _)| name != "coll" && name != "pipeline") {
        let forms = "a collection name or {\"coll\":…,\"pipeline\":[…]}";
        return Err(at.error(format!("$unionWith takes {forms}, not {}", quoted(json))));
    }
    let stages = json.member("pipeline").unwrap_or(at.model.value(b"[]"));
    let stages = pipeline(stages, &ParseContext { has_text_ids: at.model.is_json(), ..at.below("pipeline") })?;
    Ok(vec![Operator::Union(Arc::new(Plan::aggregate(&name.text(), stages)))])
}

fn facet(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    if json.kind() != Kind::Object || json == b"{}" {
        return Err(
            at.error(format!("$facet takes an object of pipelines such as {{\"count\":[…]}}, not {}", quoted(json)))
        );
    }
    let facets = json.members().map(|(name, stages)| {
        let facet = pipeline(stages, &at.below(&name))?;
        match facet.stages.iter().find(|stage| matches!(stage.operator, Operator::Facet(_))) {
            Some(inner) => {
                Err(ParseContext::of(inner.label.name(), at.model).error("$facet cannot be nested in $facet"))
            }
            None if facet.is_report() => Err(at.below(&name).error("statistics cannot be read in $facet")),
            None if facet.has_own_documents() => Err(at.below(&name).error("$documents cannot be used in $facet")),
            None if stages.elements().any(|stage| stage.member("$vectorSearch").is_some()) => {
                Err(at.below(&name).error("$vectorSearch cannot be used in $facet: use $unionWith"))
            }
            None => Ok((name.into(), facet)),
        }
    });
    Ok(vec![Operator::Facet(facets.collect::<Result<_>>()?)])
}

fn replace_with(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Replace(Arc::new(Expression::parse(json, at)?))])
}

fn replace_root(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    Ok(vec![Operator::Replace(Arc::new(parse_new_root(json, at)?))])
}

fn sort(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    let sort = Sort::of_json(json).map_err(|error| at.error(error.message()))?;
    sort.parts.iter().filter_map(Meta::of_sort).for_each(|meta| at.require(meta));
    if sort.parts.is_empty() { Err(at.error("$sort needs a path")) } else { Ok(vec![sort_by(sort)]) }
}

fn count(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    let name = json.text();
    if name.is_empty() || name.starts_with('$') || name.contains('.') {
        return Err(at.error(format!("$count takes a field name without dots or $, not {}", quoted(json))));
    }
    Ok(vec![Operator::Count(name.into())])
}

fn unknown(name: &str, at: &ParseContext) -> Error {
    at.error(match nearest(name, table::names(STAGES).into_iter().chain(table::names(TARGETS))) {
        _ if let Some(advice) = vector_search::alternative(name) => format!("{name} is not supported: {advice}"),
        _ if name == "$listSearchIndexes" => format!("{name} must be the first stage of db.<collection>.aggregate()"),
        Some(near) => format!("unknown stage {}; did you mean {near}?", quote_truncated(name)),
        _ => format!("unknown stage {}; expected one of {}", quote_truncated(name), table::names(STAGES).join(" ")),
    })
    .with_fault_id(crate::error::ValueFault::UnknownStage.id())
}

/// Prefixes the position of a filter's error with the position of the filter in the pipeline.
fn placed(error: &Error, at: &ParseContext) -> Error {
    let placed = match error.location().filter(|inner| !inner.is_empty()) {
        Some(inner) => at.below(inner).error(error.message()),
        None => at.error(error.message()),
    };
    error.fault_id().into_iter().fold(placed, |placed, fault| placed.with_fault_id(fault))
}

fn whole(name: &str, json: Value<'_>, least: usize, at: &ParseContext) -> Result<usize> {
    let whole = json.integer();
    let whole = whole.and_then(|whole| usize::try_from(whole).ok()).filter(|whole| *whole >= least);
    whole.ok_or_else(|| at.error(format!("{name} takes an integer of at least {least}, not {}", quoted(json))))
}

fn sample(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    let mut size = None;
    let mut seed = None;
    for (name, operand) in json.members() {
        let here = at.below(&name);
        match &*name {
            "size" if let Some(count @ 1..) = operand.coerced_integer() => size = usize::try_from(count).ok(),
            "size" => size = Some(whole("size", operand, 1, &here)?),
            "seed" => seed = Some(whole("seed", operand, 0, &here)? as u64),
            _ => {
                return Err(
                    here.error(format!("$sample has no argument {}; it takes size and seed", quote_truncated(&name)))
                );
            }
        }
    }
    let size =
        size.ok_or_else(|| at.error("$sample takes {\"size\":…}, and \"seed\" for the same documents each time"))?;
    Ok(vec![Operator::Sort { key: SortKey::Random { seed }, limit: Some(size) }])
}

fn report(kind: ReportKind, json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    if !json.is_object() {
        return Err(at.error(format!("the stage takes an object of options, not {}", quoted(json))));
    }
    Ok(vec![Operator::Report(Arc::new(Report { kind, options: json.into() }))])
}
