//! The rows of a partition that a window function reads.

use super::KeyType;
use crate::document::expression::Unit;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::value::{Kind, Value};
use crate::error::Result;
use crate::query::logical::arguments::{check_members, constant, integer, parse_unit};

/// Both bounds are inclusive. A frame that ends before it starts is empty.
#[derive(Debug, Clone, Copy)]
pub struct Frame {
    pub start: FrameBound,
    pub end: FrameBound,
}

/// A distance from the current row. It is negative for preceding rows, also in a descending order.
#[derive(Debug, Clone, Copy)]
pub enum FrameBound {
    Unbounded,
    Rows(i64),
    /// Counted in groups of peers.
    Groups(i64),
    /// A difference of the only sort key. In SQL, a row whose key is not a number is bounded by its peers.
    Range(Numeric),
    /// A difference of a sort key that is a date.
    Time(Unit, i64),
}

impl Frame {
    pub const PARTITION: Frame = Frame { start: FrameBound::Unbounded, end: FrameBound::Unbounded };

    /// Whether rows ever leave it.
    pub fn slides(&self) -> bool {
        !matches!(self.start, FrameBound::Unbounded)
    }

    pub fn is_partition(&self) -> bool {
        !self.slides() && matches!(self.end, FrameBound::Unbounded)
    }

    /// Parses the argument `window`. For a range, it also returns the type that the sort key must have.
    pub(super) fn parse(json: Value<'_>, at: &ParseContext) -> Result<(Frame, Option<KeyType>)> {
        check_members(json, &["documents", "range", "unit"], at)?;
        let unit = json.member("unit").map(|name| parse_unit(name, &at.below("unit"))).transpose()?;

        match (json.member("documents"), json.member("range"), unit) {
            (None, None, None) => Ok((Frame::PARTITION, None)),
            (Some(pair), None, None) => {
                let at = at.below("documents");
                Ok((bounds(pair, &at, |offset| integer(offset, &at).map(FrameBound::Rows))?, None))
            }
            (None, Some(pair), None) => {
                let frame = bounds(pair, &at.below("range"), |offset| Numeric::of(offset).map(FrameBound::Range))?;
                Ok((frame, Some(KeyType::Number)))
            }
            (None, Some(pair), Some(unit)) => {
                let at = at.below("range");
                let frame = bounds(pair, &at, |offset| Ok(FrameBound::Time(unit, integer(offset, &at)?)))?;
                Ok((frame, Some(KeyType::Date)))
            }
            _ => Err(at.error("window takes either documents, or range with an optional unit")),
        }
    }
}

fn bounds(pair: Value<'_>, at: &ParseContext, of_offset: impl Fn(Value<'_>) -> Result<FrameBound>) -> Result<Frame> {
    let invalid =
        || at.error(format!("expected two bounds, each a number, \"current\" or \"unbounded\", not {}", quoted(pair)));
    let parse = |json: Value<'_>| -> Result<(FrameBound, Option<Vec<u8>>)> {
        match &*json.text() {
            "unbounded" => Ok((FrameBound::Unbounded, None)),
            // Even in a range, MongoDB takes this for the document itself, without its peers.
            "current" => Ok((FrameBound::Rows(0), Some(b"0".to_vec()))),
            _ => match constant(json, at)? {
                offset if at.model.value(&offset).kind() == Kind::Number => {
                    Ok((of_offset(at.model.value(&offset))?, Some(offset)))
                }
                _ => Err(invalid()),
            },
        }
    };

    let mut elements = pair.elements();
    let (Some(start), Some(end), None) = (elements.next(), elements.next(), elements.next()) else {
        return Err(invalid());
    };
    let (start, low) = parse(start)?;
    let (end, high) = parse(end)?;

    if low.zip(high).is_some_and(|(low, high)| at.model.value(&low).compare(at.model.value(&high)).is_gt()) {
        return Err(at.error(format!("the lower bound exceeds the upper bound in {}", quoted(pair))));
    }
    Ok(Frame { start, end })
}
