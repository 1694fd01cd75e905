//! The admission of commands whose arguments are expensive to parse.

use bson::spec::ElementType;
use bson::{RawBsonRef, RawDocument};

use crate::document::json::MAX_DEPTH;
use crate::error::Result;
use crate::mongo::request::Request;
use crate::service::access;
use crate::service::budgets::parsing::ParseCost;
use crate::sys::memory::Charge;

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
    let has_slow_operator = || bson.split(|byte| *byte == b'$').skip(1).any(ParseCost::is_slow_operator);
    bson.contains(&(ElementType::RegularExpression as u8)) || has_slow_operator()
}

/// Malformed and too deeply nested values are left to the parser, which rejects them.
fn count_patterns(value: RawBsonRef<'_>, depth: usize) -> usize {
    let below = |value| count_patterns(value, depth - 1);
    match value {
        RawBsonRef::RegularExpression(_) => 1,
        RawBsonRef::Array(array) if depth > 0 => array.into_iter().map_while(Result::ok).map(below).sum(),
        RawBsonRef::Document(document) if depth > 0 => {
            let fields = document.into_iter().map_while(Result::ok);
            let is_slow =
                |name: &str| name.strip_prefix('$').is_some_and(|name| ParseCost::is_slow_operator(name.as_bytes()));
            fields.map(|(name, value)| usize::from(is_slow(name.as_str())) + below(value)).sum()
        }
        _ => 0,
    }
}

/// Reserves the memory for the parsed arguments of a command.
pub async fn admit(request: &Request<'_>) -> Result<(ParseCost, Option<Charge>)> {
    let cost = parse_cost(request.message.body);
    if !cost.is_small()
        && let Ok((db, _)) = request.namespace()
    {
        access::check_any(&request.context.principal, &db)?;
    }
    Ok((cost, request.service.admit_parse(cost, request.context.call.left()).await?))
}
