//! `$lookup`: the documents of another collection that belong to one.

use std::collections::HashMap;

use bytes::Bytes;

use super::lookup_table::{ForeignKey, LookupTable};
use super::memory::Held;
use super::shape::Shape;
use super::{Context, Pipeline, bind, both};
use crate::document::compose::ArrayWriter;
use crate::document::expression::Expression;
use crate::document::filter::{Condition, Filter, Operand, Place, Test, quoted, sorted};
use crate::document::names::shown;
use crate::document::path::Path;
use crate::document::sort::Sort;
use crate::document::value::{Kind, Value};
use crate::document::{ValueModel, numeric_id, order_key};
use crate::error::Result;
use crate::query::collections::Documents;

/// Bytes of answers that are remembered for keys that come again.
const REMEMBERED: usize = 8 << 20;
const NAMES: [&str; 6] = ["from", "localField", "foreignField", "let", "pipeline", "as"];

#[derive(Debug, Clone)]
pub(super) struct Lookup {
    from: Box<str>,
    on: Option<On>,
    equality: Option<Equality>,
    /// Values of the document that the pipeline sees.
    variables: Box<[(Box<str>, Expression)]>,
    pipeline: Option<Inner>,
    /// Puts what was found into the document.
    into: Shape,
    model: ValueModel,
}

/// `localField` and `foreignField`.
#[derive(Debug, Clone)]
struct On {
    local: Path,
    foreign: Path,
    /// Whether `local` is the `_id` of a stored document.
    is_local_id: bool,
}

/// `{"$eq":["$field","$$variable.path"]}` in the `$match` that begins the pipeline.
#[derive(Debug, Clone)]
struct Equality {
    foreign: Expression,
    is_foreign_id: bool,
    /// The position of the variable in `let`.
    variable: usize,
    path: Option<Expression>,
}

/// What the documents found go through.
#[derive(Debug, Clone)]
struct Inner {
    at: Place,
    json: Box<[u8]>,
    /// Parsed, with null for the variables.
    pipeline: Pipeline,
}

impl Lookup {
    pub fn parse(json: Value<'_>, at: &Place) -> Result<Lookup> {
        if let Some((other, _)) = json.members().find(|(name, _)| !NAMES.contains(&&**name)) {
            return Err(at.below(&other).error(format!(
                "$lookup has no argument {}; it takes {}",
                shown(&other),
                NAMES.join(", ")
            )));
        }
        let text = |name: &str| match json.member(name) {
            Some(text) if text.kind() == Kind::String => Ok(Some(text.text())),
            Some(other) => Err(at.below(name).error(format!("$lookup takes text as {name}, not {}", quoted(other)))),
            None => Ok(None),
        };
        let path =
            |name: &str, text: &str| Path::parse(text, at.model).map_err(|error| at.below(name).error(error.message()));
        let (Some(from), Some(into)) = (text("from")?, text("as")?) else {
            return Err(at.error("$lookup needs from (a collection) and as (the path for the results)"));
        };
        let on = match (text("localField")?, text("foreignField")?) {
            (Some(local), Some(foreign)) => {
                let (local, foreign) = (path("localField", &local)?, path("foreignField", &foreign)?);
                Some(On { is_local_id: at.has_text_ids && local.is_id(), local, foreign })
            }
            (None, None) => None,
            _ => return Err(at.error("$lookup takes localField and foreignField together")),
        };
        let variables = json.member("let").into_iter().flat_map(Value::members).map(|(name, value)| {
            let here = at.below("let").below(&name);
            bind::check_name(&name).map_err(|error| here.error(error.message()))?;
            Ok((name.into(), Expression::parse(value, &here)?))
        });
        let variables: Box<[(Box<str>, Expression)]> = variables.collect::<Result<_>>()?;
        let pipeline = match json.member("pipeline") {
            Some(pipeline) => {
                let at = Place { has_text_ids: at.model.is_json(), ..at.below("pipeline") };
                let nulls: Vec<_> = variables.iter().map(|(name, _)| (&**name, Some(b"null".as_slice()))).collect();
                let parsed = Pipeline::parse_at(at.model.value(&bind::pipeline(pipeline, &nulls)?), &at)?;
                Some(Inner { at, json: pipeline.into(), pipeline: parsed })
            }
            None => None,
        };
        if on.is_none() && pipeline.is_none() {
            return Err(at.error("$lookup needs localField and foreignField, or a pipeline"));
        }
        let first_stage = pipeline.as_ref().and_then(|inner| at.model.value(&inner.json).elements().next());
        let equality =
            first_stage.and_then(|stage| Equality::find(stage.member("$match")?.member("$expr")?, &variables));
        Ok(Lookup {
            from: from.into(),
            on,
            equality,
            variables,
            pipeline,
            into: Shape::putting(path("as", &into)?, at.model),
            model: at.model,
        })
    }

    pub fn run<'a>(&'a self, input: Documents<'a>, context: Context<'a>, mut held: Held<'a>) -> Documents<'a> {
        let mut known: HashMap<Vec<u8>, Bytes> = HashMap::new();
        let (mut remembered, mut searches, mut table) = (0, 0_usize, None);
        Box::new(input.map(move |document| {
            let document = document?;
            let local = self.on.as_ref().map(|on| on.local_values(self.model.value(&document))).unwrap_or_default();
            let variables = self.variables.iter().map(|(name, value)| Ok((&**name, value.evaluate(&document)?)));
            let variables: Vec<_> = variables.collect::<Result<_>>()?;
            let mut key = Vec::new();
            local.iter().for_each(|value| order_key::push(&mut key, Some(value.bytes()), false, self.model));
            key.push(0);
            // The pipeline may show how a variable is written, so 1 and 1.0 are two. No JSON has these bytes.
            for (_, value) in &variables {
                key.push(u8::from(value.is_some()));
                key.extend_from_slice(value.as_deref().unwrap_or_default());
            }
            if let Some(found) = known.get(&key) {
                return self.into.apply(&document, Some(found), held.at());
            }
            // A single search costs no more than building the table.
            searches += 1;
            if searches == 2 {
                table = self.table(context, &mut held)?;
            }
            let before = held.bytes();
            let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_deref())).collect();
            let filter = self.filter(local, &variables, table.as_ref())?;
            let found = Bytes::from(self.found(filter, &variables, context, &mut held)?);
            let joined = self.into.apply(&document, Some(&found), held.at());
            let bytes = found.len() + key.len() + 64;
            held.give_back(held.bytes() - before);
            if remembered + bytes <= REMEMBERED && held.take(bytes).is_ok() {
                remembered += bytes;
                known.insert(key, found);
            }
            joined
        }))
    }

    /// A hash table on the join key, unless an index serves the join or there is no such key.
    fn table(&self, context: Context<'_>, held: &mut Held<'_>) -> Result<Option<LookupTable>> {
        let key = match (&self.on, &self.equality) {
            (Some(on), _) => {
                // The planner's choice does not depend on the value.
                let probe = Filter::new(
                    Test::At(on.foreign.clone(), Condition::Equal(Operand::new(self.model.value(br#""""#)))),
                    self.model,
                );
                if on.foreign.is_id()
                    || context.collections.access(&self.from, &probe, &Sort::by_id(self.model))?.is_narrowed
                {
                    return Ok(None);
                }
                ForeignKey::Field(&on.foreign)
            }
            (None, Some(equality)) => ForeignKey::Expression(&equality.foreign),
            (None, None) => return Ok(None),
        };
        LookupTable::build(&self.from, key, context, held)
    }

    /// The filter that selects the foreign documents before the pipeline runs.
    fn filter(
        &self,
        mut local: Vec<Operand>,
        variables: &[bind::Variable<'_>],
        table: Option<&LookupTable>,
    ) -> Result<Filter> {
        let Some(on) = &self.on else {
            let (Some(table), Some(equality)) = (table, &self.equality) else { return Ok(Filter::all(self.model)) };
            return table.candidates(std::iter::once(equality.local_value(variables)?.as_deref()));
        };
        let candidates =
            table.map(|table| table.candidates(local.iter().map(|value| Some(value.bytes())))).transpose()?;
        let condition = if local.len() == 1 { Condition::Equal(local.remove(0)) } else { Condition::In(local) };
        Ok(both(
            candidates.unwrap_or_else(|| Filter::all(self.model)),
            Filter::new(Test::At(on.foreign.clone(), condition), self.model),
        ))
    }

    /// The documents that belong to one, as an array.
    fn found(
        &self,
        filter: Filter,
        variables: &[bind::Variable<'_>],
        context: Context<'_>,
        held: &mut Held<'_>,
    ) -> Result<Vec<u8>> {
        let bound;
        let documents = match &self.pipeline {
            None => context.collections.find(&self.from, &filter, &Sort::by_id(self.model), context.budget)?,
            Some(inner) if variables.is_empty() => inner.pipeline.run_on(&self.from, filter, context)?,
            Some(inner) => {
                bound = Pipeline::parse_at(
                    self.model.value(&bind::pipeline(self.model.value(&inner.json), variables)?),
                    &inner.at.anew(),
                )?;
                bound.run_on(&self.from, filter, context)?
            }
        };
        let mut out = Vec::new();
        let mut array = ArrayWriter::new(&mut out);
        for document in documents {
            let document = document?;
            held.take(document.len() + 1)?;
            array.push(&document);
        }
        array.end();
        Ok(out)
    }
}

impl On {
    /// The values to search for, sorted. As in MongoDB, the elements of arrays count one by one, at any depth of the
    /// path, and no value at all counts as null.
    fn local_values(&self, document: Value<'_>) -> Vec<Operand> {
        let mut found = self.local.values(document);
        found.retain(|value| *value != b"[]");
        if found.is_empty() {
            found.push(document.model().value(b"null"));
        }
        let mut values = Vec::new();
        for whole in found {
            let itself = (whole.kind() != Kind::Array).then_some(whole);
            for one in whole.elements().chain(itself) {
                if self.foreign.is_id() {
                    values.push(Operand::new(document.model().value(&numeric_id::of(one))));
                    continue;
                }
                values.push(Operand::new(one));
                if self.is_local_id {
                    values.extend(numeric_id::number(one).map(|number| Operand::new(number)));
                }
            }
        }
        sorted(values)
    }
}

impl Equality {
    /// Finds an equality that an expression requires, alone or inside `$and`.
    fn find(expression: Value<'_>, variables: &[(Box<str>, Expression)]) -> Option<Equality> {
        if let Some(parts) = expression.member("$and") {
            return parts.elements().find_map(|part| Equality::find(part, variables));
        }
        let sides: Vec<_> = expression.member("$eq")?.elements().map(Value::text).collect();
        let [a, b] = &sides[..] else { return None };
        [(a, b), (b, a)].into_iter().find_map(|(field, reference)| {
            let (field, reference) = (field.strip_prefix('$')?, reference.strip_prefix("$$")?);
            let (name, path) = reference.split_once('.').map_or((reference, None), |(name, path)| (name, Some(path)));
            Some(Equality {
                foreign: Expression::of_path(field, expression.model()).ok()?,
                is_foreign_id: field == "_id",
                variable: variables.iter().position(|(known, _)| **known == *name)?,
                path: path.map(|path| Expression::of_path(path, expression.model())).transpose().ok()?,
            })
        })
    }

    /// The value that the foreign field must have; `None` if it must be missing.
    fn local_value(&self, variables: &[bind::Variable<'_>]) -> Result<Option<Vec<u8>>> {
        let value = match (variables.get(self.variable).and_then(|(_, value)| *value), &self.path) {
            (Some(value), Some(path)) => path.evaluate(value)?,
            (value, _) => value.map(Into::into),
        };
        Ok(value.map(|value| {
            if self.is_foreign_id {
                numeric_id::of(self.foreign.model().value(&value)).into_owned()
            } else {
                value.into_owned()
            }
        }))
    }
}
