//! Tables: rows as documents, and documents as rows.

use std::collections::HashMap;

use crate::document::compose::ObjectWriter;
use crate::document::json::{MAX_DEPTH, push_string};
use crate::document::names::shown;
use crate::document::value::{self, Kind};
use crate::error::{Error, Result};

/// Columns of one table.
const MOST: usize = 10_000;

/// How a column's cells are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Type {
    /// By how they look.
    Any,
    Text,
    Number,
    Bool,
}

/// The columns of a table that comes in, as members of a document.
#[derive(Debug)]
pub struct Columns(Vec<Member>);

/// What is a value in one row may be an object in another.
#[derive(Debug)]
struct Member {
    name: String,
    cell: Option<(usize, Type)>,
    members: Vec<Member>,
}

impl Columns {
    /// Names with dots make nested members. `types` is `age:number,zip:string`.
    ///
    /// # Errors
    /// `bad_request` for a name that is there twice.
    pub fn new<'n>(names: impl Iterator<Item = &'n str>, types: &str) -> Result<Columns> {
        let mut of = HashMap::new();
        for one in types.split(',').map(str::trim).filter(|one| !one.is_empty()) {
            let (name, kind) = one.rsplit_once(':').unwrap_or((one, ""));
            let kind = match kind.trim() {
                "string" | "text" => Type::Text,
                "number" => Type::Number,
                "boolean" | "bool" => Type::Bool,
                other => {
                    let other = shown(other);
                    return Err(Error::bad_request(format!("types: {other} is none of string, number, boolean")));
                }
            };
            of.insert(name.trim().to_owned(), kind);
        }
        let mut members = Vec::new();
        for (place, name) in names.enumerate() {
            if place == MOST {
                return Err(Error::too_large(format!("a table has {MOST} columns at most")));
            }
            if name.matches('.').count() >= MAX_DEPTH {
                let message = format!("the column {} is nested deeper than {MAX_DEPTH} levels", shown(name));
                return Err(Error::bad_request(message));
            }
            let usual = if name == "_id" { Type::Text } else { Type::Any };
            let kind = of.remove(name).unwrap_or(usual);
            put(&mut members, name, (place, kind))
                .ok_or_else(|| Error::bad_request(format!("the column {} is there twice", shown(name))))?;
        }
        match of.keys().min() {
            Some(name) => Err(Error::bad_request(format!("types: there is no column {}", shown(name)))),
            None => Ok(Columns(members)),
        }
    }

    /// A row as a document. Empty cells are left out.
    ///
    /// # Errors
    /// The cell that is not of its column's type.
    pub fn document<'c>(&self, cell: impl Fn(usize) -> Option<&'c str> + Copy) -> Result<Vec<u8>, String> {
        let mut out = Vec::with_capacity(256);
        write(&self.0, cell, &mut out)?;
        if out.is_empty() {
            out.extend_from_slice(b"{}");
        }
        Ok(out)
    }
}

fn put(members: &mut Vec<Member>, name: &str, cell: (usize, Type)) -> Option<()> {
    let (first, rest) = name.split_once('.').map_or((name, None), |(first, rest)| (first, Some(rest)));
    let at = members.iter().position(|known| known.name == first).unwrap_or_else(|| {
        members.push(Member { name: first.to_owned(), cell: None, members: Vec::new() });
        members.len() - 1
    });
    match rest {
        Some(rest) => put(&mut members[at].members, rest, cell),
        None => members[at].cell.replace(cell).is_none().then_some(()),
    }
}

/// Writes an object with those members that have a value; nothing where none has.
fn write<'c>(
    members: &[Member],
    cell: impl Fn(usize) -> Option<&'c str> + Copy,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let start = out.len();
    let mut object = ObjectWriter::new(out);
    let mut has_any = false;
    for Member { name, cell: own, members } in members {
        let mut nested = Vec::new();
        if !members.is_empty() {
            write(members, cell, &mut nested)?;
        }
        let text = own.and_then(|(place, kind)| Some((cell(place).filter(|text| !text.is_empty())?, kind)));
        match text {
            None if nested.is_empty() => continue,
            None => object.key(name).extend_from_slice(&nested),
            Some((text, _)) if !nested.is_empty() => {
                return Err(format!("{}: it is {} and has members as well", shown(name), shown(text)));
            }
            Some((text, kind)) => push_cell(text, kind, object.key(name))
                .map_err(|wanted| format!("{}: {} is no {wanted}", shown(name), shown(text)))?,
        }
        has_any = true;
    }
    object.end();
    if !has_any {
        out.truncate(start);
    }
    Ok(())
}

fn push_cell(text: &str, kind: Type, out: &mut Vec<u8>) -> Result<(), &'static str> {
    let is_number = || {
        // Blanks around it make a text of it.
        let (first, last) = (text.as_bytes().first(), text.as_bytes().last());
        first.is_some_and(|c| c.is_ascii_digit() || *c == b'-')
            && last.is_some_and(u8::is_ascii_digit)
            && crate::document::json::compact(text.as_bytes()).is_ok()
    };
    let is_word = matches!(text, "true" | "false");
    match kind {
        Type::Any if is_word || text == "null" || is_number() => out.extend_from_slice(text.as_bytes()),
        Type::Any | Type::Text => push_string(out, text),
        Type::Number if is_number() => out.extend_from_slice(text.as_bytes()),
        Type::Bool if is_word => out.extend_from_slice(text.as_bytes()),
        Type::Number => return Err("number"),
        Type::Bool => return Err("boolean"),
    }
    Ok(())
}

/// The columns that documents have, in the order in which they appear: the paths of all values that are no objects.
///
/// # Errors
/// The first that comes in the place of a document.
pub fn columns_of(documents: impl Iterator<Item = Result<impl AsRef<[u8]>>>) -> Result<Vec<String>> {
    fn look(value: &[u8], path: &str, known: &mut HashMap<String, ()>, columns: &mut Vec<String>) {
        for (name, member) in value::members(value) {
            let path = if path.is_empty() { name.into_owned() } else { format!("{path}.{name}") };
            let is_object = value::kind(member) == Kind::Object && value::members(member).next().is_some();
            if is_object {
                look(member, &path, known, columns);
            } else if columns.len() < MOST && known.insert(path.clone(), ()).is_none() {
                columns.push(path);
            }
        }
    }
    let (mut known, mut columns) = (HashMap::new(), Vec::new());
    for document in documents {
        look(document?.as_ref(), "", &mut known, &mut columns);
    }
    Ok(columns)
}

/// Which of these columns have others for members of what stands there.
pub fn are_parted(columns: &[String]) -> Vec<bool> {
    let is_below = |name: &str, other: &String| other.strip_prefix(name).is_some_and(|rest| rest.starts_with('.'));
    columns.iter().map(|name| columns.iter().any(|other| is_below(name, other))).collect()
}

/// What stands in a column. A name may have dots of its own, however deep it lies.
fn at<'d>(value: &'d [u8], column: &str) -> Option<&'d [u8]> {
    value::member(value, column).or_else(|| {
        let inside = |(name, member): (std::borrow::Cow<'_, str>, _)| {
            at(member, column.strip_prefix(&*name)?.strip_prefix('.')?)
        };
        value::members(value).find_map(inside)
    })
}

/// The cell of a document in a column. Where others have all that stands there, it is empty.
pub fn cell(document: &[u8], column: &str, columns: &[String], is_parted: bool) -> String {
    fn is_elsewhere(value: &[u8], path: &str, columns: &[String]) -> bool {
        let mut members = value::members(value).peekable();
        members.peek().is_some()
            && members.all(|(name, member)| {
                let path = format!("{path}.{name}");
                columns.contains(&path) || is_elsewhere(member, &path, columns)
            })
    }
    match at(document, column) {
        None => String::new(),
        Some(value) if is_parted && is_elsewhere(value, column, columns) => String::new(),
        Some(value) if value::kind(value) == Kind::String => value::text(value).into_owned(),
        Some(value) => String::from_utf8_lossy(value).into_owned(),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn row(names: &str, types: &str, cells: &str) -> Result<String, String> {
        let columns = Columns::new(names.split(','), types).map_err(|e| e.message().to_owned())?;
        let cells: Vec<&str> = cells.split(',').collect();
        let document = columns.document(|place| cells.get(place).copied())?;
        Ok(String::from_utf8(document).unwrap())
    }

    #[test]
    fn cells_are_what_they_look_like_unless_types_say_otherwise() {
        for (names, types, cells, want) in [
            ("a,b,c,d", "", "1.50,true,null,x", r#"{"a":1.50,"b":true,"c":null,"d":"x"}"#),
            ("a,b,c", "", "007,-1e3,", r#"{"a":"007","b":-1e3}"#),
            ("zip,n", "zip:string,n:number", "12345,7", r#"{"zip":"12345","n":7}"#),
            ("a.b,c,a.d", "", "1,2,3", r#"{"a":{"b":1,"d":3},"c":2}"#),
            ("a.b,c", "", ",2", r#"{"c":2}"#),
            ("a", "", "", "{}"),
            ("a", "", "NaN", r#"{"a":"NaN"}"#),
            ("_id,n", "", "1001,12 ", r#"{"_id":"1001","n":"12 "}"#),
            ("a,a.b", "", "null,", r#"{"a":null}"#),
            ("a,a.b", "", ",2", r#"{"a":{"b":2}}"#),
        ] {
            assert_eq!(row(names, types, cells).unwrap(), want);
        }
        for (names, types, cells, told) in [
            ("a", "a:number", "x", "is no number"),
            ("a,a", "", "1,2", "is there twice"),
            ("a,a.b", "", "1,2", "has members as well"),
            ("a", "b:number", "1", "no column"),
            ("a", "a:date", "1", "none of string"),
        ] {
            assert!(row(names, types, cells).unwrap_err().contains(told), "{names} {types}");
        }
    }

    #[test]
    fn documents_become_rows_and_rows_documents() {
        let documents: [&[u8]; 2] =
            [r#"{"_id":"a","n":1.50,"at":{"x":"ü,\"q\""}}"#, r#"{"_id":"b","tags":[1,"x"],"at":{}}"#]
                .map(str::as_bytes);
        let columns = columns_of(documents.into_iter().map(Ok)).unwrap();
        assert_eq!(columns, ["_id", "n", "at.x", "tags", "at"]);
        assert_eq!(are_parted(&columns), [false, false, false, false, true]);
        let cells: Vec<String> = columns.iter().map(|column| cell(documents[1], column, &columns, false)).collect();
        assert_eq!(cells, ["b", "", "", r#"[1,"x"]"#, "{}"]);
        assert_eq!(cell(documents[0], "at.x", &columns, false), "ü,\"q\"");
        assert_eq!(cell(documents[0], "at", &columns, true), "");
        assert_eq!(cell(documents[0], "at", &[], false), r#"{"x":"ü,\"q\""}"#);
        assert_eq!(cell(br#"{"hosts":{"example":0,"example.com":{"n":1}}}"#, "hosts.example.com.n", &[], false), "1");
        // What no other column has is not lost.
        assert_eq!(cell(br#"{"at":{"x":1,"y":2}}"#, "at", &columns, true), r#"{"x":1,"y":2}"#);
    }
}
