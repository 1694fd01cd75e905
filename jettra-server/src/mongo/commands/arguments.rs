//! The arguments that several commands share: filters, pipelines, sorts and hints.

use bson::{RawBsonRef, RawDocument};

use crate::document::json::MAX_DEPTH;
use crate::document::{CollectionName, Filter, Sort, ValueModel};
use crate::error::{Error, Result};
use crate::mongo::decode::Target;
use crate::mongo::failure::unsupported;
use crate::mongo::fields::Fields;
use crate::mongo::request::Request;
use crate::query::logical::{IndexChoice, Scan, Variables};
use crate::service::parsing::{ParseCost, off_runtime};
use crate::service::response_budget::BudgetPermit;
use crate::service::{Namespace, indexes};

/// Parses arguments in the value model of a database, with the variables of a command's `let`.
pub struct Parser {
    pub model: ValueModel,
    pub variables: Variables,
}

impl Parser {
    pub fn new(model: ValueModel, command: &Fields<'_>) -> Result<Parser> {
        let evaluate = || Variables::parse(model.value(&command.object("let", Target::query(model))?));
        // Even a short expression can take long.
        let variables = if command.get("let").is_some() { off_runtime(evaluate) } else { evaluate() }?;
        Ok(Parser { model, variables })
    }

    pub fn filter(&self, fields: &Fields<'_>, name: &str) -> Result<Filter> {
        Filter::parse(&self.variables.bind_filter(fields.object(name, Target::query(self.model))?)?, self.model)
    }

    /// The field `sort` as JSON. The natural order is that of `_id`.
    pub fn sort_json(&self, fields: &Fields<'_>) -> Result<Vec<u8>> {
        let hint = fields
            .get("hint")
            .and_then(RawBsonRef::as_document)
            .filter(|hint| hint.get("$natural").is_ok_and(|natural| natural.is_some()));
        let sort = fields.object("sort", Target::Bson)?;
        let json = if hint.is_some() && sort == b"{}" { fields.object("hint", Target::Bson)? } else { sort };
        let keys = ValueModel::Bson.value(&json);
        let natural = keys.member("$natural").filter(|_| keys.members().count() == 1);
        Ok(natural.map(|direction| [br#"{"_id":"#, direction.bytes(), b"}"].concat()).unwrap_or(json))
    }

    pub fn sort(&self, fields: &Fields<'_>) -> Result<Sort> {
        let json = self.sort_json(fields)?;
        // The directions are BSON numbers in either model.
        Ok(Sort::new(Sort::of_json(ValueModel::Bson.value(&json))?.parts, self.model))
    }
}

/// The name of the index in the field `hint`. A plan never changes a result, so a hint that would omit documents is rejected.
pub async fn hinted_index(request: &Request<'_>, namespace: &Namespace, fields: &Fields<'_>) -> Result<Option<String>> {
    let Some(hint) = fields.json("hint", Target::Bson)?.filter(|hint| hint != b"{}") else { return Ok(None) };
    let hint = ValueModel::Bson.value(&hint);
    let keys = Sort::of_json(hint).ok();
    if hint == br#""_id_""# || hint.member("$natural").is_some() || keys.as_ref().is_some_and(Sort::is_by_id) {
        return Ok(Some("_id".to_owned()));
    }
    let list = indexes::list(request.service, &request.context, namespace).await?;
    let mut definitions = list.indexes.iter().map(|(index, _)| &index.definition);
    match definitions
        .find(|index| keys.as_ref().map_or_else(|| index.name == hint.text(), |keys| keys.parts == index.keys))
    {
        Some(index) if index.sparse || index.filter.is_some() => {
            Err(unsupported("a hint that names a sparse or partial index"))
        }
        None if list.documents > 0 => Err(Error::bad_request("hint provided does not correspond to an existing index")),
        index => Ok(index.map(|index| index.name.clone())),
    }
}

/// A scan that uses the hinted index if that can serve it.
pub fn hinted_scan(collection: &CollectionName, filter: Filter, hint: Option<String>) -> Scan {
    Scan { hint: hint.map(IndexChoice::Name), is_hint_optional: true, ..Scan::new(collection.as_str(), filter) }
}

/// The cost of parsing a command, or one statement of a bulk write.
pub fn parse_cost(document: &RawDocument) -> ParseCost {
    let size = ParseCost { bytes: document.as_bytes().len(), patterns: 0 };
    ParseCost { patterns: size.run(|| count_patterns(RawBsonRef::Document(document), MAX_DEPTH)), ..size }
}

/// Malformed and too deeply nested values are left to the parser, which rejects them.
fn count_patterns(value: RawBsonRef<'_>, depth: usize) -> usize {
    let below = |value| count_patterns(value, depth - 1);
    match value {
        RawBsonRef::RegularExpression(_) => 1,
        RawBsonRef::Array(array) if depth > 0 => array.into_iter().map_while(Result::ok).map(below).sum(),
        RawBsonRef::Document(document) if depth > 0 => {
            let fields = document.into_iter().map_while(Result::ok);
            fields.map(|(name, value)| usize::from(name.as_str().starts_with("$regex")) + below(value)).sum()
        }
        _ => 0,
    }
}

/// Reserves the memory for the parsed arguments of a command.
pub async fn admit(request: &Request<'_>) -> Result<(ParseCost, Option<BudgetPermit>)> {
    let cost = parse_cost(request.message.body);
    Ok((cost, request.service.parse_budget.admit(cost, request.context.call.left()).await?))
}
