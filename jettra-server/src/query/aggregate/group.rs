//! `$group` and `$bucket`: one document for all those with an equal key.

use std::collections::HashMap;

use super::accumulator::{Accumulator, State};
use super::memory::Held;
use crate::document::compose::{self, ObjectWriter};
use crate::document::expression::{Evaluated, Expression};
use crate::document::filter::{Place, quoted};
use crate::document::names::shown;
use crate::document::value::{Kind, Value};
use crate::document::{date_literal, order_key};
use crate::error::{Error, Result};
use crate::query::collections::Documents;

/// Names and what is worked out for them.
type Fields = Box<[(Box<str>, Accumulator)]>;

/// Groups come out in the order in which their first documents came in, buckets in the order of their bounds.
#[derive(Debug, Clone)]
pub(super) struct Group {
    key: Expression,
    buckets: Option<Buckets>,
    fields: Fields,
}

#[derive(Debug, Clone)]
struct Buckets {
    /// Ascending; each is the start of a bucket, but for the last one.
    bounds: Box<[Box<[u8]>]>,
    /// The name of the bucket for all the rest.
    default: Option<Box<[u8]>>,
    /// Whether the bounds are date literals, so that date strings compare as instants.
    has_dates: bool,
    /// Where the stage stands.
    at: Box<str>,
}

struct Running {
    id: Box<[u8]>,
    states: Box<[State]>,
}

impl Group {
    /// That of `$group`.
    pub fn parse(json: Value<'_>, at: &Place) -> Result<Group> {
        let Some(key) = json.member("_id") else {
            return Err(at.error("a group needs an _id: an expression, or null for one group of all"));
        };
        let key = Expression::parse(key, &at.below("_id"))?;
        Ok(Group { key, buckets: None, fields: fields(json, at)? })
    }

    /// One group for each value of an expression, with its `count`; that of `$sortByCount`.
    pub fn counted(json: Value<'_>, at: &Place) -> Result<Group> {
        Ok(Group { key: Expression::parse(json, at)?, buckets: None, fields: fields(at.model.value(COUNT), at)? })
    }

    /// That of `$bucket`.
    pub fn bucket(json: Value<'_>, at: &Place) -> Result<Group> {
        if let Some((other, _)) =
            json.members().find(|(name, _)| !["groupBy", "boundaries", "default", "output"].contains(&&**name))
        {
            return Err(at.below(&other).error(format!(
                "$bucket has no argument {}; it takes groupBy, boundaries, default, output",
                shown(&other)
            )));
        }
        let key = json.member("groupBy").ok_or_else(|| at.error("$bucket needs groupBy"))?;
        let stored = |name: &str| {
            let stored = json.member(name).map(date_literal::stored);
            stored.transpose().map_err(|message| at.below(name).error(message))
        };
        let bounds: Box<[Box<[u8]>]> =
            at.model.value(&stored("boundaries")?.unwrap_or_default()).elements().map(Into::into).collect();
        let has_dates = json.member("boundaries").is_some_and(date_literal::occurs_in);
        let are_bounds = bounds.len() > 1 && bounds.windows(2).all(|pair| {
            matches!(pair, [a, b] if at.model.value(a).kind().is_comparable(at.model.value(b).kind()) && at.model.value(a).compare(at.model.value(b)).is_lt())
        });
        if !are_bounds {
            return Err(at
                .below("boundaries")
                .error("$bucket takes two boundaries or more, of one type, each greater than the one before"));
        }
        let default: Option<Box<[u8]>> = stored("default")?.map(Into::into);
        let buckets = Buckets { bounds, default, has_dates, at: (&*at.text).into() };
        if let Some(default) =
            buckets.default.as_deref().filter(|default| buckets.start(at.model.value(default)).is_some())
        {
            return Err(at
                .below("default")
                .error(format!("{} lies between the boundaries of $bucket", quoted(default))));
        }
        Ok(Group {
            key: Expression::parse(key, &at.below("groupBy"))?,
            buckets: Some(buckets),
            fields: fields(json.member("output").unwrap_or(at.model.value(COUNT)), &at.below("output"))?,
        })
    }

    pub fn run<'a>(&'a self, input: Documents<'a>, mut held: Held<'a>) -> Result<Documents<'a>> {
        let (mut places, mut groups): (HashMap<Box<[u8]>, usize>, Vec<Running>) = (HashMap::new(), Vec::new());
        let mut key = Vec::new();
        for document in input {
            let document = document?;
            let id = self.id(&document)?;
            let id = id.as_deref().unwrap_or(b"null");
            key.clear();
            order_key::push(&mut key, Some(id), false, self.key.model());
            let place = match places.get(&*key) {
                Some(place) => *place,
                None => {
                    held.take(
                        2 * key.len() + id.len() + size_of::<Running>() + 32 + self.fields.len() * size_of::<State>(),
                    )?;
                    places.insert(key.as_slice().into(), groups.len());
                    let states = self.fields.iter().map(|(_, accumulator)| accumulator.start()).collect();
                    groups.push(Running { id: id.into(), states });
                    groups.len() - 1
                }
            };
            let Some(group) = groups.get_mut(place) else { continue };
            for ((_, accumulator), state) in self.fields.iter().zip(&mut group.states) {
                let bytes = accumulator.add(state, &document)?;
                if bytes > 0 {
                    held.take(bytes)?;
                }
            }
        }
        drop(places);
        if self.buckets.is_some() {
            groups.sort_by(|a, b| self.key.model().value(&a.id).compare(self.key.model().value(&b.id)));
        }
        // What is held is given back after the last one.
        Ok(Box::new(groups.into_iter().map(move |group| {
            let mut out = Vec::with_capacity(64);
            let mut object = ObjectWriter::new(&mut out);
            object.key("_id").extend_from_slice(&group.id);
            for ((name, accumulator), state) in self.fields.iter().zip(&group.states) {
                accumulator.write(state, object.key(name))?;
            }
            object.end();
            compose::check_depth(&out).map_err(|error| super::placed(error, held.at()))?;
            Ok(out.into())
        })))
    }

    fn id<'a>(&'a self, document: &'a [u8]) -> Result<Evaluated<'a>> {
        let value = self.key.evaluate(document)?;
        let Some(buckets) = &self.buckets else { return Ok(value) };
        let start = value.as_deref().and_then(|value| buckets.start(self.key.model().value(value)));
        start.or(buckets.default.as_deref()).map(|id| Some(id.into())).ok_or_else(|| {
            let found = value.as_deref().map_or_else(|| "a missing value".to_owned(), quoted);
            Error::bad_request(format!("{found} is outside the boundaries: give $bucket a default"))
                .with("at", &*buckets.at)
        })
    }
}

impl Buckets {
    /// The start of the bucket that a value is in.
    fn start(&self, value: Value<'_>) -> Option<&[u8]> {
        let canonical = self.has_dates.then(|| date_literal::canonical(value));
        let value = canonical.as_deref().map_or(value, |canonical| value.model().value(canonical));
        let place = self.bounds.partition_point(|bound| value.model().value(bound).compare(value).is_le());
        let start = self.bounds.get(place.checked_sub(1)?)?;
        (place < self.bounds.len()).then_some(start)
    }
}

/// What is worked out where nothing else is said.
const COUNT: &[u8] = br#"{"count":{"$sum":1}}"#;

fn fields(json: Value<'_>, at: &Place) -> Result<Fields> {
    if json.kind() != Kind::Object {
        return Err(at.error(format!(
            "expected an object such as {{\"total\":{{\"$sum\":\"$amount\"}}}}, not {}",
            quoted(json)
        )));
    }
    let fields = json.members().filter(|(name, _)| name != "_id").map(|(name, accumulator)| {
        let here = at.below(&name);
        if name.contains('.') || name.starts_with('$') {
            return Err(here.error(format!(
                "{} is not a valid field of a group: its name cannot contain dots or start with $",
                shown(&name)
            )));
        }
        Ok((name.into(), Accumulator::parse(accumulator, &here)?))
    });
    fields.collect()
}
