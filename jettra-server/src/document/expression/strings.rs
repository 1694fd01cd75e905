//! String operators. Lengths and positions count code points, unless an operator is defined on bytes.

use std::borrow::Cow;
use std::collections::HashSet;

use super::Evaluated;
use super::arguments::{
    Arguments, MANY, Operator, Takes, count, integer, list, named, null, operator, owned, position, text, truth,
};
use super::bson_casts::{coerced_text, special_text};
use crate::document::ValueModel;
use crate::document::extended::nan;
use crate::document::json::push_string;
use crate::document::model::caused_by;
use crate::document::number::numeric::Numeric;
use crate::document::unicode;
use crate::document::value::Kind;
use crate::document::value::compose::{self, ArrayWriter, ObjectWriter};
use crate::error::{Result, ValueFault};

const TRIM: &[&str] = &["input", "chars"];
const REPLACE: &[&str] = &["input", "find", "replacement"];

pub(super) static OPERATORS: &[Operator] = &[
    list("$concat", 0, MANY, "Joins strings", joined),
    list("$toLower", 1, 1, "Lowercase", |args| text(&lowercase(&coerced(args, 0)?, args.model()))),
    list("$toUpper", 1, 1, "Uppercase", |args| text(&uppercase(&coerced(args, 0)?, args.model()))),
    list("$strcasecmp", 2, 2, "-1, 0 or 1, ignoring case", compare_ignoring_case),
    list("$substrCP", 3, 3, "`[string, start, length]`, in characters", part),
    list(
        "$substrBytes",
        3,
        3,
        "`[string, start, length]`, in UTF-8 bytes. A negative length means the rest",
        byte_part,
    ),
    list("$substr", 3, 3, "The same as `$substrBytes`", byte_part),
    list("$strLenCP", 1, 1, "The length in characters", |args| count(args.required_text(0)?.chars().count())),
    list("$strLenBytes", 1, 1, "The length in UTF-8 bytes", |args| count(args.required_text(0)?.len())),
    list("$indexOfCP", 2, 4, "`[string, part, start, end]`: the first occurrence in characters, or -1", index_of),
    list("$indexOfBytes", 2, 4, "`[string, part, start, end]`: the first occurrence in bytes, or -1", byte_index_of),
    list("$split", 2, 2, "`[string, separator]`: the array of parts", split),
    named("$trim", TRIM, 1, "Removes whitespace, or `chars`, at both ends", |args| trimmed(args, true, true)),
    named("$ltrim", TRIM, 1, "Trims the start", |args| trimmed(args, true, false)),
    named("$rtrim", TRIM, 1, "Trims the end", |args| trimmed(args, false, true)),
    named("$replaceOne", REPLACE, 3, "Replaces the first occurrence", |args| replaced(args, 1)),
    named("$replaceAll", REPLACE, 3, "Replaces every occurrence", |args| replaced(args, usize::MAX)),
    operator("$regexMatch", Takes::Pattern, "Whether the pattern matches", matches),
    operator("$regexFind", Takes::Pattern, "The first match as `{match, idx, captures}`, or null", find_first),
    operator("$regexFindAll", Takes::Pattern, "The array of all matches", find_all),
];

/// A string argument in which null counts as empty. A `bson` database also accepts numbers and dates.
fn coerced<'a>(args: Arguments<'a, '_>, n: usize) -> Result<Cow<'a, str>> {
    if args.model().is_json() {
        return Ok(args.text(n)?.unwrap_or_default());
    }
    Ok(match args.given(n)? {
        None => Cow::Borrowed(""),
        Some(json) if args.model().value(&json).kind() == Kind::String => {
            args.model().value(&json).text().into_owned().into()
        }
        Some(json) if nan::is_special(&json) && args.follows_mongodb() => "NaN".into(),
        Some(json) => {
            let value = args.model().value(&json);
            let text = coerced_text(value).or_else(|| special_text(value).filter(|_| args.follows_mongodb()));
            text.ok_or_else(|| args.wrong("strings", Some(&json)))?.into()
        }
    })
}

fn uppercase(text: &str, model: ValueModel) -> String {
    if model.is_bson() { text.to_ascii_uppercase() } else { unicode::uppercase(text) }
}

fn lowercase(text: &str, model: ValueModel) -> String {
    if model.is_bson() { text.to_ascii_lowercase() } else { unicode::lowercase(text) }
}

fn joined<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let mut all = String::new();
    for n in 0..args.count() {
        let Some(part) = args.text(n)? else { return null() };
        all.push_str(&part);
        compose::check_length(all.len())?;
    }
    text(&all)
}

/// `$substrCP`: takes a string, a start and a length, both in code points.
fn part<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let whole = coerced(args, 0)?;
    let (start, length) = (args.index(1, 0)?, args.index(2, 0)?);
    text(&whole.chars().skip(start).take(length).collect::<String>())
}

fn split<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (whole, separator) = match args.text(0) {
        // A null operand hides the type of the other.
        Ok(None) if args.follows_mongodb() => return args.value(1).and_then(|_| null()),
        Err(error)
            if error.location() == Some(&*args.call.at) && args.follows_mongodb() && args.given(1)?.is_none() =>
        {
            return null();
        }
        whole => (whole?, args.text(1)?),
    };
    let (Some(whole), Some(separator)) = (whole, separator) else { return null() };

    if separator.is_empty() {
        return Err(args.error("requires a non-empty separator"));
    }
    let mut out = Vec::with_capacity(whole.len() + 16);
    let mut array = ArrayWriter::new(&mut out);
    whole.split(&*separator).for_each(|part| push_string(array.element(), part));
    array.end();
    Ok(Some(Cow::Owned(out)))
}

fn compare_ignoring_case<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    integer(uppercase(&coerced(args, 0)?, args.model()).cmp(&uppercase(&coerced(args, 1)?, args.model())) as i64)
}

/// The start and the length of `$substrBytes`.
fn byte_range(args: Arguments<'_, '_>) -> Result<(usize, i64)> {
    let no_length = || args.error("requires a length");
    if !args.follows_mongodb() {
        return Ok((args.index(1, 0)?, args.whole(2)?.ok_or_else(no_length)?));
    }

    let Some(Ok(start)) = args.number(1)?.and_then(Numeric::coerced).map(usize::try_from) else {
        return Err(args.wrong("non-negative integers", args.value(1)?.as_deref()));
    };
    let length = match args.number(2)? {
        Some(Numeric::Decimal(length)) if length.is_nan() => Some(-1),
        length => length.and_then(Numeric::coerced),
    };
    Ok((start, length.ok_or_else(no_length)?))
}

fn byte_part<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let whole = coerced(args, 0)?;
    let (start, length) = byte_range(args)?;
    let start = start.min(whole.len());
    let end = usize::try_from(length).map_or(whole.len(), |length| start.saturating_add(length).min(whole.len()));
    let cause =
        if whole.is_char_boundary(start) { ValueFault::EndsInsideCharacter } else { ValueFault::StartsInsideCharacter };
    text(
        whole.get(start..end).ok_or_else(|| {
            caused_by(args.error("would split a UTF-8 character: use $substrCP"), cause, args.model())
        })?,
    )
}

fn index_of<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(whole) = args.text(0)? else { return null() };
    let (wanted, start, end) = (args.required_text(1)?, args.index(2, 0)?, args.index(3, usize::MAX)?);
    let rest =
        whole.char_indices().map(|(offset, _)| offset).chain([whole.len()]).nth(start).map(|from| &whole[from..]);
    let found = rest.and_then(|rest| Some(start + rest[..rest.find(&*wanted)?].chars().count()));
    if wanted.is_empty() && !whole.is_empty() && args.follows_mongodb() {
        return position(found.filter(|found| *found < end && rest != Some("")));
    }

    // Unlike in `$indexOfBytes`, only the start of the match must precede `end`.
    position(found.filter(|found| found + usize::from(!wanted.is_empty()) <= end))
}

fn byte_index_of<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(whole) = args.text(0)? else { return null() };
    let (wanted, start, end) = (args.required_text(1)?, args.index(2, 0)?, args.index(3, usize::MAX)?);
    let from = (start..=whole.len()).find(|offset| whole.is_char_boundary(*offset));
    let found = from.and_then(|from| Some(from + whole[from..].find(&*wanted)?));
    position(found.filter(|found| found + wanted.len() <= end))
}

fn trimmed<'a>(args: Arguments<'a, '_>, at_start: bool, at_end: bool) -> Result<Evaluated<'a>> {
    let Some(whole) = args.text(0)? else { return null() };
    let chars: Option<HashSet<char>> = args.text(1)?.map(|chars| chars.chars().collect());
    if chars.is_none() && args.is_written(1) {
        return null();
    }

    // MongoDB's list of whitespace is shorter than Unicode's.
    let is_kept = |c: char| (c == '\u{85}' || c > '\u{200a}') && args.follows_mongodb();
    let is_removed = |c: char| match &chars {
        Some(chars) => chars.contains(&c),
        None => c == '\0' || (unicode::is_whitespace(c) && !is_kept(c)),
    };
    text(trim_ends(&whole, at_start, at_end, is_removed))
}

pub(super) fn trim_ends(whole: &str, at_start: bool, at_end: bool, is_removed: impl Fn(char) -> bool) -> &str {
    let rest = if at_start { whole.trim_start_matches(&is_removed) } else { whole };
    if at_end { rest.trim_end_matches(is_removed) } else { rest }
}

fn replaced<'a>(args: Arguments<'a, '_>, limit: usize) -> Result<Evaluated<'a>> {
    let (Some(whole), Some(old), Some(new)) = (args.text(0)?, args.text(1)?, args.text(2)?) else { return null() };
    compose::check_length(whole.matches(&*old).take(limit).count().saturating_mul(new.len()))?;
    text(&whole.replacen(&*old, &new, limit))
}

fn matches<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (Some(input), Some(pattern)) = (args.text(0)?, args.pattern()?) else { return truth(false) };
    truth(pattern.finds(&input)?)
}

fn find_first<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let found = found(args, 1)?;
    if found.is_empty() { null() } else { owned(found) }
}

fn find_all<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    owned([b"[".as_slice(), &found(args, usize::MAX)?, b"]"].concat())
}

/// Up to `limit` matches as JSON objects, separated by commas.
fn found(args: Arguments<'_, '_>, limit: usize) -> Result<Vec<u8>> {
    let mut out = Vec::new();
    let (Some(input), Some(pattern)) = (args.text(0)?, args.pattern()?) else { return Ok(out) };
    if !pattern.finds(&input)? {
        return Ok(out);
    }
    let (mut offset, mut index, mut next) = (0, 0, 0);
    for _ in 0..limit {
        let Some(captures) = pattern.groups(&input, next)? else { break };
        let [Some(whole), captures @ ..] = &captures[..] else { break };
        // Each search may scan the rest of the input, so finding all matches can be quadratic.
        args.scope.note((input.len() - offset) / 4)?;
        index += input.get(offset..whole.start).unwrap_or_default().chars().count();
        offset = whole.start;
        if !out.is_empty() {
            out.push(b',');
        }
        let mut object = ObjectWriter::new(&mut out);
        push_string(object.key("match"), input.get(whole.clone()).unwrap_or_default());
        object.key("idx").extend_from_slice(index.to_string().as_bytes());
        let mut groups = ArrayWriter::new(object.key("captures"));
        for group in captures {
            match group {
                Some(group) => push_string(groups.element(), input.get(group.clone()).unwrap_or_default()),
                None => groups.push(b"null"),
            }
            compose::check_length(groups.bytes())?;
        }
        groups.end();
        object.end();
        compose::check_length(out.len())?;
        // As in MongoDB, the search skips a character after an empty match, and never resumes at the end.
        let skipped = input[whole.end..].chars().next().filter(|_| whole.is_empty());
        next = whole.end + skipped.map_or(0, char::len_utf8);
        if next == input.len() {
            break;
        }
    }
    Ok(out)
}
