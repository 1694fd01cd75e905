//! The admission of commands whose arguments are expensive to parse.

use bson::spec::ElementType;
use bson::{RawBsonRef, RawDocument};

use crate::document::json::MAX_DEPTH;
use crate::error::Result;
use crate::mongo::request::Request;
use crate::service::budgets::parsing::ParseCost;
use crate::service::budgets::response_budget::BudgetPermit;

/// The cost of parsing a command, or one statement of a bulk write.
pub fn parse_cost(document: &RawDocument) -> ParseCost {
    let size = ParseCost { bytes: document.as_bytes().len(), patterns: 0 };
    let count = || {
        if may_have_pattern(document.as_bytes()) {
            count_patterns(RawBsonRef::Document(document), MAX_DEPTH)
        } else {
            0
        }
    };
    ParseCost { patterns: size.run(count), ..size }
}

/// Searching the bytes is several times faster than visiting the elements.
fn may_have_pattern(bson: &[u8]) -> bool {
    bson.contains(&(ElementType::RegularExpression as u8)) || bson.windows(6).any(|bytes| bytes == b"$regex")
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
