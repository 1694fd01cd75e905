//! `$toHashedIndexKey`: the hash that MongoDB's hashed indexes use, by which programs partition their data.

use md5::{Digest as _, Md5};

use super::Evaluated;
use super::arguments::{Arguments, number};
use crate::document::extended::Typed;
use crate::document::number::numeric::Numeric;
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// The seed, and the type that ends an object.
const ZERO: [u8; 4] = [0; 4];

pub(super) fn hashed_key<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let json = args.value(0)?;
    let value = args.model().value(json.as_deref().unwrap_or(b"null"));

    let mut hasher = Md5::new().chain_update(ZERO);
    add(&mut hasher, None, value).ok_or_else(|| args.wrong("values without deprecated types", Some(&value)))?;

    let digest = hasher.finalize();
    number(Numeric::long(i64::from_le_bytes(std::array::from_fn(|n| digest[n])), args.model()))
}

/// Recursion is limited by the depth of checked JSON.
fn add(hasher: &mut Md5, name: Option<&str>, value: Value<'_>) -> Option<()> {
    let (rank, content) = rank_and_content(value)?;
    hasher.update(rank.to_le_bytes());
    if let Some(name) = name {
        hasher.update(name);
        hasher.update([0]);
    }

    for (name, member) in value.members() {
        add(hasher, Some(&name), member)?;
    }
    for (position, element) in value.elements().enumerate() {
        add(hasher, Some(&position.to_string()), element)?;
    }
    hasher.update(content);
    Some(())
}

/// MongoDB's number for the position of the type in the sort order, and the BSON of a scalar.
fn rank_and_content(value: Value<'_>) -> Option<(i32, Vec<u8>)> {
    let length = |bytes: usize| (bytes as u32).to_le_bytes();
    let string = |text: &str| [&length(text.len() + 1)[..], text.as_bytes(), b"\0"].concat();

    Some(match (value.kind(), Typed::parse(value.bytes())) {
        (Kind::MinKey, _) => (-1, Vec::new()),
        (Kind::Null, _) => (5, Vec::new()),
        // This one double overflows in MongoDB's conversion.
        (Kind::Number, Some(Typed::Double(double))) if double == i64::MAX as f64 => (10, i64::MIN.to_le_bytes().into()),
        (Kind::Number, _) => (10, value.coerced_integer()?.to_le_bytes().into()),
        (Kind::String, _) => (15, string(&value.text())),
        (Kind::Object, _) => (20, ZERO.into()),
        (Kind::Array, _) => (25, ZERO.into()),
        (_, Some(Typed::Binary { subtype, bytes })) if subtype != Typed::OLD_BINARY => {
            (30, [&length(bytes.len())[..], &[subtype], &bytes].concat())
        }
        (_, Some(Typed::ObjectId(id))) => (35, id.bytes().into()),
        (Kind::False | Kind::True, _) => (40, vec![u8::from(value == b"true")]),
        (_, Some(Typed::Date(ms))) => (45, ms.to_le_bytes().into()),
        (_, Some(Typed::Timestamp { seconds, increment })) => (47, [increment, seconds].map(u32::to_le_bytes).concat()),
        (_, Some(Typed::Regex { pattern, options })) => (50, format!("{pattern}\0{options}\0").into_bytes()),
        (_, Some(Typed::Code { code, scope: None })) => (60, string(&code)),
        (Kind::MaxKey, _) => (127, Vec::new()),
        _ => return None,
    })
}
