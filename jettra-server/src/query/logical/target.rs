//! The operands of `$out` and `$merge`, which write the result of a pipeline to a collection.

use super::bind::{self, Variable};
use crate::document::expression::Expression;
use crate::document::names::quote_truncated;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::parsing::semantics::Semantics;
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::document::{Collate, Collation, CollectionName, DatabaseName, ValueModel, sort};
use crate::error::{CollectionFault, Result};

/// Where a pipeline writes.
#[derive(Debug)]
pub struct Target {
    /// By default the database of the pipeline.
    pub db: Option<DatabaseName>,
    pub collection: CollectionName,
    /// `None` for `$out`, which replaces the collection.
    pub merge: Option<Merge>,
}

/// How results are combined with stored documents.
#[derive(Debug, Clone)]
pub struct Merge {
    /// The paths that identify a document.
    pub on: Vec<Path>,
    pub when_matched: WhenMatched,
    pub when_not_matched: WhenNotMatched,
}

#[derive(Debug, Clone)]
pub enum WhenMatched {
    Merge,
    Replace,
    KeepExisting,
    Fail,
    Update(MergeUpdate),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhenNotMatched {
    Insert,
    Discard,
    Fail,
}

/// The stages that update a matched document, and the variables through which they see the result.
#[derive(Debug, Clone)]
pub struct MergeUpdate {
    stages: Box<[u8]>,
    variables: Vec<(String, Expression)>,
    /// The collation of the statement.
    pub collation: Collation,
    /// The value model in which the bound stages are parsed.
    pub model: ValueModel,
}

impl Collate for Merge {
    fn collate(&mut self, collation: &Collation) {
        if let WhenMatched::Update(update) = &mut self.when_matched {
            update.variables.iter_mut().for_each(|(_, value)| value.collate(collation));
            update.collation = collation.clone();
        }
    }
}

impl Target {
    pub(super) fn parse_out(json: Value<'_>, at: &ParseContext) -> Result<Target> {
        let is_text = |value: Value<'_>| value.kind() == Kind::String;
        let name = json.member("coll").unwrap_or(json);
        let mut members = json.members().filter(|(_, value)| !value.is_null());
        if !is_text(name) || !members.all(|(name, value)| matches!(&*name, "db" | "coll") && is_text(value)) {
            let forms = r#"a collection name or {"db":…,"coll":…}"#;
            return Err(at.error(format!("the target is {forms}, not {}", quoted(json))));
        }
        let db = given(json, "db").filter(|db| *db != br#""""#);
        let db = db.map(|db| DatabaseName::parse(&db.text())).transpose()?;
        Ok(Target { db, collection: CollectionName::parse(&name.text())?, merge: None })
    }

    pub(super) fn parse_merge(json: Value<'_>, at: &ParseContext) -> Result<Target> {
        const ARGUMENTS: [&str; 5] = ["into", "on", "let", "whenMatched", "whenNotMatched"];
        if let Some((name, _)) = json.members().find(|(name, _)| !ARGUMENTS.contains(&&**name)) {
            return Err(at.error(format!(
                "$merge has no argument {}; it takes {}",
                quote_truncated(&name),
                ARGUMENTS.join(", ")
            )));
        }
        let when_matched = when_matched(json, at)?;
        let when_not_matched = match given(json, "whenNotMatched").map(Value::text).as_deref() {
            None | Some("insert") => WhenNotMatched::Insert,
            Some("discard") => WhenNotMatched::Discard,
            Some("fail") => WhenNotMatched::Fail,
            Some(_) => return Err(at.error("whenNotMatched takes insert, discard or fail")),
        };
        if matches!(when_matched, WhenMatched::KeepExisting | WhenMatched::Fail)
            && when_not_matched != WhenNotMatched::Insert
        {
            return Err(CollectionFault::MergeModes
                .error("with these values of whenMatched and whenNotMatched, $merge would write nothing"));
        }
        let on = paths(json.member("on").unwrap_or(at.model.value(br#""_id""#)), &at.below("on"))?;
        let target = Target::parse_out(json.member("into").unwrap_or(json), &at.below("into"))?;
        Ok(Target { merge: Some(Merge { on, when_matched, when_not_matched }), ..target })
    }
}

/// An argument for which null stands for the default.
fn given<'a>(json: Value<'a>, name: &str) -> Option<Value<'a>> {
    json.member(name).filter(|value| !value.is_null())
}

fn paths(json: Value<'_>, at: &ParseContext) -> Result<Vec<Path>> {
    let names =
        if json.kind() == Kind::Array { json.elements().take(sort::MAX_SORT_PATHS + 1).collect() } else { vec![json] };
    let paths = names.iter().map(|name| Path::parse(&name.text(), at.model).ok()).collect::<Option<Vec<_>>>();
    paths
        .filter(|paths| (1..=sort::MAX_SORT_PATHS).contains(&paths.len()))
        .filter(|paths| paths.iter().enumerate().all(|(n, path)| !paths[..n].contains(path)))
        .ok_or_else(|| at.error(format!("on takes a path or a list of distinct paths, not {}", quoted(json))))
}

fn when_matched(json: Value<'_>, at: &ParseContext) -> Result<WhenMatched> {
    let mode = json.member("whenMatched");
    let definitions = given(json, "let");
    if let Some(stages) = mode.filter(|mode| mode.kind() == Kind::Array) {
        if definitions.is_some_and(|definitions| !definitions.is_object()) {
            return Err(at.error("let takes an object of expressions"));
        }
        let variable = |(name, json): (std::borrow::Cow<'_, str>, Value<'_>)| {
            bind::check_name(&name)?;
            Ok((name.to_string(), Expression::parse(json, &at.below("let").below(&name))?))
        };
        let variables = definitions.into_iter().flat_map(Value::members).map(variable).collect::<Result<_>>()?;
        return Ok(WhenMatched::Update(MergeUpdate {
            stages: stages.into(),
            variables,
            model: at.model,
            collation: Collation::default(),
        }));
    }
    if definitions.is_some() {
        return Err(CollectionFault::MergeVariables.error("let applies only if whenMatched is a pipeline"));
    }
    match mode.map(Value::text).as_deref() {
        None | Some("merge") => Ok(WhenMatched::Merge),
        Some("replace") => Ok(WhenMatched::Replace),
        Some("keepExisting") => Ok(WhenMatched::KeepExisting),
        Some("fail") => Ok(WhenMatched::Fail),
        Some(_) => Err(at.error("whenMatched takes merge, replace, keepExisting, fail or a pipeline")),
    }
}

impl MergeUpdate {
    /// The stages as JSON, with the values for one result. For null, all variables are null.
    ///
    /// # Errors
    /// Those of the variables' expressions.
    pub fn bound(&self, result: Value<'_>) -> Result<Vec<u8>> {
        let values = self.variables.iter().map(|(_, expression)| match result.is_null() {
            true => Ok(Some(result.into())),
            false => expression.evaluate(result.bytes()),
        });
        let values = values.collect::<Result<Vec<_>>>()?;
        let own = self.variables.iter().zip(&values).map(|((name, _), value)| (name.as_str(), value.as_deref()));
        let variables: Vec<Variable<'_>> = own.chain([("new", Some(result.bytes()))]).collect();
        bind::pipeline(result.model().value(&self.stages), &variables, Semantics::Latest)
    }
}
