//! Removes a password from the process's command line.
//!
//! Any user of the machine can read a process's arguments, but only the owner can read its environment. The program
//! therefore re-executes itself with the password in `JETTRA_PASSWORD`.

use std::ffi::{OsStr, OsString};
use std::process::Command;

use clap::ArgMatches;
use clap::parser::ValueSource;

use crate::config::migration::{MigrateOptions, SOURCE_VARIABLE, TARGET_VARIABLE};

/// The environment variable that receives the password.
const VARIABLE: &str = "JETTRA_PASSWORD";
/// The clap id of the password argument.
const ARGUMENT: &str = "password";
/// The short options of the program and its subcommands that take a value.
const WITH_VALUE: [char; 5] = ['c', 'u', 'p', 'f', 'w'];

/// Whether a password was given as an argument.
pub fn is_on_command_line(matches: &ArgMatches) -> bool {
    // Not every subcommand has a password argument.
    let here = |matches: &ArgMatches| {
        matches.try_contains_id(ARGUMENT).is_ok() && matches.value_source(ARGUMENT) == Some(ValueSource::CommandLine)
    };
    here(matches) || matches.subcommand().is_some_and(|(_, matches)| here(matches))
}

/// Re-executes the program without the password argument. Returns only if that fails, with a warning for the user.
pub fn restart() -> String {
    let (arguments, password) = without_password(std::env::args_os().skip(1));
    let because = restart_with(&arguments, &[(VARIABLE, password.unwrap_or_default())]);
    format!(
        "the password on the command line is visible to other users of this machine ({because}); \
         use --password-file or {VARIABLE}, or give only -u to be prompted"
    )
}

/// Like [`restart`], for the connection strings of `migrate`. Returns `None` if no argument has credentials.
pub fn restart_migration(options: &MigrateOptions) -> Option<String> {
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    let mut variables = Vec::new();
    for (variable, uri) in [(TARGET_VARIABLE, &options.to), (SOURCE_VARIABLE, &options.source)] {
        let Some(uri) = uri.as_deref().filter(|uri| uri.contains('@')) else { continue };
        let spellings = match variable {
            TARGET_VARIABLE => vec![vec!["--to".into(), uri.into()], vec![format!("--to={uri}").into()]],
            _ => vec![vec![OsString::from(uri)]],
        };
        for words in spellings {
            if let Some(at) = arguments.windows(words.len()).position(|given| given == words) {
                arguments.drain(at..at + words.len());
                variables.push((variable, uri.into()));
            }
        }
    }
    if variables.is_empty() {
        return None;
    }

    let because = restart_with(&arguments, &variables);
    Some(format!(
        "the connection strings are visible to other users of this machine ({because}); \
         use {SOURCE_VARIABLE} and {TARGET_VARIABLE}"
    ))
}

/// Replaces this process. Returns the reason if that fails.
fn restart_with(arguments: &[OsString], variables: &[(&str, OsString)]) -> String {
    let program = match std::env::current_exe() {
        Ok(program) => program,
        Err(error) => return error.to_string(),
    };
    let name = std::env::args_os().next().unwrap_or_else(|| program.clone().into());

    let mut command = Command::new(program);
    command.args(arguments).envs(variables.iter().cloned());
    replace(command, &name)
}

#[cfg(unix)]
fn replace(mut command: Command, name: &OsStr) -> String {
    use std::os::unix::process::CommandExt;
    command.arg0(name).exec().to_string()
}

#[cfg(not(unix))]
fn replace(_: Command, _: &OsStr) -> String {
    "it cannot be hidden on this platform".into()
}

/// Returns the arguments without any password, and the last password given. Clap must already have validated them.
fn without_password(given: impl Iterator<Item = OsString>) -> (Vec<OsString>, Option<OsString>) {
    let mut given = given;
    let mut kept = Vec::new();
    let mut password = None;
    while let Some(argument) = given.next() {
        // An argument that is not UTF-8 cannot be one of the options.
        let text = argument.to_str().unwrap_or_default();
        if text == "--" {
            kept.push(argument);
            kept.extend(given);
            break;
        }
        if text == "--arg" || text == "--argjson" {
            // A name and a value, which may look like an option.
            kept.push(argument);
            kept.extend(given.by_ref().take(2));
        } else if text == "--password" {
            password = given.next();
        } else if let Some(value) = text.strip_prefix("--password=") {
            password = Some(value.into());
        } else if let Some(options) = text.strip_prefix('-').filter(|options| !options.starts_with('-')) {
            match options.find(WITH_VALUE) {
                Some(at) if options[at..].starts_with('p') => {
                    let value = options[at + 1..].trim_start_matches('=');
                    password = if value.is_empty() { given.next() } else { Some(value.into()) };
                    if at > 0 {
                        kept.push(format!("-{}", &options[..at]).into());
                    }
                }
                Some(at) if at + 1 == options.len() => {
                    kept.push(argument);
                    // The next argument is this option's value, even if it looks like an option.
                    kept.extend(given.next());
                }
                _ => kept.push(argument),
            }
        } else {
            kept.push(argument);
        }
    }
    (kept, password)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_is_taken_off_however_it_was_given() {
        for given in [
            "http://a -p secret -k",
            "http://a -psecret -k",
            "http://a -p=secret -k",
            "http://a --password secret -k",
            "http://a --password=secret -k",
        ] {
            let (kept, password) = without_password(given.split(' ').map(OsString::from));
            assert_eq!(
                (kept.join(OsStr::new(" ")), password),
                ("http://a -k".into(), Some("secret".into())),
                "{given}"
            );
        }
        let (kept, password) = without_password(["-kp", "secret", "-c", "use p"].map(OsString::from).into_iter());
        assert_eq!((kept, password), (["-k", "-c", "use p"].map(OsString::from).into(), Some("secret".into())));
        let (kept, password) = without_password(["-upaul", "-fjson", "--", "-p"].map(OsString::from).into_iter());
        assert_eq!((kept.len(), password), (4, None));
    }
}
