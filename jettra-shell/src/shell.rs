//! The state of a shell session, which commands read and change.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use jettra_client::{Collection, Document, JettraClient, ReadOptions, Tls, Transaction, ValueModel};

use crate::cursor::Cursor;
use crate::failure::Failure;
use crate::output::{Format, Header, Layout, Output, Report};
use crate::parameters::Parameters;
use crate::parse::Statement;
use crate::signals::Signals;
use crate::text;

/// The connection and output settings of a session.
#[derive(Clone)]
pub struct Settings {
    /// The URLs of the nodes, separated by commas.
    pub url: String,
    /// The user name and password, if given.
    pub credentials: Option<(String, String)>,
    /// The trusted CAs and the client certificate for `https` URLs.
    pub tls: Tls,
    /// Whether the command line allows the use of advertised addresses. It applies to every connection.
    pub allows_discovery: bool,
    /// The `discovery` key of the named connection.
    pub discovery: Option<bool>,
    /// The output format, if one was chosen.
    pub format: Option<Format>,
    /// The layout that was requested by name. [`Shell::layout`] gives the effective one.
    pub layout: Option<Layout>,
    /// Whether the nodes check SQL against the stored data. `--no-strict` turns it off.
    pub is_strict: bool,
    /// Whether `--must-find` was given.
    pub must_find: bool,
    /// Whether terminal output uses colours.
    pub has_colors: bool,
    /// Whether to print each command's elapsed time.
    pub timing: bool,
    /// The timeout of a command.
    pub timeout: Duration,
    /// The timeout of a query, which may run longer than other commands.
    pub query_timeout: Duration,
}

/// Statements that a command wants to have run after it returns.
pub enum Request {
    /// The statements of a file.
    Source(PathBuf),
    /// One statement, at intervals.
    Repeat(Repetition),
}

/// The arguments of `repeat`.
pub struct Repetition {
    /// The number of words of the statement, which follows the options. With none, the previous statement is repeated.
    pub length: usize,
    /// The time from the start of one run to the start of the next.
    pub interval: Duration,
    /// The number of runs; `None` repeats until Ctrl-C.
    pub count: Option<u64>,
}

/// How a signal has ended a statement. No later statement of the script or line runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interruption {
    /// Ctrl-C has ended a watch, which is a success if no statement follows.
    EndOfWatch,
    Cancellation,
}

/// The state between commands.
pub struct Shell {
    /// The connection.
    pub client: JettraClient,
    /// The initial settings, as changed by commands such as `connect` and `login`.
    pub settings: Settings,
    /// The database of `use`.
    pub database: Option<String>,
    /// Whether `exit` has run.
    pub finished: bool,
    /// Whether a user at a terminal can answer prompts.
    pub is_interactive: bool,
    /// Whether the current command needs no confirmation, because it has `--yes` or runs under `source`.
    pub is_confirmed: bool,
    /// The transaction of `begin`.
    pub transaction: Option<Transaction>,
    /// While `client` belongs to a transaction, the client for other requests.
    outside: Option<JettraClient>,
    /// Whether a commit was sent, and its outcome is unknown.
    pub is_commit_unresolved: bool,
    /// The last transaction, if its commit failed with a conflict. The next `begin` counts as its retry.
    pub conflicted: Option<Transaction>,
    /// Whether `begin` failed, or a statement of a script's transaction. Statements are skipped until `commit` or `rollback`.
    pub is_transaction_failed: bool,
    /// The database whose collections were listed last, and these collections.
    pub listed_collections: (String, Vec<String>),
    /// The rest of the last result, for `it`.
    pub cursor: Option<Cursor>,
    /// Notes to print after the current result, where they do not scroll away.
    pub notes: Vec<String>,
    /// Whether the current write had nothing to do. One of the notes says so, in place of its confirmation.
    pub had_no_effect: bool,
    /// The request of the command that has just run.
    pub request: Option<Request>,
    /// Whether `edit` has just run.
    pub wants_editor: bool,
    /// The number of files that `source` is running.
    pub source_depth: usize,
    /// The words of the last statement, for `repeat`.
    pub previous: Statement,
    pub parameters: Rc<Parameters>,
    /// The destination of results.
    pub output: Output,
    /// Whether statements come from the standard input, so that no command may read it.
    pub reads_standard_input: bool,
    pub signals: Signals,
    pub interruption: Option<Interruption>,
}

impl Shell {
    /// Creates a session for the nodes in `settings`, without sending a request.
    pub fn new(mut settings: Settings) -> Result<Shell, Failure> {
        settings.url = full_urls(&settings.url);
        let client = client(&settings, settings.timeout)?;
        Ok(Shell::with_client(client, settings))
    }

    /// A session for one attempt at an atomic script. `client` belongs to its transaction.
    pub fn for_attempt(&self, client: JettraClient) -> Shell {
        Shell {
            database: self.database.clone(),
            outside: Some(self.client.clone()),
            parameters: self.parameters.clone(),
            output: Output::held(),
            signals: self.signals.clone(),
            ..Shell::with_client(client, self.settings.clone())
        }
    }

    fn with_client(client: JettraClient, settings: Settings) -> Shell {
        Shell {
            client,
            settings,
            database: None,
            finished: false,
            is_interactive: false,
            is_confirmed: false,
            transaction: None,
            outside: None,
            is_commit_unresolved: false,
            conflicted: None,
            is_transaction_failed: false,
            listed_collections: Default::default(),
            cursor: None,
            notes: Vec::new(),
            had_no_effect: false,
            request: None,
            wants_editor: false,
            source_depth: 0,
            previous: Vec::new(),
            parameters: Rc::default(),
            output: Output::default(),
            reads_standard_input: false,
            signals: Signals::default(),
            interruption: None,
        }
    }

    /// Whether a person typed the current statement.
    pub fn is_at_prompt(&self) -> bool {
        self.is_interactive && self.source_depth == 0
    }

    /// The layout for a person, or `None` if the output must stay as scripts know it.
    pub fn layout(&self) -> Option<Layout> {
        self.settings.layout.or(match self.settings.format {
            None if self.is_interactive => Some(Layout::Automatic),
            Some(Format::Table) if self.is_interactive => Some(Layout::Table),
            _ => None,
        })
    }

    /// Whether to spend requests on suggestions for a person.
    pub fn gives_advice(&self) -> bool {
        self.is_interactive || self.settings.layout.is_some()
    }

    /// Returns the next page of a result, and keeps the rest for `it`.
    ///
    /// # Errors
    /// If the result stream fails.
    pub async fn show_page(&mut self, mut cursor: Cursor) -> Result<Report, Failure> {
        self.cursor = None;
        let page = cursor.next_page(self.settings.format.unwrap_or_default(), self.layout()).await?;
        self.cursor = cursor.has_more().then_some(cursor);
        Ok(page)
    }

    /// Ends the query that `it` would continue.
    pub async fn close_cursor(&mut self) {
        if let Some(cursor) = self.cursor.take() {
            cursor.close().await;
        }
    }

    /// Asks the user for confirmation, unless the session is not interactive or the command is already confirmed.
    ///
    /// # Errors
    /// If the user does not answer yes.
    pub fn confirm(&self, question: &str) -> Result<(), Failure> {
        if !self.is_interactive || self.is_confirmed {
            return Ok(());
        }
        Self::ask(question)
    }

    /// Asks the person at the terminal whether to continue.
    ///
    /// # Errors
    /// Unless the answer is yes.
    pub fn ask(question: &str) -> Result<(), Failure> {
        let question = text::plain_lines(question);
        let asked = rustyline::DefaultEditor::new().and_then(|mut line| line.readline(&format!("{question} [y/N] ")));
        let is_yes = asked.is_ok_and(|answer| matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"));
        if is_yes { Ok(()) } else { Err(Failure::Message("cancelled; nothing was changed".into())) }
    }

    /// Makes `transaction` the session's transaction, so that later commands run in it.
    pub fn enter(&mut self, transaction: Transaction) {
        let within = transaction.client().clone();
        self.outside = Some(std::mem::replace(&mut self.client, within));
        self.transaction = Some(transaction);
        self.is_commit_unresolved = false;
        self.is_transaction_failed = false;
    }

    /// Ends a failed transaction. Returns whether there was one.
    pub async fn discard_failed_transaction(&mut self) -> bool {
        if !std::mem::take(&mut self.is_transaction_failed) {
            return false;
        }
        if let Ok(transaction) = self.transaction() {
            self.leave();
            // If its node cannot be reached, the transaction expires.
            transaction.rollback().await.ok();
        }
        true
    }

    /// Detaches the session from its transaction, without committing it or rolling it back.
    pub fn leave(&mut self) {
        self.transaction = None;
        if let Some(outside) = self.outside.take() {
            self.client = outside;
        }
    }

    /// Whether statements are part of a transaction: that of `begin`, or that of an atomic script.
    pub fn is_in_transaction(&self) -> bool {
        self.outside.is_some()
    }

    /// The current transaction.
    ///
    /// # Errors
    /// If there is none.
    pub fn transaction(&self) -> Result<Transaction, Failure> {
        let transaction = self.transaction.clone();
        transaction.ok_or_else(|| Failure::Message("no transaction is in progress; begin one with: begin".into()))
    }

    /// Selects a table's header. CSV output has its own, because scripts depend on its column names.
    pub fn header(&self, table: Header, csv: Header) -> Header {
        self.settings.format.unwrap_or_default().header(table, csv)
    }

    /// The client for requests that are not part of a transaction.
    pub fn outside(&self) -> &JettraClient {
        self.outside.as_ref().unwrap_or(&self.client)
    }

    /// Whether values are printed as mongosh text: a person reads the output, and the database has the `bson` model.
    pub async fn shows_constructors(&self) -> bool {
        let is_for_people =
            self.settings.format.map_or_else(|| std::io::stdout().is_terminal(), |format| format == Format::Table);
        is_for_people && self.is_bson().await
    }

    /// Whether the current database is known to have the `bson` model.
    pub async fn is_bson(&self) -> bool {
        let Some(database) = self.database.as_deref() else { return false };
        // JSON is correct in either model, so a failure here must not cost the result.
        matches!(self.outside().database(database).model().await, Ok(Some(ValueModel::Bson)))
    }

    /// The read options for queries.
    pub fn reading(&self) -> ReadOptions {
        ReadOptions::new().timeout(self.settings.query_timeout)
    }

    /// The database in use.
    ///
    /// # Errors
    /// If there is none.
    pub fn database(&self) -> Result<&str, Failure> {
        self.database
            .as_deref()
            .ok_or_else(|| Failure::Message("no database is selected; select one with: use <db>".into()))
    }

    /// A collection of the database in use.
    ///
    /// # Errors
    /// If no database is in use.
    pub fn collection(&self, name: &str) -> Result<Collection<Document>, Failure> {
        Ok(self.client.collection(self.database()?, name))
    }
}

/// Creates a client for the nodes in `settings`.
pub fn client(settings: &Settings, deadline: Duration) -> Result<JettraClient, Failure> {
    let mut builder =
        JettraClient::builder().urls(settings.url.split(',')).deadline(deadline).tls(settings.tls.clone());
    builder = builder.configured_urls_only(!settings.allows_discovery || settings.discovery == Some(false));
    if let Some((user, password)) = &settings.credentials {
        builder = builder.credentials(user, password);
    }
    Ok(builder.build()?)
}

/// Applies [`full_url`] to each URL of a comma-separated list.
pub fn full_urls(given: &str) -> String {
    given.split(',').map(full_url).collect::<Vec<_>>().join(",")
}

/// Normalizes a URL: adds `http://` if it has no scheme, and removes trailing slashes.
pub fn full_url(given: &str) -> String {
    let url = given.trim().trim_end_matches('/');
    if url.contains("://") { url.to_owned() } else { format!("http://{url}") }
}

/// Completes the credentials. A password without a user is that of `admin`, and a user without a password is prompted.
///
/// # Errors
/// If a prompt is needed but standard input is not a terminal.
pub fn credentials(user: Option<&str>, password: Option<String>) -> Result<Option<(String, String)>, Failure> {
    Ok(match (user, password) {
        (None, None) => None,
        (user, Some(password)) => Some((user.unwrap_or("admin").to_owned(), password)),
        (Some(user), None) => Some((user.to_owned(), password_for(user)?)),
    })
}

/// Prompts for a user's password, without echoing it.
///
/// # Errors
/// If standard input is not a terminal, or the user cancels.
pub fn password_for(user: &str) -> Result<String, Failure> {
    prompt_password("Password", user, "use --password-file or set JETTRA_PASSWORD")
}

/// Prompts for a user's new password, without showing it.
///
/// # Errors
/// If standard input is not a terminal, or the user cancels.
pub fn new_password_for(user: &str) -> Result<String, Failure> {
    prompt_password("New password", user, "set JETTRA_NEW_PASSWORD")
}

/// `alternative` says how to supply the password without a terminal.
fn prompt_password(label: &str, user: &str, alternative: &str) -> Result<String, Failure> {
    if !std::io::stdin().is_terminal() {
        let said = format!("no {} for {user:?}; {alternative}", label.to_lowercase());
        return Err(Failure::Message(said));
    }
    rpassword::prompt_password(format!("{label} for {}: ", text::plain(user))).map_err(|error| match error.kind() {
        std::io::ErrorKind::Interrupted => Failure::Message("cancelled".into()),
        _ => Failure::Io(error),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_completed() {
        assert_eq!(full_url("localhost:8080"), "http://localhost:8080");
        assert_eq!(full_url(" https://db.example/ "), "https://db.example");
    }
}
