//! Text commands in SQL, JQL or mongosh syntax.

use reqwest::Method;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::find::json as checked;
use crate::client::{JettraClient, decode};
use crate::codec::Codec;
use crate::document::DocumentBody;
use crate::error::Result;
use crate::json::{self, JsonText};
use crate::options::ReadOptions;
use crate::request::Request;
use crate::retry::Safety;
use crate::syntax::{self, Language};
use crate::transport::Answer;
use crate::wire::CommandAnswer;

const COMMAND: &str = "/api/command";

#[derive(Serialize)]
struct Body<'a, P> {
    command: &'a str,
    #[serde(skip_serializing_if = "<[P]>::is_empty")]
    params: &'a [P],
}

#[derive(Deserialize)]
struct StatementDescription {
    columns: Option<Vec<ResultColumn>>,
}

/// A column of a statement's result.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct ResultColumn {
    /// The name of the column's field in each row.
    pub name: String,
    /// `id`, `number`, `text`, `boolean`, `date`, `interval` or `array`. `None` if it depends on the documents.
    #[serde(rename = "type")]
    pub type_name: Option<String>,
}

/// The result of a command: rows, a single document, or a summary such as the number of updated documents.
#[derive(Debug, Clone)]
pub struct CommandOutput {
    json: JsonText,
    /// Whether the command was sent as a write. A decoding error reports this as its `written`.
    written: bool,
    warning: Option<String>,
}

impl CommandOutput {
    pub(super) fn of(request: &Request, response: Answer) -> Result<CommandOutput> {
        let written = request.safety.is_write();
        let json = decode(&request.name(), written, &response.body)?;
        Ok(CommandOutput { json, written, warning: response.warning })
    }

    /// The JSON text.
    pub fn as_str(&self) -> &str {
        self.json.get()
    }

    /// The node's warning, such as that a `json` database stores the ObjectIds and dates of the text as strings.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// Deserializes the result. Use `Vec<T>` for rows, and `Option<T>` for the result of `findOne`.
    ///
    /// # Errors
    /// [`Error::Decode`](crate::Error::Decode) if the result does not match `T`.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T> {
        self.decode(Codec::Json)
    }

    /// Converts a result from a `bson` database to a type with BSON fields.
    ///
    /// # Errors
    /// [`Error::Decode`](crate::Error::Decode) if the result does not match `T`.
    #[cfg(feature = "bson")]
    pub fn parse_bson<T: DeserializeOwned>(&self) -> Result<T> {
        self.decode(Codec::Bson)
    }

    pub(super) fn decode<T: DeserializeOwned>(&self, codec: Codec) -> Result<T> {
        codec.decode_result(&format!("POST {COMMAND}"), self.written, self.json.get().as_bytes())
    }

    /// Returns the summary of a command such as an update or a count, or `None` if the result is rows or a document.
    pub fn answer(&self) -> Option<CommandAnswer> {
        // A stored document can also have a `message` field; its `_id` distinguishes it from a summary.
        let has_id = json::members(self.as_str()).ok()?.iter().any(|(name, _)| name == "_id");
        if has_id { None } else { json::from_slice(self.as_str().as_bytes()).ok() }
    }
}

/// # Plans and large results
impl JettraClient {
    /// The columns that an SQL or JQL statement would return. The statement is not run. Returns `None` if it has no
    /// columns, or if they depend on the documents, as those of `SELECT *` do.
    ///
    /// # Errors
    /// Code `bad_request` for an invalid statement.
    pub async fn result_columns<P: Serialize + Sync>(
        &self,
        database: &str,
        command: &str,
        params: &[P],
    ) -> Result<Option<Vec<ResultColumn>>> {
        let body = DocumentBody::of(&Body { command, params })?.into_bytes();
        let request = Request::post(COMMAND, Safety::Read).param("db", database).param("columns", "only").bytes(body);

        let description: StatementDescription = self.call_json(request).await?;
        Ok(description.columns)
    }

    pub(super) async fn call_for_output(&self, request: Request) -> Result<CommandOutput> {
        let response = self.call(request.clone()).await?;
        CommandOutput::of(&request, response)
    }

    /// Calls a mongosh method of a collection. Each argument is checked to be one JSON value, so it cannot inject syntax.
    pub(super) async fn method(
        &self,
        place: (&str, &str),
        method: &'static str,
        arguments: &[&str],
        options: &ReadOptions,
    ) -> Result<CommandOutput> {
        self.method_with(place, (method, &json_arguments(method, arguments)?), &[], options).await
    }

    /// Calls a method whose arguments are mongosh text, in which each `?` stands for one of `params`.
    pub(super) async fn method_with(
        &self,
        (database, collection): (&str, &str),
        (method, arguments): (&'static str, &str),
        params: &[&JsonText],
        options: &ReadOptions,
    ) -> Result<CommandOutput> {
        let request = command_request(database, &method_call(collection, method, arguments), params, options)?;
        self.call_for_output(Request { collection: Some(collection.to_owned()), ..request.operation(method) }).await
    }
}

/// The list of a method's arguments, each of which must be one JSON value.
pub(super) fn json_arguments(method: &str, arguments: &[impl AsRef<str>]) -> Result<String> {
    let what = format!("an argument of {method}");
    let checked = arguments.iter().map(|argument| Ok(checked(&what, argument.as_ref())?.into_inner()));
    Ok(checked.collect::<Result<Vec<&str>>>()?.join(", "))
}

/// The text that calls a mongosh method of a collection.
pub(super) fn method_call(collection: &str, method: &str, arguments: &str) -> String {
    // Dot notation is safe only for a plain identifier; any other name needs `db["name"]`.
    let is_word = collection.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let place = if is_word { format!(".{collection}") } else { format!("[{}]", Value::from(collection)) };
    format!("db{place}.{method}({arguments})")
}

pub(super) fn command_request<P: Serialize>(
    database: &str,
    command: &str,
    params: &[P],
    options: &ReadOptions,
) -> Result<Request> {
    let request = if only_reads(command) && !super::aggregate::may_write(command) {
        Request::post(COMMAND, Safety::Read).reading(options)
    } else {
        Request { deadline: options.timeout, ..Request::write(Method::POST, COMMAND) }
    };

    let request = if options.no_strict { request.param("strict", "false") } else { request };

    let body = DocumentBody::of(&Body { command, params })?.into_bytes();
    Ok(request.param("db", database).bytes(body).without_attempt_timeout())
}

/// Skips `db["name"`, because the name may contain dots and parentheses.
fn after_quoted_name(command: &str) -> &str {
    let Some(rest) = command.strip_prefix("db[") else { return command };
    let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
    if matches!(strings.next(), Some(Ok(_))) { &rest[strings.byte_offset()..] } else { command }
}

/// Whether the keywords or the method name show that a command is read-only. An unrecognized command counts as a write,
/// which is the safe choice: a numbered write is applied only once, even if it is retried.
fn only_reads(command: &str) -> bool {
    let command = command.trim_start();
    if command.starts_with("db.") || command.starts_with("db[") {
        // The text before the first parenthesis is `db.<collection>.<method>`.
        let method = after_quoted_name(command)
            .split_once('(')
            .and_then(|(path, _)| path.rsplit_once('.'))
            .map(|(_, method)| method);
        // A report about a node must come from the node that serves reads, not from the leader.
        return matches!(method, Some("find" | "findOne" | "countDocuments" | "distinct" | "aggregate" | "explain"))
            || matches!(
                method,
                Some("stats" | "hello" | "isMaster" | "serverStatus" | "hostInfo" | "getSearchIndexes")
            );
    }

    let tokens = || syntax::tokens(command, Language::Sql);
    let Some(first) = tokens().find(|token| !token.is_blank() && !token.is("(")) else { return false };
    if first.is("with") {
        let has = |word: &str| tokens().any(|token| token.is(word));
        return has("select") && !["into", "update", "delete"].into_iter().any(has);
    }
    ["select", "values", "explain", "find", "aggregate"].iter().any(|word| first.is(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_may_write_is_a_write() {
        for reads in [
            "select * from c",
            " EXPLAIN SELECT 1",
            "FIND IN c",
            "WITH a AS (SELECT 'delete') SELECT * FROM a",
            "/* report */ (SELECT 1) UNION (SELECT 2)",
            "db.a.b.find({\"x\":\"y.remove(\"}).sort({})",
            "db[\"a-b\"].find()",
        ] {
            assert!(only_reads(reads), "{reads}");
        }
        for writes in [
            "",
            "insert into c",
            "WITH a AS (…)",
            "WITH a AS (SELECT 1) INSERT INTO c SELECT * FROM a",
            "db.find.remove({})",
            "db.c.drop().find()",
            "db.getCollection(\"c\").find()",
            "db.c",
            "db",
        ] {
            assert!(!only_reads(writes), "{writes}");
        }
    }

    #[test]
    fn a_document_is_no_answer() {
        let output =
            |json: &str| CommandOutput { json: serde_json::from_str(json).unwrap(), written: false, warning: None };
        assert_eq!(output(r#"{"message":"5","count":5}"#).answer().unwrap().count, Some(5));
        for other in [r#"{"_id":"a","message":"hello"}"#, "null", "[]", r#"{"plan":{}}"#] {
            assert_eq!(output(other).answer(), None, "{other}");
        }
    }
}
