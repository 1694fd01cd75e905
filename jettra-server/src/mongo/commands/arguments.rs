//! The arguments that several commands share: filters, pipelines and sorts.

use bson::{RawBsonRef, RawDocument};

use crate::document::json::MAX_DEPTH;
use crate::document::{Collation, Filter, Sort, ValueModel};
use crate::error::Result;
use crate::mongo::decode::Target;
use crate::mongo::fields::Fields;
use crate::mongo::request::Request;
use crate::query::logical::Variables;
use crate::service::parsing::{ParseCost, off_runtime};
use crate::service::response_budget::BudgetPermit;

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

    /// The field `sort` as JSON. A `$natural` hint stands for that sort.
    pub fn sort_json(&self, fields: &Fields<'_>) -> Result<Vec<u8>> {
        let hint = fields
            .get("hint")
            .and_then(RawBsonRef::as_document)
            .filter(|hint| hint.get("$natural").is_ok_and(|natural| natural.is_some()));
        let sort = fields.object("sort", Target::Bson)?;
        Ok(if hint.is_some() && sort == b"{}" { fields.object("hint", Target::Bson)? } else { sort })
    }

    pub fn sort(&self, fields: &Fields<'_>) -> Result<Sort> {
        let json = self.sort_json(fields)?;
        // The directions are BSON numbers in either model.
        Ok(Sort::of_query(ValueModel::Bson.value(&json))?.in_model(self.model))
    }
}

/// The field `collation`; `None` for the default of the collection.
pub fn collation(fields: &Fields<'_>) -> Result<Option<Collation>> {
    fields.json("collation", Target::Bson)?.map_or(Ok(None), |json| Collation::parse(ValueModel::Bson.value(&json)))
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
