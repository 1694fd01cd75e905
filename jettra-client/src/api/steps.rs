//! Updates and deletes of any size, with one request for each step.

use serde::{Deserialize, Serialize};

use super::collection::Collection;
use super::command::{command_request, json_arguments, method_call};
use super::database::Database;
use super::find::json;
use crate::client::{JettraClient, decode};
use crate::error::{Error, Result};
use crate::json::JsonText;
use crate::options::ReadOptions;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::CommandAnswer;

/// An update or a delete of any size, which runs in atomic steps of up to 10,000 documents.
///
/// The whole is not atomic: other clients read and write between the steps, and a failure leaves the earlier steps
/// applied. No document is changed twice. After an error, or after a future was dropped, call [`run`](Self::run) again
/// on the same value. To continue in another process, pass its [`token`](Self::token) to [`resume`](Self::resume).
///
/// Each step has the client's deadline, or the timeout of the handle's [`ReadOptions`]. [`ReadOptions::no_strict`]
/// applies too.
///
/// ```no_run
/// # async fn example(client: jettra_client::JettraClient) -> jettra_client::Result<()> {
/// let mut steps = client.database("shop").command_in_steps("UPDATE orders SET total = total * ? WHERE TRUE").params(&[2]);
/// while steps.step().await? {
///     println!("{} so far; continue with {:?}", steps.matched(), steps.token());
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "nothing is sent before `run` or `step`"]
pub struct Steps {
    client: JettraClient,
    database: String,
    options: ReadOptions,
    /// An invalid argument is reported by the first step.
    statement: Result<String>,
    params: Result<Vec<JsonText>>,
    state: State,
    /// The totals in the latest response.
    totals: CommandAnswer,
    warning: Option<String>,
}

#[derive(Debug)]
enum State {
    New,
    /// The token of the next step.
    Running(String),
    Finished,
}

#[derive(Deserialize)]
struct StepResponse {
    #[serde(flatten)]
    totals: CommandAnswer,
    next: Option<String>,
}

impl Steps {
    fn new(client: &JettraClient, database: &str, statement: Result<String>, options: &ReadOptions) -> Steps {
        Steps {
            client: client.clone(),
            database: database.to_owned(),
            options: options.clone(),
            statement,
            params: Ok(Vec::new()),
            state: State::New,
            totals: CommandAnswer::default(),
            warning: None,
        }
    }

    /// Sets the values of `?`, or of `$1`, `$2` and so on.
    pub fn params<P: Serialize>(mut self, params: &[P]) -> Steps {
        let encode = |param| JsonText::of(param).map_err(|error| Error::invalid(format!("invalid parameter: {error}")));
        self.params = params.iter().map(encode).collect();
        self
    }

    /// Continues an earlier run from its last [`token`](Self::token). The user, the database, the statement and its
    /// parameters must be the same.
    pub fn resume(mut self, token: impl Into<String>) -> Steps {
        self.state = State::Running(token.into());
        self
    }

    /// Runs the remaining steps. The result has the totals of all steps, including those before a
    /// [`resume`](Self::resume).
    ///
    /// # Errors
    /// See [`step`](Self::step).
    pub async fn run(&mut self) -> Result<CommandAnswer> {
        while self.step().await? {}
        Ok(self.totals.clone())
    }

    /// Runs the next step, and returns whether another one follows. The first call of a new run only checks the
    /// statement, so a program can store the [`token`](Self::token) before every write.
    ///
    /// # Errors
    /// Code `bad_request`, before anything is written, if the statement cannot be split or fails the checks of SQL.
    /// Code `conflict` with the detail `resumable: false` if the token has expired or the collection was replaced.
    /// Otherwise the errors of the statement. [`Error::outcome_unknown`] describes only this step, so a new run would
    /// change the documents of the earlier steps again.
    pub async fn step(&mut self) -> Result<bool> {
        let (token, writes) = match &self.state {
            State::New => ("start", false),
            State::Running(token) => (token.as_str(), true),
            State::Finished => return Ok(false),
        };

        // The token identifies the step, for longer than a number of this client's session would.
        let request = Request { safety: Safety::Idempotent, ..self.request()? }.param("steps", token);
        let name = request.name();
        let response = match self.client.call(request).await {
            Err(error) if !writes => return Err(error.with_outcome_unknown(false)),
            response => response?,
        };
        let StepResponse { totals, next } = decode(&name, writes, &response.body)?;

        self.totals = totals;
        self.warning = self.warning.take().or(response.warning);
        self.state = next.map_or(State::Finished, State::Running);
        Ok(self.token().is_some())
    }

    /// The token of the next step; `None` before the first response and after the last. A step whose outcome is unknown
    /// keeps its token. It is valid for the cluster's `sessionMs` after the last step, by default one day.
    pub fn token(&self) -> Option<&str> {
        if let State::Running(token) = &self.state { Some(token) } else { None }
    }

    /// The documents that have matched, according to the latest response. A failed step may have changed further ones.
    pub fn matched(&self) -> u64 {
        self.totals.count.unwrap_or(0)
    }

    /// The node's warning about the statement; see [`CommandOutput::warning`](crate::CommandOutput::warning).
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    fn request(&self) -> Result<Request> {
        let statement = self.statement.as_ref().map_err(Error::clone)?;
        let params = self.params.as_ref().map_err(Error::clone)?;
        command_request(&self.database, statement, params, &self.options)
    }
}

impl Database {
    /// Prepares an `UPDATE`, a `DELETE`, an `updateMany` or a `deleteMany` of any size. Unlike
    /// [`command`](Self::command), it is not atomic. [`Steps::run`] runs it.
    pub fn command_in_steps(&self, statement: impl Into<String>) -> Steps {
        Steps::new(self.client(), self.name(), Ok(statement.into()), &self.read)
    }
}

impl<T> Collection<T> {
    /// Like [`update_many`](Self::update_many) for any number of documents, but not atomic. [`Steps::run`] runs it.
    pub fn update_many_in_steps(&self, filter: impl ToString, update: impl ToString) -> Steps {
        self.in_steps("updateMany", vec![filter.to_string(), update.to_string()])
    }

    /// Like [`delete_many`](Self::delete_many) for any number of documents, but not atomic. [`Steps::run`] runs it.
    pub fn delete_many_in_steps(&self, filter: impl ToString) -> Steps {
        self.in_steps("deleteMany", vec![filter.to_string()])
    }

    fn in_steps(&self, method: &str, arguments: Vec<String>) -> Steps {
        Steps::new(&self.client, &self.database, self.call_text(method, arguments), &self.read)
    }

    fn call_text(&self, method: &str, mut arguments: Vec<String>) -> Result<String> {
        if let Some(collation) = &self.collation {
            arguments.push(format!(r#"{{"collation":{}}}"#, json("the collation", collation)?));
        }
        Ok(method_call(&self.name, method, &json_arguments(method, &arguments)?))
    }
}
