//! `source <file>`

use crate::commands::command::{Argument, Command, exactly};
use crate::commands::files::expand_home;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::{Request, Shell};

/// Runs a file.
pub const COMMAND: Command = Command {
    name: "source",
    aliases: &[r"\i"],
    usage: "source <file>",
    help: "run the commands in a file; as in any script, results are not paged and nothing asks for confirmation",
    arguments: &[Argument::File],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    const MAX_DEPTH: usize = 16;

    let [path] = exactly(arguments, &COMMAND)?;
    if shell.source_depth >= MAX_DEPTH {
        return Err(Failure::Message(format!(
            "files are nested more than {MAX_DEPTH} deep; check whether {path} runs itself"
        )));
    }
    shell.request = Some(Request::Source(expand_home(path).into_owned().into()));
    Ok(Report::Nothing)
}
