//! The operands of `$lookup`.

use super::bind;
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::document::filter::{Condition, Filter, Operand, ParseContext, Test, quoted, sorted};
use crate::document::names::quote_truncated;
use crate::document::parsing::numeric_id;
use crate::document::path::Path;
use crate::document::projection::reshape::Shape;
use crate::document::value::{Kind, Value};
use crate::error::Result;

const NAMES: [&str; 6] = ["from", "localField", "foreignField", "let", "pipeline", "as"];

#[derive(Debug, Clone)]
pub struct LookupOperands {
    /// `None` if the pipeline begins with `$documents`.
    pub from: Option<Box<str>>,
    pub on: Option<On>,
    pub equality: Option<Equality>,
    /// The `let` variables: expressions over the input document whose values the pipeline can use.
    pub variables: Box<[(Box<str>, Expression)]>,
    pub template: Option<Template>,
    /// Stores the matches in the input document.
    pub into: Shape,
    /// The value of `as`.
    pub path: Path,
}

/// `localField` and `foreignField`.
#[derive(Debug, Clone)]
pub struct On {
    pub local: Path,
    pub foreign: Path,
    /// Whether `local` is the `_id` of a stored document.
    is_local_id: bool,
}

/// `{"$eq":["$field","$$variable.path"]}` in the `$match` that begins the pipeline.
#[derive(Debug, Clone)]
pub struct Equality {
    pub foreign: Expression,
    is_foreign_id: bool,
    /// The position of the variable in `let`.
    variable: usize,
    path: Option<Expression>,
}

/// The pipeline for the foreign documents, before its variables are bound.
#[derive(Debug, Clone)]
pub struct Template {
    pub at: ParseContext,
    pub json: Box<[u8]>,
}

impl LookupOperands {
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<LookupOperands> {
        if let Some((other, _)) = json.members().find(|(name, _)| !NAMES.contains(&&**name)) {
            return Err(at.below(&other).error(format!(
                "$lookup has no argument {}; it takes {}",
                quote_truncated(&other),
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
        let from = text("from")?;
        let Some(into) = text("as")? else {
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
        let template = json.member("pipeline").map(|json| Template {
            at: ParseContext { has_text_ids: at.model.is_json(), ..at.below("pipeline") },
            json: json.into(),
        });
        if on.is_none() && template.is_none() {
            return Err(at.error("$lookup needs localField and foreignField, or a pipeline"));
        }
        let first_stage = template.as_ref().and_then(|inner| at.model.value(&inner.json).elements().next());
        let equality =
            first_stage.and_then(|stage| Equality::find(stage.member("$match")?.member("$expr")?, &variables, at));
        let path = path("as", &into)?;
        Ok(LookupOperands {
            from: from.map(Into::into),
            on,
            equality,
            variables,
            template,
            into: Shape::putting(path.clone(), at.model),
            path,
        })
    }
}

impl On {
    /// Matches the foreign documents for the values of [`On::local_values`].
    pub fn filter(&self, mut local: Vec<Operand>, model: ValueModel) -> Filter {
        let condition = if local.len() == 1 { Condition::Equal(local.remove(0)) } else { Condition::In(local.into()) };
        Filter::new(Test::At(self.foreign.clone(), condition), model)
    }

    /// The values to search for, sorted. As in MongoDB, the elements of arrays count one by one, at any depth of the
    /// path, and no value at all counts as null.
    pub fn local_values(&self, document: Value<'_>) -> Vec<Operand> {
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
    fn find(expression: Value<'_>, variables: &[(Box<str>, Expression)], at: &ParseContext) -> Option<Equality> {
        if let Some(parts) = expression.member("$and") {
            return parts.elements().find_map(|part| Equality::find(part, variables, at));
        }
        let sides: Vec<_> = expression.member("$eq")?.elements().map(Value::text).collect();
        let [a, b] = &sides[..] else { return None };
        [(a, b), (b, a)].into_iter().find_map(|(field, reference)| {
            let (field, reference) = (field.strip_prefix('$')?, reference.strip_prefix("$$")?);
            let (name, path) = reference.split_once('.').map_or((reference, None), |(name, path)| (name, Some(path)));
            Some(Equality {
                foreign: Expression::of_path(field, at.model, at.semantics).ok()?,
                is_foreign_id: field == "_id",
                variable: variables.iter().position(|(known, _)| **known == *name)?,
                path: path.map(|path| Expression::of_path(path, at.model, at.semantics)).transpose().ok()?,
            })
        })
    }

    /// The value that the foreign field must have; `None` if it must be missing.
    pub fn local_value(&self, variables: &[bind::Variable<'_>]) -> Result<Option<Vec<u8>>> {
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
