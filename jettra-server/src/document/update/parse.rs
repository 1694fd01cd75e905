//! From JSON to what happens at which place. Nothing is ignored, and no place is changed twice.

use super::arrays::{Addition, Push, Removal};
use super::{Action, Change, Changes, Form, Limit, MAX_OPERANDS, Update};
use crate::document::decimal::Decimal;
use crate::document::filter::{Place, quoted, unknown};
use crate::document::names::shown;
use crate::document::path::Path;
use crate::document::value::{self, Kind};
use crate::document::{date_literal, json};
use crate::error::{Error, Result};

const OPERATORS: [&str; 13] = [
    "$set",
    "$unset",
    "$inc",
    "$mul",
    "$min",
    "$max",
    "$rename",
    "$push",
    "$addToSet",
    "$pull",
    "$pop",
    "$currentDate",
    "$setOnInsert",
];

impl Update {
    /// Parses an update: an object of operators, or a document that replaces the old one.
    ///
    /// # Errors
    /// `bad_request`, with the place as `at`.
    pub fn parse(text: &[u8]) -> Result<Update> {
        let json =
            json::compact(text).map_err(|error| Error::bad_request(format!("the update is not JSON: {error}")))?;
        match value::kind(&json) {
            Kind::Object => {}
            Kind::Array => {
                return Err(Error::bad_request("an update is an object; pipelines are not served as updates"));
            }
            _ => return Err(Error::bad_request(format!("an update is a JSON object, not {}", quoted(&json)))),
        }
        if !value::members(&json).any(|(name, _)| name.starts_with('$')) {
            return Ok(Update(Form::Replacement(json.into())));
        }
        let top = Place::default();
        let mut changes = Changes::default();
        for (name, operand) in value::members(&json) {
            let here = top.below(&name);
            if !name.starts_with('$') {
                let message = format!(
                    "{} stands beside operators: write {{\"$set\":{{…}}}}, or a whole document without operators",
                    shown(&name)
                );
                return Err(here.error(message));
            }
            if !OPERATORS.contains(&&*name) {
                return Err(unknown(&name, &top, &here, &OPERATORS));
            }
            if value::kind(operand) != Kind::Object {
                return Err(
                    here.error(format!("{name} takes an object such as {{\"path\":…}}, not {}", quoted(operand)))
                );
            }
            if value::members(operand).nth(MAX_OPERANDS).is_some() {
                return Err(
                    here.error(format!("{name} has more than {MAX_OPERANDS} paths: replace the document instead"))
                );
            }
            for (path, operand) in value::members(operand) {
                let here = here.below(&path);
                let path = parse_path(&path).map_err(|error| here.error(error.message()))?;
                if name == "$rename" {
                    let to = (value::kind(operand) == Kind::String).then(|| parse_path(&value::text(operand)));
                    let to = to.unwrap_or_else(|| {
                        Err(Error::bad_request(format!("$rename takes a path as text, not {}", quoted(operand))))
                    });
                    let to = to.map_err(|error| here.error(error.message()))?;
                    changes.insert(&to, &here.text, Action::MovedFrom(path.clone()))?;
                    changes.insert(&path, &here.text, Action::MovedAway)?;
                } else {
                    changes.insert(&path, &here.text, action(&name, operand, &here)?)?;
                }
            }
        }
        Ok(Update(Form::Changes(changes)))
    }
}

fn parse_path(text: &str) -> Result<Path> {
    if text.split('.').any(|name| name == "$" || name.starts_with("$[")) {
        return Err(Error::bad_request(format!(
            "{}: the positional operator $ is not served; name the place, such as lines.0.sku",
            shown(text)
        )));
    }
    Path::parse(text)
}

fn limit(operand: &[u8], at: &Place) -> Result<Limit> {
    if !date_literal::occurs_in(operand) {
        return Ok(Limit { value: operand.into(), has_date: false });
    }
    Ok(Limit { value: date_literal::stored(operand).map_err(|message| at.error(message))?.into(), has_date: true })
}

fn action(name: &str, operand: &[u8], at: &Place) -> Result<Action> {
    let number = || {
        if value::kind(operand) != Kind::Number {
            return Err(at.error(format!("{name} takes a number, not {}", quoted(operand))));
        }
        Decimal::of(operand).map_err(|error| at.error(error.message()))
    };
    Ok(match name {
        "$set" => Action::Set(operand.into()),
        "$setOnInsert" => Action::SetOnInsert(operand.into()),
        "$unset" => Action::Unset,
        "$inc" => Action::Increase { by: number()?, written: operand.into() },
        "$mul" => Action::Multiply { by: number()? },
        "$min" => Action::Least(limit(operand, at)?),
        "$max" => Action::Greatest(limit(operand, at)?),
        "$push" => Action::Push(Push::parse(operand, at)?),
        "$addToSet" => Action::AddToSet(Addition::parse(operand, at)?),
        "$pull" => Action::Pull(Removal::parse(operand, at)?),
        "$pop" => match operand {
            b"1" => Action::Pop { first: false },
            b"-1" => Action::Pop { first: true },
            _ => return Err(at.error(format!("$pop takes 1 (the last) or -1 (the first), not {}", quoted(operand)))),
        },
        _ => match operand {
            b"true" | br#"{"$type":"date"}"# => Action::Now { in_ms: false },
            br#"{"$type":"timestamp"}"# => Action::Now { in_ms: true },
            _ => {
                let message =
                    "$currentDate takes true (a date as text) or {\"$type\":\"timestamp\"} (milliseconds since 1970)";
                return Err(at.error(format!("{message}, not {}", quoted(operand))));
            }
        },
    })
}

impl Changes {
    /// Notes what happens at a path; `at` says where the operator stands.
    pub(super) fn insert(&mut self, path: &Path, at: &str, action: Action) -> Result<()> {
        let twice = || {
            Error::bad_request(format!("{path} is changed twice, itself or inside: name each place once"))
                .with("at", at)
        };
        let (mut changes, mut action) = (self, Some(action));
        let mut names = path.names().peekable();
        while let Some(name) = names.next() {
            let known = changes.places.get(name).copied();
            if names.peek().is_none() {
                let (None, Some(action)) = (known, action.take()) else { return Err(twice()) };
                changes.add(name, Change::Here { at: at.into(), action });
                return Ok(());
            }
            let place = known.unwrap_or_else(|| changes.add(name, Change::Inside(Changes::default())));
            changes = match changes.list.get_mut(place) {
                Some((_, Change::Inside(inside))) => inside,
                _ => return Err(twice()),
            };
        }
        Ok(())
    }

    fn add(&mut self, name: &str, change: Change) -> usize {
        self.list.push((name.into(), change));
        self.places.insert(name.into(), self.list.len() - 1);
        self.list.len() - 1
    }
}
