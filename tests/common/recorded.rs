//! Reading and comparing the recordings of the last release. `tests/fixtures/README.md` describes them.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Output;

use serde_json::Value;

/// The release whose programs must keep working.
pub const RELEASE: &str = "0.7.0";

/// The configuration keys that the release reports and this version lacks, with their flags. Each has an upgrade step in
/// `CHANGELOG.md`.
pub const REMOVED_KEYS: [(&str, &str); 4] = [
    ("StrictStringConversions", "--strict-string-conversions"),
    ("SqlExactArithmetic", "--sql-exact-arithmetic"),
    ("SqlCaseGuard", "--sql-case-guard"),
    ("MongoDeferUniqueChecks", "--mongo-defer-unique-checks"),
];

/// The lines of a recording, without blank lines and comments.
pub fn lines(file: &str) -> Vec<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures").join(RELEASE).join(file);
    let text = std::fs::read_to_string(&path).unwrap();
    let lines: Vec<String> =
        text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(Into::into).collect();
    assert!(!lines.is_empty(), "{} is empty", path.display());
    lines
}

/// Deletes [`REMOVED_KEYS`] from a recorded configuration.
pub fn omit_removed_keys(recorded: &mut Value) {
    if let Some(members) = recorded.as_object_mut() {
        members.retain(|name, _| REMOVED_KEYS.iter().all(|(key, _)| name != key));
    }
}

/// The values of `${name}` in a recording.
pub struct Variables(BTreeMap<String, String>);

impl Variables {
    pub fn new(url: &str) -> Variables {
        Variables(BTreeMap::from([("url".to_owned(), url.to_owned())]))
    }

    pub fn expand(&self, line: &str) -> String {
        self.0.iter().fold(line.to_owned(), |line, (name, value)| line.replace(&format!("${{{name}}}"), value))
    }

    /// Sets each variable to the value at its JSON pointer. A missing value is reported by the comparison.
    pub fn save(&mut self, pointers: &BTreeMap<String, String>, json: &Value) {
        for (name, pointer) in pointers {
            let value = json.pointer(pointer).unwrap_or(&Value::Null);
            self.0.insert(name.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
    }
}

/// Checks that `now` is compatible with what was recorded. An object may gain members, unless it is a document (it has
/// `_id`) and lacks the member `"...": true`. A placeholder such as `"<number>"` matches any value of its type.
pub fn compare(recorded: &Value, now: &Value) -> Result<(), String> {
    let matches = match (recorded, now) {
        (Value::Object(recorded), Value::Object(now)) => {
            for (name, value) in recorded.iter().filter(|(name, _)| *name != "...") {
                let now = now.get(name).ok_or_else(|| format!("{name} is missing"))?;
                compare(value, now).map_err(|why| format!("{name}: {why}"))?;
            }
            !recorded.contains_key("_id") || recorded.contains_key("...") || recorded.keys().eq(now.keys())
        }
        (Value::Array(recorded), Value::Array(now)) if recorded.len() == now.len() => {
            return recorded.iter().zip(now).try_for_each(|(recorded, now)| compare(recorded, now));
        }
        _ => match recorded.as_str() {
            Some("<any>") => true,
            Some("<string>") => now.is_string(),
            Some("<number>") => now.is_number(),
            Some("<boolean>") => now.is_boolean(),
            Some("<array>") => now.is_array(),
            Some("<object>") => now.is_object(),
            _ => recorded == now,
        },
    };
    if matches { Ok(()) } else { Err(format!("{recorded} became {now}")) }
}

/// Splits a line such as `backup verify: --help -h`.
pub fn command_and_flags(line: &str) -> (Vec<&str>, Vec<&str>) {
    let (command, flags) = line.split_once(':').unwrap();
    (command.split_whitespace().collect(), flags.split_whitespace().collect())
}

/// Asserts that the output of `--help` defines each flag.
pub fn assert_lists_flags(help: &Output, flags: &[&str]) {
    assert!(help.status.success(), "{}", String::from_utf8_lossy(&help.stderr));
    let help = String::from_utf8_lossy(&help.stdout);
    let definitions = help.lines().map(str::trim).filter(|line| line.starts_with('-'));
    let listed: Vec<&str> = definitions.flat_map(|line| line.split([' ', ',', '[', '=']).take(3)).collect();
    for flag in flags {
        assert!(listed.contains(flag), "{flag} is gone from:\n{help}");
    }
}
