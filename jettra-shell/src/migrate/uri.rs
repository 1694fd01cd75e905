//! Parses connection strings without repeating any part of a password in an error.

use std::io::IsTerminal;
use std::time::Duration;

use mongodb::options::{AuthMechanism, ClientOptions, ConnectionString};

use super::error::{Error, Result};
use super::screen::Screen;
use super::uri_options::{Adapted, adapt};

/// A cursor waits this long for its own server before it is reopened on another one.
const SELECTION_TIMEOUT: Duration = Duration::from_secs(5);
const ENCODING_HINT: &str = "percent-encode the characters @ : / ? # [ ] % in the user name, password and options";

/// Resolves a connection string, and prompts for a missing password.
pub async fn client_options(uri: &str, side: &str, screen: &Screen) -> Result<ClientOptions> {
    let (parsed, warnings) = parse(uri)?;
    warnings.iter().for_each(|warning| screen.say("warning", format!("{side}: {warning}")));

    let mut options = ClientOptions::parse(parsed).await?;
    options.app_name.get_or_insert_with(|| "jettra-shell migrate".to_owned());
    options.server_selection_timeout.get_or_insert(SELECTION_TIMEOUT);

    if let Some(credential) = &mut options.credential
        && let Some(user) = &credential.username
        && credential.password.is_none()
        && credential.mechanism != Some(AuthMechanism::MongoDbX509)
    {
        let missing = || Error::usage("the connection string has a user but no password");
        if !std::io::stdin().is_terminal() {
            return Err(missing());
        }

        let prompt = format!("Password of {user} in the {side}: ");
        let typed = tokio::task::spawn_blocking(|| rpassword::prompt_password(prompt).ok()).await;
        credential.password = Some(typed.ok().flatten().ok_or_else(missing)?);
    }
    Ok(options)
}

/// Also returns warnings about the options that it ignores.
fn parse(uri: &str) -> Result<(ConnectionString, Vec<String>)> {
    let Some((scheme @ ("mongodb" | "mongodb+srv"), rest)) = uri.split_once("://") else {
        return Err(Error::usage("expected mongodb://… or mongodb+srv://…; for JettraDB, use its MongoPort"));
    };
    let invalid = |hint| Error::usage("invalid connection string").with_hint(hint);

    // The driver would take the start of such a password for a port, and quote it.
    let (credentials, address) = rest.rsplit_once('@').unwrap_or(("", rest));
    if credentials.contains(['/', '?']) {
        return Err(invalid(ENCODING_HINT));
    }

    let (base, query) = uri.split_once('?').unwrap_or((uri, ""));
    let Adapted { query, warnings } = adapt(query)?;
    let parsed = ConnectionString::parse(format!("{base}?{query}")).map_err(|_| {
        let hosts = address.split('?').next().unwrap_or_default();
        if ConnectionString::parse(format!("{scheme}://{hosts}")).is_err() {
            return invalid("expected mongodb://[user[:password]@]host[:port][,…]/[database][?options]");
        }
        match ConnectionString::parse(format!("{scheme}://user:password@{hosts}?{query}")) {
            Ok(_) => invalid(ENCODING_HINT),
            Err(error) => Error::usage(error.kind.to_string()).with_hint("correct or remove the option"),
        }
    })?;
    Ok((parsed, warnings))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_no_part_of_the_password() {
        for uri in [
            "mongodb://eva:4711/secret@127.0.0.1",
            "mongodb://eva:4711?secret@127.0.0.1",
            "mongodb://eva:4711@secret@127.0.0.1",
            "mongodb://eva:4711%secret@127.0.0.1",
            "mongodb://eva:secret@127.0.0.1/?nonsense=1",
            "mongodb://127.0.0.1/?tlsCertificateKeyFilePassword=secret",
            "mongodb://eva:secret",
            "eva:secret@127.0.0.1",
        ] {
            let message = parse(uri).unwrap_err().to_string();
            assert!(!message.contains("secret") && !message.contains("4711"), "{message}");
        }
        assert!(parse("mongodb://eva:a%2Fb@127.0.0.1/shop?authSource=admin").is_ok());
    }
}
