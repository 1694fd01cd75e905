//! The argument `partitionByFields` of `$fill` and `$densify`.

use bytes::Bytes;

use crate::document::json::push_string;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::path::Path;
use crate::document::projection::reshape::Shape;
use crate::document::sort;
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// A sort by the partitions needs one more path.
const MAX_FIELDS: usize = sort::MAX_SORT_PATHS - 1;

/// Reads the argument from the operand of a stage. No two of the paths overlap.
pub(super) fn parse(operand: Value<'_>, at: &ParseContext) -> Result<Vec<Path>> {
    let Some(list) = operand.member("partitionByFields").filter(|list| !list.is_null()) else { return Ok(Vec::new()) };
    let at = at.below("partitionByFields");
    if list.kind() != Kind::Array || list.elements().nth(MAX_FIELDS).is_some() {
        return Err(at.error(format!("expected an array of at most {MAX_FIELDS} paths, not {}", quoted(list))));
    }

    // An object in the key already contains the paths inside it.
    let mut paths: Vec<Path> = Vec::new();
    for element in list.elements() {
        let path = parse_path(element, &at)?;
        if !paths.iter().any(|known| contains(known, &path)) {
            paths.retain(|known| !contains(&path, known));
            paths.push(path);
        }
    }
    Ok(paths)
}

pub(super) fn parse_path(json: Value<'_>, at: &ParseContext) -> Result<Path> {
    if json.kind() != Kind::String {
        return Err(at.error(format!("expected a path such as \"a.b\", not {}", quoted(json))));
    }
    Path::parse(&json.text(), at.model).map_err(|error| at.error(error.message()))
}

/// Whether `inner` is `outer` or lies inside it.
pub(super) fn contains(outer: &Path, inner: &Path) -> bool {
    outer.common_depth(inner) == outer.names().len()
}

/// The expression that reduces a document to these paths, such as `{"a":{"b":"$a.b"}}`.
pub(super) fn key_expression(paths: &[Path], at: &ParseContext) -> Result<Bytes> {
    paths.iter().try_fold(Bytes::from_static(b"{}"), |object, path| {
        let mut reference = Vec::new();
        push_string(&mut reference, &format!("${}", path.text()));
        Shape::putting(path.clone(), at.model).apply(&object, Some(&reference), &at.text)
    })
}
