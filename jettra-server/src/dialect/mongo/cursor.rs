//! The methods that follow a query, such as `sort()` and `explain()`.

use super::call::{Call, index_choice};
use super::options::Options;
use super::unsupported::look_up;
use crate::dialect::action::Action;
use crate::dialect::operation::{IndexChoice, Statement};
use crate::dialect::text::SourcePosition;
use crate::document::parsing::table::{Entry, entry};
use crate::document::value::Kind;
use crate::document::{Sort, ValueModel};
use crate::error::{Error, Result};
use crate::query::logical::Scan;

type CursorMethod = fn(&mut Call, &mut Chain) -> Result<()>;

pub(super) static CURSOR_METHODS: &[Entry<CursorMethod>] = &[
    entry("sort", "`({path: 1 or -1, …})`", |call, chain| {
        chain.set(call, Kind::Object, "an object such as {age: -1}")
    }),
    entry("collation", "`({locale, …})`: the [collation](../guide/collations.md)", |call, chain| {
        chain.set(call, Kind::Object, "an object such as {locale: \"en\"}")
    }),
    entry("skip", "`(n)`", number),
    entry("limit", "`(n)`; 0 means no limit", number),
    entry("projection", "`(projection)`", |call, chain| chain.set(call, Kind::Object, "an object such as {name: 1}")),
    entry("hint", "`(name or keys)`: uses this index, or fails if it cannot serve the query", hint),
    entry("min", "`({path: value, …})`: starts at this key of the hinted index", key_bound),
    entry("max", "`({path: value, …})`: ends before this key of the hinted index", key_bound),
    entry("returnKey", "`(enabled?)`: returns index keys instead of documents", switch),
    entry("showRecordId", "`(enabled?)`: adds `$recordId`, a hash of `_id`", switch),
    entry("maxTimeMS", "`(n)`: the time limit. Also after `aggregate`", number),
    entry(
        "explain",
        "`(verbosity?)`: runs the query and returns its [plan](../guide/queries.md#explain). Also before or after \
         other methods that search",
        |call, _| verbosity(call),
    ),
    entry("count", "`()`: the number of matching documents. Not allowed with `skip` or `limit`", |_, _| Ok(())),
    entry("size", "`()`: the number of documents after `skip` and `limit`", |_, _| Ok(())),
    entry("itcount", "The same as `size`", |_, _| Ok(())),
    entry("batchSize", "`(n)`: has no effect. Also after `aggregate`", |call, _| {
        call.value(&[Kind::Number], "a number").map(drop)
    }),
    entry("comment", "`(text)`: has no effect", |call, _| call.text("a comment").map(drop)),
    entry("allowDiskUse", "`(true?)`: has no effect, since a large sort always uses the disk", |call, _| {
        call.optional(&[Kind::True], "true").map(drop)
    }),
    entry("allowPartialResults", "`()`: has no effect, since every node has all data", |_, _| Ok(())),
    entry("noCursorTimeout", "`()`: has no effect; a cursor closes after 10 idle minutes", |_, _| Ok(())),
    entry("toArray", "`()`: has no effect, since the result is an array. Also after `aggregate`", |_, _| Ok(())),
    entry("pretty", "`()`: has no effect. Also after `aggregate`", |_, _| Ok(())),
];

const COUNTS: [&str; 3] = ["count", "size", "itcount"];

/// The cursor methods of a statement.
pub(super) struct Chain {
    pub options: Options,
    /// Unlike the option `hint`, the method requires its index, and changes neither the result nor its order.
    required_index: Option<IndexChoice>,
    seen: Vec<(String, SourcePosition)>,
    /// Set by `explain()`: the error for a statement that cannot be explained.
    explain_error: Option<Error>,
}

impl Chain {
    pub fn new(model: ValueModel) -> Chain {
        Chain { options: Options::new(model), required_index: None, seen: Vec::new(), explain_error: None }
    }

    /// Applies the `explain()` that precedes `query`.
    pub fn explain_before(&mut self, explain: Call, query: &Call) -> Result<()> {
        self.add(explain, query)?;
        self.explain_error = Some(query.place.error(format!("{} is not supported after explain()", query.method)));
        Ok(())
    }

    /// Applies a method that follows `query`.
    pub fn add(&mut self, mut call: Call, query: &Call) -> Result<()> {
        let name = call.method.clone();
        let receiver = COUNTS.into_iter().find(|count| self.place_of(count).is_some()).unwrap_or(&query.method);
        let misplaced = || call.place.error(format!("{name} is not supported after {receiver}()"));
        match (receiver, &*name) {
            ("find", _) if self.place_of(&name).is_some() => {
                return Err(call.place.error(format!("{name}() is called twice")));
            }
            (_, "explain") => self.explain_error = Some(misplaced()),
            ("find", _) | ("aggregate", "toArray" | "pretty" | "maxTimeMS" | "batchSize") => {}
            _ => return Err(misplaced()),
        }

        look_up(CURSOR_METHODS, "", &call)?(&mut call, self)?;
        if self.place_of(&name).is_none() {
            self.seen.push((name, call.place));
        }
        call.end()
    }

    /// Applies the methods that are not options to the parsed `query`.
    pub fn finish(mut self, action: Action, query: &Call) -> Result<Action> {
        let Action::Operation(mut statement, _) = action else { return self.explain_error.map_or(Ok(action), Err) };

        if let Statement::Find(find) = &mut *statement {
            if let Some(index) = self.required_index.take() {
                find.scan.hint = Some(index);
                find.scan.is_hint_optional = false;
            }
            if let Some(scan) = self.counted(&find.scan)? {
                *statement = Statement::Count(scan);
            }
        }

        if let Some(error) = self.explain_error {
            if !statement.is_explainable() {
                return Err(error);
            }
            statement = Box::new(Statement::Explain(statement));
        }
        Ok(Action::Operation(statement, query.settings))
    }

    /// The scan to count, if a method requests that.
    fn counted(&self, scan: &Scan) -> Result<Option<Scan>> {
        // MongoDB's shells disagree on whether `count()` applies `skip` and `limit`.
        if let Some(place) = self.place_of("count").filter(|_| scan.offset > 0 || scan.limit.is_some()) {
            return Err(place.error("count() cannot follow skip() or limit(): remove them, or use size()"));
        }
        let is_counted = COUNTS.iter().any(|count| self.place_of(count).is_some());
        Ok(is_counted.then(|| Scan { sort: Sort::by_id(scan.filter.model()), ..scan.clone() }))
    }

    fn place_of(&self, method: &str) -> Option<SourcePosition> {
        self.seen.iter().find(|(name, _)| name == method).map(|(_, place)| *place)
    }

    /// Sets the option that has the name of the method.
    fn set(&mut self, call: &mut Call, kind: Kind, wanted: &str) -> Result<()> {
        let value = call.value(&[kind], wanted)?;
        self.options.set(&call.method, value);
        Ok(())
    }
}

fn number(call: &mut Call, chain: &mut Chain) -> Result<()> {
    chain.set(call, Kind::Number, "a number")
}

fn key_bound(call: &mut Call, chain: &mut Chain) -> Result<()> {
    chain.set(call, Kind::Object, "an object such as {age: 18}")
}

fn switch(call: &mut Call, chain: &mut Chain) -> Result<()> {
    let value = call.optional(&[Kind::True, Kind::False], "true or false")?;
    chain.options.set(&call.method, value.unwrap_or_else(|| call.implied(true)));
    Ok(())
}

fn hint(call: &mut Call, chain: &mut Chain) -> Result<()> {
    let index = call.value(&[Kind::String, Kind::Object], "a name or the keys")?;
    if call.model.value(&index.1).member("$natural").is_some() {
        chain.options.set("hint", index);
    } else {
        chain.required_index = Some(index_choice(&index, call.model)?);
    }
    Ok(())
}

/// Checks the argument of `explain`. Every verbosity gives the full report.
fn verbosity(call: &mut Call) -> Result<()> {
    const WANTED: &str = r#""queryPlanner", "executionStats" or "allPlansExecution""#;
    let Some((place, json)) = call.optional(&[Kind::String, Kind::True, Kind::False], WANTED)? else { return Ok(()) };

    let value = call.model.value(&json);
    if value.kind() == Kind::String
        && !matches!(&*value.text(), "queryPlanner" | "executionStats" | "allPlansExecution")
    {
        return Err(place.error(format!("explain takes {WANTED}")));
    }
    Ok(())
}
