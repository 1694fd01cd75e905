//! `steps [--continue TOKEN] <statement>`

use std::cell::Cell;

use jettra_client::{CommandAnswer, Error, ReadOptions, Steps};
use serde_json::json;

use super::question::{self, Run};
use super::strict;
use crate::commands::command::Command;
use crate::commands::effect::NO_MATCH;
use crate::failure::Failure;
use crate::language::inspect;
use crate::output::Report;
use crate::output::progress::{Progress, with_progress};
use crate::parameters::BoundQuery;
use crate::shell::{Interruption, Shell};
use crate::signals::Signal;
use crate::text::{self, counted};

/// Runs an update or a delete of any size.
pub const COMMAND: Command = Command {
    name: "steps",
    aliases: &[],
    usage: "steps [--continue TOKEN] <UPDATE ..., DELETE ..., db.<col>.updateMany(...), ...>",
    help: "run an update or a delete of any size in steps, which is not atomic; after a failure or Ctrl-C, it prints \
           the command that continues it",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (token, query) = match *arguments {
        // Over HTTP, `start` is the token of a new run, which must get the checks of one.
        ["sql", query] | ["--continue", "start", "sql", query] => (None, query),
        ["--continue", token, "sql", query] => (Some(token), query),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let mut bound = shell.parameters.bind_query(query)?;
    let typed_len = bound.text.len();
    let mut steps = match token {
        Some(token) => {
            let database = shell.database()?;
            question::ask(shell, database, &mut bound, Run::Resumed).await?;
            prepare(shell, database, &bound, strict::options(shell)).resume(token)
        }
        None => start(shell, &mut bound).await?,
    };
    // A token is valid only for its statement, including the confirmations that the user has just added.
    let statement = format!("{query}{}", &bound.text[typed_len..]);

    // A closed SSH session must leave the token in the script's log. Other systems do not reveal `nohup`.
    if cfg!(target_os = "linux") && !Signal::HangUp.is_ignored() {
        shell.signals.end_on(Signal::HangUp)?;
    }

    // A step that is abandoned keeps its token, so a signal need not wait for it.
    let signals = shell.signals.clone();
    let ended = tokio::select! {
        biased;
        _ = signals.wait() => Err(cancel(shell, "cancelled")),
        done = finish(&mut steps) => done,
    };
    let totals = ended.map_err(|cause| unfinished(cause, &steps, &statement, token.is_some()))?;

    // An upsert has written without a match.
    if steps.matched() == 0 && totals.rev.is_none() {
        shell.found_nothing(NO_MATCH)?;
    }
    Ok(Report::Confirmation(text::plain(&totals.message), json!(totals)))
}

fn prepare(shell: &Shell, database: &str, query: &BoundQuery<'_>, options: ReadOptions) -> Steps {
    shell.client.database(database).reading(options).command_in_steps(&query.text).params(&query.values)
}

/// Asks the user, and has the node check the statement. No document is changed.
async fn start(shell: &mut Shell, query: &mut BoundQuery<'_>) -> Result<Steps, Failure> {
    let signals = shell.signals.clone();
    let checked = tokio::select! {
        biased;
        checked = check(shell, query) => Some(checked?),
        _ = signals.wait() => None,
    };
    let Some(steps) = checked else { return Err(cancel(shell, "cancelled; nothing was changed")) };

    shell.note_warnings(steps.warning(), &inspect::collections(&query.text), false).await;
    Ok(steps)
}

async fn check(shell: &Shell, query: &mut BoundQuery<'_>) -> Result<Steps, Failure> {
    let database = shell.database()?;
    question::ask(shell, database, query, Run::InSteps).await?;

    let first_step = async |query: &BoundQuery<'_>, options: ReadOptions| {
        let mut steps = prepare(shell, database, query, options);
        steps.step().await.map(|_| steps)
    };
    strict::send_with(shell, query, first_step).await
}

async fn finish(steps: &mut Steps) -> Result<CommandAnswer, Failure> {
    let matched = Cell::new(0);
    let all = async {
        while steps.step().await? {
            matched.set(steps.matched());
        }
        steps.run().await
    };

    with_progress("documents done", all, async || Some(Progress::Count(matched.get()))).await
}

fn cancel(shell: &mut Shell, message: &str) -> Failure {
    shell.interruption = Some(Interruption::Cancellation);
    Failure::Message(message.into())
}

/// Adds how much was done, and the command that does the rest.
fn unfinished(cause: Failure, steps: &Steps, query: &str, is_resumed: bool) -> Failure {
    let (is_in_doubt, is_resumable) = match &cause {
        Failure::Client(error @ Error::Server { details, .. }) => {
            (error.outcome_unknown(), !details.contains_key("resumable"))
        }
        Failure::Client(error) => (error.outcome_unknown(), true),
        _ => (true, true),
    };

    let count = steps.matched();
    // Only a response has the totals of an earlier run.
    let mut effect = match count {
        0 if is_resumed => "any earlier steps remain applied".to_owned(),
        _ => format!("{} done", counted(count, "document")),
    };
    if is_in_doubt {
        effect += ", and one further step may have been applied";
    }

    let cause = Box::new(Failure::Partial { cause: Box::new(cause), count, effect });
    match steps.token().filter(|_| is_resumable) {
        Some(token) => Failure::Resumable { cause, token: token.to_owned(), statement: query.to_owned() },
        None => *cause,
    }
}
