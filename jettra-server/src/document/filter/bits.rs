//! `$bitsAllSet`, `$bitsAllClear`, `$bitsAnySet` and `$bitsAnyClear`.

use std::collections::BTreeMap;

use crate::document::extended::Typed;
use crate::document::model::caused_by;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::value::{Kind, Value};
use crate::error::{Result, ValueFault};

/// A test of some bits of an integer or of binary data.
#[derive(Debug, Clone)]
pub(crate) struct BitTest {
    pub name: &'static str,
    /// The operand as it was written.
    pub json: Box<[u8]>,
    /// The bytes of the mask that are not zero, with their offsets from the least significant one.
    mask: Box<[(u32, u8)]>,
    needs_all: bool,
    needs_set: bool,
}

impl BitTest {
    pub fn parse(name: &'static str, operand: Value<'_>, at: &ParseContext) -> Result<BitTest> {
        let invalid = || {
            let wanted = "a non-negative integer, binary data or a list of bit positions";
            let fault = if operand.kind() == Kind::Number { ValueFault::FailedToParse } else { ValueFault::BadValue };
            caused_by(at.error(format!("{name} takes {wanted}, not {}", quoted(operand))), fault, at.model)
        };
        let mask = if operand.kind() == Kind::Array {
            let mut bytes = BTreeMap::new();
            for position in operand.elements() {
                at.count_parts(1)?;
                let position =
                    position.integer().and_then(|position| u32::try_from(position).ok()).ok_or_else(invalid)?;
                *bytes.entry(position / 8).or_insert(0) |= 1 << (position % 8);
            }
            bytes.into_iter().collect()
        } else {
            let (bytes, _) = bytes_of(operand).filter(|(_, extension)| *extension == 0).ok_or_else(invalid)?;
            (0..).zip(bytes).filter(|(_, byte)| *byte != 0).collect()
        };
        Ok(BitTest {
            name,
            json: operand.into(),
            mask,
            needs_all: name.contains("All"),
            needs_set: name.ends_with("Set"),
        })
    }

    pub fn is_met_by(&self, value: Value<'_>) -> bool {
        let Some((bytes, extension)) = bytes_of(value) else { return false };
        let mut parts = self.mask.iter().map(|(offset, mask)| {
            let byte = bytes.get(*offset as usize).copied().unwrap_or(extension);
            (mask & if self.needs_set { byte } else { !byte }, *mask)
        });
        if self.needs_all { parts.all(|(found, mask)| found == mask) } else { parts.any(|(found, _)| found != 0) }
    }

    pub fn memory(&self) -> usize {
        size_of::<Self>() + self.json.len() + size_of_val(&*self.mask)
    }
}

/// The bytes of a value from the least significant one, and the byte that extends its sign.
fn bytes_of(value: Value<'_>) -> Option<(Vec<u8>, u8)> {
    match value.kind() {
        Kind::Binary if let Some(Typed::Binary { subtype, bytes }) = Typed::parse(value.bytes()) => {
            // In BSON, the data of this subtype begins with its length.
            let length = (subtype == Typed::OLD_BINARY).then(|| (bytes.len() as u32).to_le_bytes());
            Some((length.into_iter().flatten().chain(bytes.iter().copied()).collect(), 0))
        }
        _ => value.integer().map(|number| (number.to_le_bytes().to_vec(), if number < 0 { u8::MAX } else { 0 })),
    }
}
