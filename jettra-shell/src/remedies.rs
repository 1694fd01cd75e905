//! Rewords the remedies in a node's messages that only an HTTP client could follow.
//!
//! Some messages are stored, and others come from nodes of an earlier release, so the shell translates them.

use std::ops::Range;

/// The command for each route that a message recommends. An asterisk stands for one segment of the path.
const ROUTES: &[(&str, &str)] = &[
    ("GET /api/audit", "show audit"),
    ("GET /api/backups", "show backups"),
    ("POST /api/change-password", "change password"),
    ("GET /api/cluster", "cluster status"),
    ("GET /api/cluster/*", "cluster *"),
    ("POST /api/cluster/*", "cluster *"),
    ("POST /api/command", "sql"),
    ("GET /api/dbs", "show dbs"),
    ("POST /api/dbs", "create db"),
    ("GET /api/dbs/*/cols", "show collections *"),
    ("GET /api/explain", "explain"),
    ("GET /api/history", "show storage"),
    ("GET /api/history/cleanup", "show cleanup"),
    ("GET /api/index", "show indexes"),
    ("POST /api/index", "create index"),
    ("POST /api/rules/check", "check rules"),
    ("GET /api/tokens", "show tokens"),
    ("DELETE /api/tokens", "end token"),
    ("POST /api/tx/*", "*"),
    ("GET /api/users", "show users"),
    ("POST /api/users", "create user"),
    ("PUT /api/users", "change user"),
    ("GET /api/versions", "history"),
];

/// Advice about headers, parameters and bodies, with its replacement.
const PHRASES: &[(&str, &str)] = &[
    (
        "send HTTP Basic credentials, or a token from POST /api/login, in the Authorization header",
        "run `login`, or start the shell with --user",
    ),
    ("send the token to revoke in the Authorization header", "run `login` first"),
    ("updateOne, a statement of POST /api/command", "db.<col>.updateOne(filter, update)"),
    (" with oldPassword and newPassword", ""),
    (", or repeat it with the same Idempotency-Key", ""),
    ("allow more time with timeout=", "allow more time with --timeout"),
    ("retry with \"force\":true", "retry with --force"),
    ("purge with clean=true", "purge with --clean"),
    ("the other cluster routes", "the other cluster commands"),
    (", /api/dbs/{db}/cols or /api/index", ", `show collections` or `show indexes`"),
    ("see GET /api/openapi.json", "the node may run an older release than the shell"),
    (" in the shell, or use steps=start over HTTP, or command_in_steps or update_many_in_steps in the Rust client", ""),
];

const API: &str = "/api/";
const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];

/// A node's message for the user of the shell.
pub fn for_shell(message: &str) -> String {
    let message = PHRASES.iter().fold(message.to_owned(), |text, (phrase, other)| text.replace(phrase, other));

    let mut reworded = String::new();
    let mut copied = 0;
    for (at, _) in message.match_indices(API) {
        // Text in quotes is a name or a value of the user's.
        let is_quoted = message[..at].replace("\\\"", "").matches('"').count() % 2 == 1;
        if !is_quoted
            && let Some(request) = Request::around(&message, at)
            && request.place.start >= copied
            && let Some(command) = request.command()
        {
            reworded.push_str(&message[copied..request.place.start]);
            reworded.push_str(&command);
            copied = request.place.end;
        }
    }
    reworded + &message[copied..]
}

/// A request in a message, such as `GET /api/dbs` or `curl -X POST http://a/api/cluster/resume -d '{"node":"b"}'`.
struct Request<'a> {
    place: Range<usize>,
    method: &'a str,
    /// The node to send it to, or nothing.
    url: &'a str,
    path: &'a str,
    /// The value of its query parameter, or the member that its body names.
    argument: Option<&'a str>,
}

impl<'a> Request<'a> {
    /// The request whose path starts at the offset `at`.
    fn around(message: &'a str, at: usize) -> Option<Request<'a>> {
        let (start, method, url) = beginning(&message[..at])?;

        let target = message[at..].split([' ', ',', ';', ':', ')', '"']).next()?.trim_end_matches('.');
        let (path, query) = target.split_once('?').unwrap_or((target, ""));

        let rest = &message[at + target.len()..];
        let body_len = if rest.starts_with(" -d '{") {
            rest.find("}'")? + "}'".len()
        } else if rest.starts_with(" {\"") {
            rest.find('}')? + 1
        } else {
            0
        };
        let value = |key: &str| rest[..body_len].split_once(key).and_then(|(_, value)| value.split('"').next());
        let member = value("\"node\":\"").or_else(|| value("\"url\":\""));

        let argument = query.split_once('=').map(|(_, value)| value).or(member);
        Some(Request { place: start..at + target.len() + body_len, method, url, path, argument })
    }

    fn command(&self) -> Option<String> {
        let request = format!("{} {}", self.method, self.path);
        let mut command = ROUTES.iter().find_map(|(route, command)| match route.split_once('*') {
            None => (*route == request).then(|| (*command).to_owned()),
            Some((head, tail)) => {
                let segment = request.strip_prefix(head)?.strip_suffix(tail)?;
                (!segment.contains('/')).then(|| command.replace('*', segment))
            }
        })?;

        if let Some(argument) = self.argument {
            command.extend([" ", argument]);
        }
        Some(if self.url.is_empty() { format!("`{command}`") } else { format!("`{command}` on {}", self.url) })
    }
}

/// The offset, the method and the URL of the request whose path follows `head`.
fn beginning(head: &str) -> Option<(usize, &str, &str)> {
    for method in METHODS {
        if let Some(before) = head.strip_suffix(' ').and_then(|head| head.strip_suffix(method)) {
            return Some((before.len(), method, ""));
        }
    }

    let (before, call) = head.rsplit_once("curl ")?;
    let (method, url) = match call.strip_prefix("-X ") {
        Some(rest) => rest.split_once(' ')?,
        None => ("GET", call),
    };
    // Only a placeholder such as `http://<a member>` has a space.
    (!url.contains(' ') || url.ends_with('>')).then_some((before.len(), method, url))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::commands;

    /// Code whose messages do not reach the shell.
    const UNREACHABLE: &str = "tests tests.rs cli offline mongo openapi reference sys/fatal.rs";

    /// Appends the server's code, without comments and tests, and with each string on one line.
    fn read_code(path: &Path, code: &mut String) {
        if UNREACHABLE.split(' ').any(|name| path.ends_with(name)) {
            return;
        }
        if let Ok(entries) = path.read_dir() {
            return entries.for_each(|entry| read_code(&entry.unwrap().path(), code));
        }

        let source = std::fs::read_to_string(path).unwrap_or_default();
        let lines = source.lines().map(str::trim_start).take_while(|line| *line != "mod tests {");
        let joined = lines.filter(|line| !line.starts_with("//")).collect::<Vec<_>>().join("\n");
        code.push_str(&joined.replace("\\\n", "").replace("\\\"", "\"").replace("{{", "{").replace("}}", "}"));
        code.push('\n');
    }

    #[test]
    fn no_message_of_the_server_recommends_http() {
        let mut code = String::new();
        read_code(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../jettra-server/src"), &mut code);

        for (phrase, _) in PHRASES {
            assert!(code.contains(phrase), "no message has {phrase:?}");
        }
        let recommends_http = |text: &str| {
            text.contains(" /api/") || (text.contains("curl ") && text.contains(API)) || text.contains("with timeout=")
        };
        for (_, text) in code.lines().filter_map(|line| line.split_once('"')).filter(|(_, text)| recommends_http(text))
        {
            assert!(!recommends_http(&for_shell(text)), "add a route or a phrase for: {text}");
        }
    }

    #[test]
    fn every_route_leads_to_a_command() {
        for (route, command) in ROUTES {
            let command = command.replace('*', if route.contains("/tx/") { "begin" } else { "doctor" });
            assert!(commands::find(&command.split(' ').collect::<Vec<_>>()).is_some(), "{route}");
        }
    }

    #[test]
    fn a_request_becomes_a_command_with_its_argument() {
        for (message, expected) in [
            ("see GET /api/cluster, and try again", "see `cluster status`, and try again"),
            ("GET /api/dbs/shop/cols lists them", "`show collections shop` lists them"),
            ("until GET /api/history/cleanup?rev=7 shows it", "until `show cleanup 7` shows it"),
            (r#"(POST /api/cluster/deregister {"node":"b"}) and"#, "(`cluster deregister b`) and"),
            (
                r#"resume b: curl -X POST http://a:1/api/cluster/resume -d '{"node":"b"}'; or retry with "force":true"#,
                "resume b: `cluster resume b` on http://a:1; or retry with --force",
            ),
            (r#"duplicate key "GET /api/users""#, r#"duplicate key "GET /api/users""#),
        ] {
            assert_eq!(for_shell(message), expected);
        }
    }
}
