//! `$project`, `$addFields`, `$unset` and `$replaceRoot`: the fields of a document that are kept, removed or set.
//!
//! An existing field keeps its position when it is set. New fields come last, in the order of the stage. A path through
//! an array applies to each element, except in [`Shape::putting`].
//!
//! `apply` runs these stages for update pipelines, so their results and costs are replicated logic.

use std::collections::HashMap;

use bytes::Bytes;

use crate::document::ValueModel;
use crate::document::budget::steps::StepBudget;
use crate::document::expression::{Evaluated, Expression};
use crate::document::filter::{ParseContext, quoted};
use crate::document::json::Fields;
use crate::document::model::caused_by;
use crate::document::number::Number;
use crate::document::parsing::limits::OPERATOR_PARTS;
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::projection::metadata;
use crate::document::value::compose::{self, ArrayWriter, ObjectWriter, PLACEHOLDER};
use crate::document::value::{Kind, Value};
use crate::document::{Collate, Collation};
use crate::error::{Error, Result, ValueFault};
use crate::limits;

/// This many parts are searched faster than hashed.
const SEARCHED_PARTS: usize = 16;
/// Steps to read, copy and check one byte of a document.
const BYTE_STEPS: u64 = 8;

/// A transformation of an object that keeps, removes or computes its members, as `$project` and `$addFields` do.
#[derive(Debug, Clone)]
pub struct Shape {
    /// Whether the members that `parts` does not name are kept.
    others_stay: bool,
    /// Whether any member is assigned a value, at any depth.
    sets: bool,
    /// Whether an array in place of the object is replaced, like a scalar, instead of being shaped element by element.
    replaces_arrays: bool,
    parts: Vec<(Box<str>, Part)>,
    /// The positions of the parts after the first [`SEARCHED_PARTS`], by name.
    positions: HashMap<Box<str>, usize>,
    /// For each part, whether a missing value leaves a placeholder. Empty until [`Shape::reserve_positions`].
    reserved: Box<[bool]>,
    model: ValueModel,
}

#[derive(Debug, Clone)]
enum Part {
    Stays,
    Goes,
    /// The field is removed, and a placeholder keeps its position for a later stage that sets it.
    LeavesPlaceholder,
    Gets(Expression),
    /// It gets the value at this position among those that the caller gives.
    GetsGiven(usize),
    Inside(Shape),
}

/// The inputs from which new values are computed.
#[derive(Clone, Copy)]
struct Source<'a> {
    document: &'a [u8],
    given: &'a [&'a [u8]],
    at: &'a str,
    /// `None` outside `apply`.
    budget: Option<&'a StepBudget>,
}

impl Source<'_> {
    fn charge(self, bytes: impl FnOnce() -> usize) -> Result<()> {
        self.budget.map_or(Ok(()), |budget| budget.charge(BYTE_STEPS * bytes() as u64))
    }

    /// Appends a computed value. Many fields, or one field in many array elements, must not outgrow the limit unchecked.
    fn append(self, out: &mut Vec<u8>, value: &[u8]) -> Result<()> {
        out.extend_from_slice(value);
        compose::check_object_length(out.len()).map_err(|error| placed(error, self.at))
    }
}

impl Collate for Shape {
    fn collate(&mut self, collation: &Collation) {
        for (_, part) in &mut self.parts {
            match part {
                Part::Gets(value) => value.collate(collation),
                Part::Inside(shape) => shape.collate(collation),
                Part::Stays | Part::Goes | Part::LeavesPlaceholder | Part::GetsGiven(_) => {}
            }
        }
    }
}

impl Shape {
    fn new(others_stay: bool, model: ValueModel) -> Shape {
        Shape {
            others_stay,
            sets: false,
            replaces_arrays: false,
            parts: Vec::new(),
            positions: HashMap::new(),
            reserved: Box::default(),
            model,
        }
    }

    /// That of `$project`.
    pub fn project(json: Value<'_>, at: &ParseContext) -> Result<Shape> {
        let mut parts = Vec::new();
        collect(json, "", at, true, &mut parts)?;
        let about_id = parts.iter().find(|(path, ..)| path.is_id()).map(|(_, part, _)| matches!(part, Part::Goes));
        let goes = |(path, part, _): &&(Path, Part, ParseContext)| !path.is_id() && matches!(part, Part::Goes);
        let is_listed = |(path, part, _): &&(Path, Part, ParseContext)| !path.is_id() && !matches!(part, Part::Goes);
        // `$meta` may also accompany an exclusion.
        let is_meta = |part: &Part| matches!(part, Part::Gets(value) if value.is_metadata());
        let excluded = parts.iter().find(goes);
        let included = parts.iter().filter(is_listed).find(|(_, part, _)| excluded.is_none() || !is_meta(part));
        let others_stay = match (excluded, included) {
            (Some((path, _, at)), Some(_)) => {
                let message = format!("cannot exclude {path} while other fields are included; only _id may differ");
                let fault = match parts.iter().find(|(path, ..)| !path.is_id()) {
                    Some((_, Part::Goes, _)) => ValueFault::InclusionInExclusion,
                    _ => ValueFault::ExclusionInInclusion,
                };
                return Err(caused_by(at.error(message), fault, at.model));
            }
            (Some(_), None) => true,
            (None, Some(_)) => false,
            (None, None) => about_id.unwrap_or(true),
        };
        let mut shape = Shape::new(others_stay, at.model);
        if !others_stay && !parts.iter().any(|(path, ..)| path.names().next() == Some("_id")) {
            shape.push("_id", Part::Stays);
        }
        shape.with(parts)
    }

    /// That of `$addFields`.
    pub fn add_fields(json: Value<'_>, at: &ParseContext) -> Result<Shape> {
        let mut parts = Vec::new();
        // Programs that build the stage from a list of fields send it empty too.
        if at.model.is_json() || json != b"{}" {
            collect(json, "", at, false, &mut parts)?;
        }
        Shape::new(true, at.model).with(parts)
    }

    /// Parses the operand of `$unset`, which is a path or a list of paths.
    pub fn unset(json: Value<'_>, at: &ParseContext) -> Result<Shape> {
        let paths = if json.kind() == Kind::Array { json.elements().collect() } else { vec![json] };
        let parts = paths.into_iter().take(limits::FIELDS + 1).map(|path| match path.kind() {
            Kind::String => Ok((parse_path(&path.text(), at)?, Part::Goes, at.clone())),
            _ => Err(at.error(format!("$unset takes a path or a list of them, not {}", quoted(path)))),
        });
        Shape::new(true, at.model).with(parts.collect::<Result<_>>()?)
    }

    /// Stores the result of a stage, such as the matches of `$lookup`, at exactly one position. As in MongoDB, an object
    /// replaces every other value along the path.
    pub fn putting(path: Path, model: ValueModel) -> Shape {
        let mut shape = Shape { replaces_arrays: true, ..Shape::new(true, model) };
        // The shape is empty, so the path cannot conflict with another.
        let _is_first = shape.insert(&path, Part::GetsGiven(0));
        shape
    }

    /// Like [`Shape::add_fields`], but each value is stored as by [`Shape::putting`].
    pub fn putting_fields(json: Value<'_>, at: &ParseContext) -> Result<Shape> {
        let mut parts = Vec::new();
        collect(json, "", at, false, &mut parts)?;
        Shape { replaces_arrays: true, ..Shape::new(true, at.model) }.with(parts)
    }

    /// Stores one given value for each member of `json`, at the path in its name, as `$addFields` would.
    pub fn setting(json: Value<'_>, at: &ParseContext) -> Result<Shape> {
        let parts = json.members().take(limits::FIELDS + 1).enumerate().map(|(n, (name, _))| {
            let here = at.below(&name);
            if name.split('.').any(|part| part.starts_with('$')) {
                return Err(here.error("the name of an output field cannot start with $"));
            }
            Ok((parse_path(&name, &here)?, Part::GetsGiven(n), here))
        });
        Shape::new(true, at.model).with(parts.collect::<Result<_>>()?)
    }

    /// Takes a member away.
    pub fn without(path: Path, model: ValueModel) -> Shape {
        let mut shape = Shape::new(true, model);
        let _is_first = shape.insert(&path, Part::Goes);
        shape
    }

    fn with(mut self, parts: Vec<(Path, Part, ParseContext)>) -> Result<Shape> {
        if parts.len() > limits::FIELDS {
            let message = format!("the stage has too many fields; the limit is {}", limits::FIELDS);
            return Err(Error::bad_request(message));
        }
        for (path, part, at) in parts {
            if !self.insert(&path, part) {
                return Err(at.error(format!("{path} is named twice, or overlaps another path")));
            }
        }
        Ok(self)
    }

    fn push(&mut self, name: &str, part: Part) {
        if self.parts.len() >= SEARCHED_PARTS {
            self.positions.insert(name.into(), self.parts.len());
        }
        self.parts.push((name.into(), part));
    }

    fn position(&self, name: &str) -> Option<usize> {
        let searched = self.parts.iter().take(SEARCHED_PARTS).position(|(known, _)| **known == *name);
        searched.or_else(|| self.positions.get(name).copied())
    }

    /// Adds a part at `path`. Returns false if the path overlaps an earlier one.
    fn insert(&mut self, path: &Path, part: Part) -> bool {
        let sets = part.sets();
        let (mut shape, mut names) = (self, path.names().peekable());
        while let Some(name) = names.next() {
            shape.sets |= sets;
            let known = shape.position(name);
            if names.peek().is_none() {
                shape.push(name, part);
                return known.is_none();
            }
            let others_stay = shape.others_stay;
            let place = known.unwrap_or_else(|| {
                let inside = Shape { replaces_arrays: shape.replaces_arrays, ..Shape::new(others_stay, shape.model) };
                shape.push(name, Part::Inside(inside));
                shape.parts.len() - 1
            });
            shape = match shape.parts.get_mut(place) {
                Some((_, Part::Inside(inside))) => inside,
                _ => return false,
            };
        }
        false
    }

    /// Whether a top-level field stays as it is.
    pub fn preserves(&self, name: &str) -> bool {
        self.position(name)
            .map_or(self.others_stay || name == metadata::FIELD, |n| matches!(self.parts[n].1, Part::Stays))
    }

    /// The path whose value a top-level field gets.
    pub fn copied_from(&self, name: &str) -> Option<Path> {
        if let Part::Gets(value) = &self.parts[self.position(name)?].1 { value.as_path() } else { None }
    }

    /// Whether any field gets a new value.
    pub fn computes(&self) -> bool {
        self.sets
    }

    /// See [`Expression::can_expand`].
    pub fn can_expand(&self) -> bool {
        self.parts.iter().any(|(_, part)| match part {
            Part::Gets(value) => value.can_expand(),
            Part::Inside(shape) => shape.can_expand(),
            _ => false,
        })
    }

    /// Transforms a document. `at` is the position of the stage, for errors.
    pub fn apply(&self, document: &[u8], given: Option<&[u8]>, at: &str) -> Result<Bytes> {
        self.apply_all(document, given.as_slice(), at)
    }

    /// Like [`Shape::apply`] for a shape from [`Shape::setting`]. An empty value is missing.
    pub fn apply_all(&self, document: &[u8], given: &[&[u8]], at: &str) -> Result<Bytes> {
        self.write_document(document, Source { document, given, at, budget: None })
    }

    /// Like [`Shape::apply`] for a stage of an update inside `apply`. Its expressions read `operands` instead of
    /// `document`; see [`Shape::expression_inputs`].
    pub(in crate::document) fn apply_within(
        &self,
        document: &[u8],
        operands: &[u8],
        at: &str,
        budget: &StepBudget,
    ) -> Result<Bytes> {
        self.write_document(document, Source { document: operands, given: &[], at, budget: Some(budget) })
    }

    fn write_document(&self, document: &[u8], source: Source<'_>) -> Result<Bytes> {
        let Source { given, at, .. } = source;
        let mut out = Vec::with_capacity(document.len() + given.iter().map(|value| value.len()).sum::<usize>() + 64);
        self.write_object(document, source, &mut out)?;
        if self.sets {
            compose::check(&out).map_err(|error| placed(error, at))?;
        }
        // Memory accounting uses the length of a document, so release excess capacity.
        if out.capacity() > 2 * out.len() {
            out.shrink_to_fit();
        }
        Ok(out.into())
    }

    fn write_object(&self, object: &[u8], source: Source<'_>, out: &mut Vec<u8>) -> Result<()> {
        source.charge(|| object.len() + self.parts.iter().map(|(name, _)| name.len() + 4).sum::<usize>())?;

        let mut writer = ObjectWriter::new(out);
        let mut is_present = vec![false; if self.sets { self.parts.len() } else { 0 }];
        let (mut fields, mut found) = (Fields::of_object(object).into_iter().flatten(), 0);
        while (self.others_stay || found < self.parts.len())
            && let Some(Ok(field)) = fields.next()
        {
            let Some(n) = self.position(&field.key()) else {
                let awaited = field.raw_key().starts_with(PLACEHOLDER).then(|| self.position(&field.key()[1..]));
                if let Some(n) = awaited.flatten().filter(|n| self.parts[*n].1.sets()) {
                    is_present[n] = true;
                    self.write_new(n, source, &mut writer)?;
                } else if self.others_stay {
                    writer.raw_key(field.raw_key()).extend_from_slice(field.value);
                }
                continue;
            };
            found += 1;
            if self.sets {
                is_present[n] = true;
            }
            let (_, part) = &self.parts[n];
            match part {
                Part::Stays => writer.raw_key(field.raw_key()).extend_from_slice(field.value),
                Part::Goes => {}
                Part::LeavesPlaceholder => writer.raw_key(&format!("{PLACEHOLDER}{}", field.raw_key())).push(b'0'),
                Part::Gets(_) | Part::GetsGiven(_) => {
                    if let Some(value) = part.value(source)? {
                        source.append(writer.raw_key(field.raw_key()), &value)?;
                    } else {
                        self.write_missing(n, &mut writer);
                    }
                }
                Part::Inside(shape) => {
                    if shape.shows(field.value) {
                        shape.write(field.value, source, writer.raw_key(field.raw_key()))?;
                    }
                }
            }
        }
        for n in (0..is_present.len()).filter(|n| !is_present[*n]) {
            self.write_new(n, source, &mut writer)?;
        }
        writer.end();
        Ok(())
    }

    /// Writes the field of part `n` into an object that lacks it.
    fn write_new(&self, n: usize, source: Source<'_>, writer: &mut ObjectWriter<'_>) -> Result<()> {
        match &self.parts[n] {
            (name, Part::Inside(shape)) if shape.sets => shape.write_object(b"{}", source, writer.key(name)),
            (name, part) => match part.value(source)? {
                Some(value) => source.append(writer.key(name), &value),
                None => {
                    self.write_missing(n, writer);
                    Ok(())
                }
            },
        }
    }

    fn write_missing(&self, n: usize, writer: &mut ObjectWriter<'_>) {
        if self.reserved.get(n) == Some(&true) {
            writer.placeholder(&self.parts[n].0);
        }
    }

    /// Makes each computed top-level field that `is_set_later` accepts leave a placeholder if its value is missing.
    ///
    /// Nested fields leave none: their order decides whether an object equals one that an earlier release has stored.
    pub fn reserve_positions(&mut self, is_set_later: &mut dyn FnMut(&str) -> bool) {
        self.reserved =
            self.parts.iter().map(|(name, part)| matches!(part, Part::Gets(_)) && is_set_later(name)).collect();
    }

    /// Makes the removal of each path that `is_set_later` accepts leave a placeholder.
    pub fn keep_positions(&mut self, above: &[&str], is_set_later: &mut dyn FnMut(&[&str]) -> bool) {
        for (name, part) in self.parts.iter_mut().filter(|_| self.others_stay) {
            let path = [above, &[name]].concat();
            match part {
                Part::Goes if is_set_later(&path) => *part = Part::LeavesPlaceholder,
                Part::Inside(shape) => shape.keep_positions(&path, is_set_later),
                _ => {}
            }
        }
    }

    /// Whether it fills a placeholder at this path; `None` if the placeholder passes unchanged.
    pub fn fills(&self, path: &[&str]) -> Option<bool> {
        let Some((name, below)) = path.split_first().filter(|_| self.others_stay) else { return Some(false) };
        match &self.parts[self.position(name)?].1 {
            part if below.is_empty() => part.sets().then_some(true),
            Part::Inside(shape) => shape.fills(below),
            _ => Some(false),
        }
    }

    /// Like [`Shape::fills`], but false if one of its expressions could see the placeholder.
    pub fn fills_unseen(&self, path: &[&str]) -> Option<bool> {
        let mut read = FieldSet::EMPTY;
        self.add_expression_inputs(&mut read);
        if sees_placeholder(&read, path) { Some(false) } else { self.fills(path) }
    }

    /// The top-level fields that it needs in its input, given those that are needed in its output.
    pub fn inputs(&self, outputs: FieldSet) -> FieldSet {
        let mut fields = if self.others_stay { outputs } else { FieldSet::EMPTY };
        // Even a field that is replaced determines the position of its new value.
        self.parts.iter().filter(|(_, part)| !matches!(part, Part::Goes)).for_each(|(name, _)| fields.add(name));
        self.add_expression_inputs(&mut fields);
        fields
    }

    /// The top-level fields that each of its expressions reads.
    pub(in crate::document) fn expression_inputs(&self) -> Vec<FieldSet> {
        let inputs = self.parts.iter().flat_map(|(_, part)| match part {
            Part::Gets(expression) => vec![expression.inputs()],
            Part::Inside(shape) => shape.expression_inputs(),
            Part::Stays | Part::Goes | Part::LeavesPlaceholder | Part::GetsGiven(_) => Vec::new(),
        });
        inputs.collect()
    }

    /// Adds the top-level fields that its expressions read.
    fn add_expression_inputs(&self, fields: &mut FieldSet) {
        for (_, part) in &self.parts {
            match part {
                Part::Gets(expression) => expression.add_inputs(fields),
                Part::Inside(shape) => shape.add_expression_inputs(fields),
                Part::Stays | Part::Goes | Part::LeavesPlaceholder | Part::GetsGiven(_) => {}
            }
        }
    }

    /// Whether a value appears in the output. A projection that only includes nested fields drops a scalar.
    fn shows(&self, value: &[u8]) -> bool {
        self.others_stay || self.sets || matches!(self.model.value(value).kind(), Kind::Object | Kind::Array)
    }

    /// Writes a transformed value. If the shape assigns members, a scalar is replaced by an object.
    fn write(&self, value: &[u8], source: Source<'_>, out: &mut Vec<u8>) -> Result<()> {
        match self.model.value(value).kind() {
            Kind::Object => self.write_object(value, source, out)?,
            Kind::Array if !self.replaces_arrays => {
                source.charge(|| value.len())?;
                let mut array = ArrayWriter::new(out);
                for element in self.model.value(value).elements().filter(|element| self.shows(element)) {
                    self.write(&element, source, array.element())?;
                }
                array.end();
            }
            _ if self.sets => self.write_object(b"{}", source, out)?,
            _ => out.extend_from_slice(value),
        }
        Ok(())
    }
}

impl Part {
    fn sets(&self) -> bool {
        matches!(self, Part::Gets(_) | Part::GetsGiven(_)) || matches!(self, Part::Inside(shape) if shape.sets)
    }

    fn value<'a>(&'a self, source: Source<'a>) -> Result<Evaluated<'a>> {
        match self {
            Part::Gets(expression) => evaluate(expression, source.document, source.budget),
            Part::GetsGiven(n) => Ok(source.given.get(*n).copied().filter(|value| !value.is_empty()).map(Into::into)),
            Part::Stays | Part::Goes | Part::LeavesPlaceholder | Part::Inside(_) => Ok(None),
        }
    }
}

fn evaluate<'a>(expression: &'a Expression, document: &'a [u8], budget: Option<&StepBudget>) -> Result<Evaluated<'a>> {
    match budget {
        Some(budget) => expression.evaluate_within(document, budget),
        None => expression.evaluate(document),
    }
}

/// Parses the operand of `$replaceRoot`.
pub fn parse_new_root(json: Value<'_>, at: &ParseContext) -> Result<Expression> {
    match json.member("newRoot") {
        Some(root) if json.members().count() == 1 => Expression::parse(root, &at.below("newRoot")),
        _ => Err(at.error(format!("$replaceRoot takes {{\"newRoot\":…}}, not {}", quoted(json)))),
    }
}

/// The document that `$replaceRoot` or `$replaceWith` computes.
pub fn replace_root(root: &Expression, document: &[u8], at: &str, budget: Option<&StepBudget>) -> Result<Bytes> {
    match evaluate(root, document, budget)? {
        Some(new) if root.model().value(&new).is_object() => Ok(new.into_owned().into()),
        other => {
            let found = other.map_or_else(|| "missing".to_owned(), quoted);
            Err(Error::bad_request(format!("the new document would be {found}, which is not an object"))
                .with_location(at))
        }
    }
}

/// Whether a stage that reads these fields could see a placeholder at `path`.
pub fn sees_placeholder(read: &FieldSet, path: &[&str]) -> bool {
    read.names().is_none_or(|names| path.len() > 1 && names.iter().any(|name| **name == *path[0]))
}

/// Whether `$addFields` with this operand leaves `_id` as it is.
pub fn omits_id(operand: Value<'_>) -> bool {
    operand.member("_id").is_none()
}

/// Whether `$project` with this operand leaves `_id` as it is.
pub fn projects_id(operand: Value<'_>) -> bool {
    operand.member("_id").is_none_or(|id| matches!(id.bytes(), b"1" | b"true" | br#""$_id""#))
}

/// Collects the action for each path. An object without operators describes nested fields. With `choices`, numbers and
/// booleans include or exclude a field instead of being its new value.
fn collect(
    json: Value<'_>,
    above: &str,
    at: &ParseContext,
    choices: bool,
    parts: &mut Vec<(Path, Part, ParseContext)>,
) -> Result<()> {
    if json.kind() != Kind::Object || json == b"{}" {
        return Err(at.error(format!("expected an object with at least one field, not {}", quoted(json))));
    }
    for (name, value) in json.members() {
        at.count_parts(OPERATOR_PARTS + above.len() / 8)?;
        let here = at.below(&name);
        let path = format!("{above}{name}");
        let is_nested = value.members().next().is_some_and(|(name, _)| !name.starts_with('$'));
        if is_nested {
            collect(value, &format!("{path}."), &here, choices, parts)?;
            continue;
        }
        let path = parse_path(&path, &here)?;
        let shown = |is_shown| if is_shown { Part::Stays } else { Part::Goes };
        let part = match value.kind() {
            Kind::Number if choices => shown(!Number::of(&value).is_zero()),
            Kind::True | Kind::False if choices => shown(value == b"true"),
            _ if choices => Part::Gets(Expression::parse(value, &here).map_err(|error| in_projection(error, &here))?),
            _ => Part::Gets(Expression::parse(value, &here)?),
        };
        parts.push((path, part, here));
    }
    Ok(())
}

/// MongoDB has a separate code for an unknown operator directly at a projected field.
fn in_projection(error: Error, field: &ParseContext) -> Error {
    let is_direct = error.location().and_then(|at| at.rsplit_once('.')).is_some_and(|(above, _)| above == field.text);
    match is_direct && error.fault_id() == Some(ValueFault::UnknownExpression.id()) {
        true => error.with_fault_id(ValueFault::UnknownProjection.id()),
        false => error,
    }
}

fn parse_path(text: &str, at: &ParseContext) -> Result<Path> {
    Path::parse(text, at.model).map_err(|error| at.error(error.message()))
}

/// Adds the position in the pipeline to an error that names none.
pub fn placed(error: Error, at: &str) -> Error {
    if at.is_empty() || error.location().is_some() {
        return error;
    }
    Error::new(error.code(), format!("{at}: {}", error.message())).with_location(at)
}
