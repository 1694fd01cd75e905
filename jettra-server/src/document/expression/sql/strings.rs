//! Functions of text. Positions and lengths count characters.

use std::collections::{HashMap, HashSet};

use super::arrays::join;
use super::cast::text_of;
use super::operands::{Operands, Returned};
use crate::document::expression::Evaluated;
use crate::document::expression::arguments::{Arguments, array, count, text, truth};
use crate::document::expression::strings::trim_ends;
use crate::document::json::push_string;
use crate::document::value::Kind;
use crate::document::value::compose;
use crate::error::Result;

pub(super) fn lower(args: &Operands<'_>) -> Returned {
    text(&args.text(0)?.to_lowercase())
}

pub(super) fn upper(args: &Operands<'_>) -> Returned {
    text(&args.text(0)?.to_uppercase())
}

pub(super) fn length(args: &Operands<'_>) -> Returned {
    if args.value(0).kind() == Kind::Array {
        return Err(args.error("takes text, not an array; use CARDINALITY"));
    }
    count(args.text(0)?.chars().count())
}

pub(super) fn substring(args: &Operands<'_>) -> Returned {
    let whole = args.text(0)?;
    let start = args.integer(1)?;
    let length = if args.has(2) { Some(args.integer(2)?) } else { None };

    let end = match length {
        Some(..0) => return Err(args.error("does not take a negative length")),
        Some(count) => start.saturating_add(count),
        None => i64::MAX,
    };
    let skipped = start.max(1) - 1;
    let taken = (end.max(1) - 1).saturating_sub(skipped).max(0);
    text(&whole.chars().skip(skipped as usize).take(taken as usize).collect::<String>())
}

pub(super) fn trim(args: &Operands<'_>, at_start: bool, at_end: bool) -> Returned {
    let characters: HashSet<char> = if args.has(1) { args.text(1)?.chars().collect() } else { [' '].into() };
    text(trim_ends(&args.text(0)?, at_start, at_end, |c| characters.contains(&c)))
}

pub(super) fn concat(args: &Operands<'_>) -> Returned {
    let mut joined = String::new();
    for n in 0..args.values.len() {
        match args.value(n).kind() {
            Kind::Number | Kind::False | Kind::True | Kind::Date | Kind::ObjectId => {
                joined.push_str(&text_of(args.value(n)))
            }
            _ => joined.push_str(&args.text(n)?),
        }
        compose::check_length(joined.len())?;
    }
    text(&joined)
}

pub(super) fn replace(args: &Operands<'_>) -> Returned {
    let whole = args.text(0)?;
    let old = args.text(1)?;
    let new = args.text(2)?;
    if old.is_empty() {
        return text(&whole);
    }
    let count = whole.matches(&*old).count();
    compose::check_length((whole.len() - count * old.len()).saturating_add(count.saturating_mul(new.len())))?;
    text(&whole.replace(&*old, &new))
}

pub(super) fn concat_separated<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(separator) = args.value(0)? else { return Ok(None) };

    let mut values = Vec::new();
    let mut bytes = 0;
    for value in (1..args.count()).filter_map(|n| args.value(n).transpose()) {
        let value = value?;
        bytes += value.len();
        compose::check_length(bytes)?;
        values.push(value);
    }

    let parts = values.iter().map(|value| (args.model().value(value), args.model().value(&separator)));
    text(&join(parts)?.unwrap_or_default())
}

pub(super) fn position(args: &Operands<'_>) -> Returned {
    let whole = args.text(0)?;
    count(whole.find(&*args.text(1)?).map_or(0, |start| whole[..start].chars().count() + 1))
}

pub(super) fn starts_with(args: &Operands<'_>) -> Returned {
    truth(args.text(0)?.starts_with(&*args.text(1)?))
}

/// `LEFT` and `RIGHT`. A negative count is the number of characters to leave out.
pub(super) fn end(args: &Operands<'_>, is_left: bool) -> Returned {
    let whole = args.text(0)?;
    let length = whole.chars().count() as i64;
    let wanted = args.integer(1)?.clamp(-length, length);

    let taken = if wanted < 0 { length + wanted } else { wanted };
    let skipped = if is_left { 0 } else { length - taken };
    text(&whole.chars().skip(skipped as usize).take(taken as usize).collect::<String>())
}

pub(super) fn pad(args: &Operands<'_>, is_left: bool) -> Returned {
    let length = usize::try_from(args.integer(1)?).unwrap_or(0);
    compose::check_length(length)?;

    let kept: String = args.text(0)?.chars().take(length).collect();
    let fill = if args.has(2) { args.text(2)? } else { " ".into() };
    let padding: String = fill.chars().cycle().take(length - kept.chars().count()).collect();
    compose::check_length(padding.len() + kept.len())?;
    text(&if is_left { [padding, kept] } else { [kept, padding] }.concat())
}

pub(super) fn repeat(args: &Operands<'_>) -> Returned {
    let part = args.text(0)?;
    let times = usize::try_from(args.integer(1)?).unwrap_or(0);
    compose::check_length(part.len().max(1).saturating_mul(times))?;
    text(&part.repeat(times))
}

pub(super) fn reverse(args: &Operands<'_>) -> Returned {
    text(&args.text(0)?.chars().rev().collect::<String>())
}

pub(super) fn capitalize(args: &Operands<'_>) -> Returned {
    let mut out = String::new();
    let mut is_in_word = false;
    for character in args.text(0)?.chars() {
        if is_in_word {
            out.extend(character.to_lowercase());
        } else {
            out.extend(character.to_uppercase());
        }
        is_in_word = character.is_alphanumeric();
    }
    text(&out)
}

pub(super) fn translate(args: &Operands<'_>) -> Returned {
    let targets = args.text(2)?;
    let mut targets = targets.chars();
    let mut replacements = HashMap::new();
    for source in args.text(1)?.chars() {
        let target = targets.next();
        replacements.entry(source).or_insert(target);
    }

    let replaced = |character| replacements.get(&character).copied().unwrap_or(Some(character));
    let out: String = args.text(0)?.chars().filter_map(replaced).collect();
    compose::check_length(out.len())?;
    text(&out)
}

/// An empty separator does not split.
fn split<'t>(whole: &'t str, separator: &'t str) -> impl Iterator<Item = &'t str> {
    whole.splitn(if separator.is_empty() { 1 } else { usize::MAX }, separator)
}

pub(super) fn split_part(args: &Operands<'_>) -> Returned {
    let whole = args.text(0)?;
    let separator = args.text(1)?;
    let index = match args.integer(2)? {
        0 => return Err(args.error("counts parts from 1, or from -1 at the end")),
        position @ 1.. => position - 1,
        position => split(&whole, &separator).count() as i64 + position,
    };

    let part = usize::try_from(index).ok().and_then(|index| split(&whole, &separator).nth(index));
    text(part.unwrap_or_default())
}

pub(super) fn to_array(args: &Operands<'_>) -> Returned {
    let whole = args.text(0)?;
    let separator = args.text(1)?;
    array(split(&whole, &separator).filter(|_| !whole.is_empty()).map(|part| {
        let mut json = Vec::new();
        push_string(&mut json, part);
        json
    }))
}

/// Whether a regular expression matches.
pub(super) fn matches<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    // Both are evaluated first, so that a missing pattern does not hide an error in the value.
    let pattern = args.pattern()?;
    let value = args.value(0)?;
    let Some(pattern) = pattern else { return Ok(None) };
    let Some(value) = value else { return Ok(None) };

    let subject = Operands { name: "a regular expression", values: vec![value], model: args.model() };
    truth(pattern.finds(&subject.text(0)?)?)
}
