//! Merges the file, the environment and the flags, and records the source of each value.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Map, Value};

use super::error::ConfigError;
use super::keys::{KEYS, Key, Kind};
use super::removed::{self, REMOVED_KEYS};
use super::source::Source;
use super::types::Secret;
use super::variables;

/// The key that configured a cluster of JettraDBVM, the predecessor of JettraDB. Its keys are recognized so that its
/// configuration files can be reused.
const FEDERATED_SERVERS: &str = "FederatedServers";
/// Keys of JettraDBVM that are ignored. The cluster itself and the stored users replace these settings.
const OBSOLETE_KEYS: [&str; 4] = ["Role", "SessionTimeout", "ClusterID", "Mode"];
/// The prefixes of other obsolete keys.
const OBSOLETE_PREFIXES: [&str; 2] = ["system_", "admin"];

/// The path and content of a configuration file.
#[derive(Debug, Clone)]
pub struct FileText {
    /// The file's path, for messages.
    pub path: PathBuf,
    /// The file's content.
    pub text: String,
}

/// The unparsed values of command-line flags, by key name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Flags(BTreeMap<&'static str, String>);

impl Flags {
    /// Sets the value of `key` to `text`.
    pub fn set(&mut self, key: &'static Key, text: impl Into<String>) {
        self.0.insert(key.name, text.into());
    }

    pub(super) fn get(&self, key: &Key) -> Option<&str> {
        self.0.get(key.name).map(String::as_str)
    }
}

/// The merged values. Each `add_` call overrides the values of earlier calls.
#[derive(Debug, Default)]
pub(super) struct Values(BTreeMap<&'static str, (Value, Source)>);

impl Values {
    /// Adds the values of the file. Returns a warning for each unknown key, and a note that lists obsolete JettraDBVM keys.
    pub(super) fn add_file(&mut self, file: &FileText) -> Result<(Vec<String>, Option<String>), ConfigError> {
        let text = file.text.trim_start_matches('\u{feff}');
        let object: Map<String, Value> = serde_json::from_str(text)
            .map_err(|error| ConfigError::Syntax { path: file.path.clone(), what: error.to_string() })?;
        let (mut warnings, mut old) = (Vec::new(), Vec::new());
        for (name, value) in object {
            match Key::named(&name) {
                // `--print-config` prints null for an unset key, and its output must be a valid file.
                Some(_) if value.is_null() => {}
                Some(key) => {
                    self.0.insert(key.name, (value, Source::File(file.path.clone())));
                }
                None => {
                    if let Some(key) = REMOVED_KEYS.iter().find(|key| key.name == name) {
                        return Err(removed::error(key, value, Source::File(file.path.clone())));
                    }
                    if let Some(key) = Key::of_secret_meant_by(&name) {
                        return Err(ConfigError::Misspelt {
                            name,
                            origin: Source::File(file.path.clone()),
                            meant: key.name,
                        });
                    }
                    if let Some(instead) = needs_another_cluster(&name, &value) {
                        let origin = Source::File(file.path.clone());
                        return Err(ConfigError::Replaced { name, origin, instead });
                    }
                    if is_without_meaning(&name) {
                        old.push(name);
                        continue;
                    }
                    warnings.push(unknown_key(&name, &file.path));
                }
            }
        }
        let note = (!old.is_empty()).then(|| {
            format!("obsolete keys {} in {} are ignored and can be removed", old.join(", "), file.path.display())
        });
        Ok((warnings, note))
    }

    /// Adds the values of the environment, and returns warnings. An empty variable counts as not set.
    pub(super) fn add_env(&mut self, env: &BTreeMap<String, String>) -> Result<Vec<String>, ConfigError> {
        let given = env.iter().filter(|(_, text)| !text.is_empty()).map(|(name, _)| name);
        for name in given.filter(|name| KEYS.iter().all(|key| key.env != *name)) {
            if let Some(key) = REMOVED_KEYS.iter().find(|key| key.env == name) {
                return Err(removed::error(key, &env[name], Source::Env(key.env)));
            }
            if let Some(key) = Key::of_variable_meant_by(name) {
                return Err(ConfigError::Misspelt { name: name.clone(), origin: Source::Environment, meant: key.env });
            }
        }
        let mut warnings = variables::warn_of_unknown(env);
        for key in KEYS {
            let Some(text) = env.get(key.env).filter(|text| !text.is_empty()) else { continue };
            // Kubernetes sets `<SERVICE>_PORT=tcp://…` for each Service, and Docker for each link.
            if key.env.ends_with("_PORT") && text.starts_with("tcp://") {
                warnings
                    .push(format!("{}={text} is ignored: it is the address of a linked service, not a port", key.env));
            } else {
                self.0.insert(key.name, (from_text(key, text), Source::Env(key.env)));
            }
        }
        Ok(warnings)
    }

    /// Adds the values of the command-line flags.
    pub(super) fn add_flags(&mut self, flags: &Flags) -> Result<(), ConfigError> {
        for key in REMOVED_KEYS {
            if let (Some(flag), Some(text)) = (key.flag, flags.get(key)) {
                return Err(removed::error(key, text, Source::Flag(flag)));
            }
        }

        for key in KEYS {
            if let (Some(flag), Some(text)) = (key.flag, flags.get(key)) {
                self.0.insert(key.name, (from_text(key, text), Source::Flag(flag)));
            }
        }
        Ok(())
    }

    /// Returns the source of each key that was set.
    pub(super) fn sources(&self) -> BTreeMap<&'static str, Source> {
        self.0.iter().map(|(name, (_, source))| (*name, source.clone())).collect()
    }

    pub(super) fn text(&self, key: &Key) -> Result<Option<String>, ConfigError> {
        self.read(key, |value| value.as_str().map(str::to_owned))
    }

    pub(super) fn secret(&self, key: &Key) -> Result<Option<Secret>, ConfigError> {
        self.read(key, |value| value.as_str().map(Secret::new))
    }

    pub(super) fn switch(&self, key: &Key) -> Result<Option<bool>, ConfigError> {
        self.read(key, Value::as_bool)
    }

    pub(super) fn list(&self, key: &Key) -> Result<Vec<String>, ConfigError> {
        let strings = |value: &Value| {
            value.as_array()?.iter().map(|item| item.as_str().map(str::to_owned)).collect::<Option<Vec<_>>>()
        };
        Ok(self.read(key, strings)?.unwrap_or_default())
    }

    /// Returns the key's number, or `default` if it is unset. A number outside the key's range is an error.
    pub(super) fn number<T: TryFrom<u64>>(&self, key: &Key, default: T) -> Result<T, ConfigError> {
        let in_range = |value: &Value| {
            let number = value.as_u64()?;
            let allowed = matches!(&key.kind, Kind::Number(range) if range.contains(&number));
            T::try_from(number).ok().filter(|_| allowed)
        };
        Ok(self.read(key, in_range)?.unwrap_or(default))
    }

    /// Builds the error for an invalid or missing value of `key`, with secrets masked.
    pub(super) fn wrong(&self, key: &Key, expected: impl Into<String>) -> ConfigError {
        let (value, origin) = match self.0.get(key.name) {
            Some((_, source)) if key.is_secret() => (Secret::MASK.to_owned(), source.clone()),
            Some((value, source)) => (value.to_string(), source.clone()),
            None => ("not set".to_owned(), Source::Default),
        };
        ConfigError::Value { key: key.name, value, origin, expected: expected.into() }
    }

    /// Builds the error for a timing that conflicts with another. `value` is passed in because it may be a default.
    pub(super) fn wrong_beside(&self, key: &Key, value: Duration, expected: impl Into<String>) -> ConfigError {
        let origin = self.0.get(key.name).map_or(Source::Default, |(_, source)| source.clone());
        ConfigError::Value { key: key.name, value: value.as_millis().to_string(), origin, expected: expected.into() }
    }

    fn read<T>(&self, key: &Key, parse: impl Fn(&Value) -> Option<T>) -> Result<Option<T>, ConfigError> {
        match self.0.get(key.name) {
            None => Ok(None),
            Some((value, _)) => match parse(value) {
                Some(parsed) => Ok(Some(parsed)),
                None => Err(self.wrong(key, key.kind.expectation())),
            },
        }
    }
}

/// Converts the text of an environment variable or a flag to the key's type. Text that does not parse stays a string, and
/// is rejected when the key is read.
fn from_text(key: &Key, text: &str) -> Value {
    let as_text = || Value::from(text);
    match key.kind {
        Kind::Text | Kind::Secret => as_text(),
        Kind::Switch => match text.to_ascii_lowercase().as_str() {
            "true" | "1" | "yes" | "on" => Value::from(true),
            "false" | "0" | "no" | "off" => Value::from(false),
            _ => as_text(),
        },
        Kind::Number(_) => text.trim().parse::<u64>().map_or_else(|_| as_text(), Value::from),
        Kind::List => text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(Value::from).collect(),
    }
}

fn unknown_key(name: &str, path: &Path) -> String {
    let hint = match Key::resembling(name) {
        Some(key) => format!("did you mean \"{}\"?", key.name),
        None => "see --help for the keys".to_owned(),
    };
    format!("unknown key {name:?} in {} is ignored: {hint}", path.display())
}

/// Returns the settings to use instead if the key is a non-empty `FederatedServers`. If that key were ignored, each node
/// would silently create its own standalone database.
fn needs_another_cluster(name: &str, value: &Value) -> Option<&'static str> {
    let is_empty = match value {
        Value::Array(servers) => servers.is_empty(),
        Value::String(servers) => servers.trim().is_empty(),
        Value::Null => true,
        _ => false,
    };
    (name.eq_ignore_ascii_case(FEDERATED_SERVERS) && !is_empty).then_some(
        "\"distributed\": true on every node, \"Bootstrap\": true on the first node only, and \"Peers\" to the URLs \
         of the other nodes",
    )
}

/// Whether `name` is an obsolete key that can be ignored.
fn is_without_meaning(name: &str) -> bool {
    let known = OBSOLETE_KEYS.iter().chain(&[FEDERATED_SERVERS]).any(|key| key.eq_ignore_ascii_case(name));
    known || OBSOLETE_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
