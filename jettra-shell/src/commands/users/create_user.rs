//! `create user <name> <role> [db…]`

use jettra_client::NewUser;

use super::roles;
use crate::commands::command::{Argument, Command};
use crate::config::secrets;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::{Shell, new_password_for};
use crate::text;

/// Creates a user.
pub const COMMAND: Command = Command {
    name: "create user",
    aliases: &[],
    usage: "create user <name> <reader|writereader|owner|admin|role@db,…> [db…]",
    help: "create a user with access to the given databases (default: all), or with roles such as \
           readWrite@shop,backup; prompts for the password unless JETTRA_NEW_PASSWORD is set",
    arguments: &[Argument::Any, Argument::OneOf(roles::NATIVE)],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [name, role, databases @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    if !databases.is_empty() && role.contains('@') {
        return Err(Failure::Usage(COMMAND.usage));
    }

    let password = new_password(name)?;
    let databases = if databases.is_empty() { &["*"][..] } else { databases };
    let user = NewUser::new(*name, password);
    let user = match roles::native(role) {
        Some(role) => user.role(role).databases(databases.iter().copied()),
        None => user.roles(roles::parse(role, databases)),
    };

    shell.client.add_user(&user).await?;
    Ok(Report::status(format!("Created user {}", text::plain(name)), "created"))
}

/// Reads a user's new password from `JETTRA_NEW_PASSWORD`, or else prompts for it.
pub fn new_password(name: &str) -> Result<String, Failure> {
    secrets::from_environment("JETTRA_NEW_PASSWORD")?.map_or_else(|| new_password_for(name), Ok)
}
