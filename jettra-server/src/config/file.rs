//! Finds and reads `config.json`, the environment variables and the files that hold secrets.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::build::Loaded;
use super::effective::Config;
use super::error::ConfigError;
use super::keys::{DATA_DIR, KEYS, Key, Kind};
use super::source::Source;
use super::values::{FileText, Flags};
use super::variables;
use crate::sys::secret_file;

const FILE_NAME: &str = "config.json";

impl Config {
    /// Loads the configuration of this process from a file, the environment and `flags`.
    ///
    /// The file is `path`, or the one that `JETTRA_CONFIG` names. Without either, it is `config.json` in the working
    /// directory, then in the data directory. A file is required only if it was named.
    pub fn load(path: Option<&Path>, flags: &Flags) -> Result<Loaded, ConfigError> {
        let mut env = environment()?;
        let secret_warnings = read_secret_files(&mut env)?;

        let named = path
            .map(Path::to_owned)
            .or_else(|| env.get(variables::CONFIG_PATH).filter(|path| !path.is_empty()).map(PathBuf::from));
        let file = match named {
            Some(path) => Some(read(&path)?),
            None => find_default_file(&env, flags)?,
        };
        let mut loaded = Config::resolve(file.as_ref(), &env, flags)?;
        loaded.warnings.extend(secret_warnings);
        loaded.config.data_dir = absolute(&loaded.config.data_dir)?;
        if let Some(path) = &loaded.file {
            let in_file = |key: &&&Key| matches!(loaded.sources.get(key.name), Some(Source::File(_)));
            let secrets = KEYS.iter().filter(|key| matches!(key.kind, Kind::Secret)).filter(in_file);
            let secrets: Vec<&str> = secrets.map(|key| key.name).collect();
            loaded.warnings.extend(crate::sys::permissions::warning_about(path, &secrets));
        }
        Ok(loaded)
    }
}

fn find_default_file(env: &BTreeMap<String, String>, flags: &Flags) -> Result<Option<FileText>, ConfigError> {
    // The file has not been read yet, so only the flags and the environment can locate the data directory.
    let data_dir = Config::resolve(None, &only_data_dir(env), flags)?.config.data_dir;
    for path in [PathBuf::from(FILE_NAME), data_dir.join(FILE_NAME)] {
        match read(&path) {
            Ok(file) => return Ok(Some(file)),
            Err(ConfigError::Unreadable { error, .. })
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

fn only_data_dir(env: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    env.iter().filter(|(name, _)| *name == DATA_DIR.env).map(|(name, value)| (name.clone(), value.clone())).collect()
}

fn read(path: &Path) -> Result<FileText, ConfigError> {
    let absolute = absolute(path)?;
    match std::fs::read(path).map(crate::sys::text_file::decode) {
        Ok(Ok(text)) => Ok(FileText { path: absolute, text }),
        Ok(Err(what)) => Err(ConfigError::Syntax { path: absolute, what }),
        Err(error) => Err(ConfigError::Unreadable { path: absolute, error }),
    }
}

fn absolute(path: &Path) -> Result<PathBuf, ConfigError> {
    std::path::absolute(path).map_err(|error| {
        ConfigError::Surroundings(format!(
            "cannot determine the working directory ({error}): start in a directory that exists"
        ))
    })
}

/// The variables that configure a node or may be meant to.
fn environment() -> Result<BTreeMap<String, String>, ConfigError> {
    let known = variables::known();
    let mut env = BTreeMap::new();
    for (name, value) in std::env::vars_os() {
        let Ok(name) = name.into_string() else { continue };
        if known.contains(&name) && value.to_str().is_none() {
            return Err(ConfigError::Surroundings(format!("{name} is not UTF-8: correct or unset it")));
        }
        if name.starts_with(variables::PREFIX) || Key::of_variable_meant_by(&name).is_some() {
            env.insert(name, value.to_string_lossy().into_owned());
        }
    }
    Ok(env)
}

/// Sets the variable of each secret that is given as a file, and returns warnings.
fn read_secret_files(env: &mut BTreeMap<String, String>) -> Result<Vec<String>, ConfigError> {
    let mut warnings = Vec::new();
    for key in KEYS.iter().filter(|key| key.is_secret()) {
        let file_variable = format!("{}{}", key.env, secret_file::SUFFIX);
        let Some(path) = env.get(&file_variable).filter(|path| !path.is_empty()) else { continue };
        if env.get(key.env).is_some_and(|value| !value.is_empty()) {
            warnings.push(format!("{file_variable} is ignored because {} is set: unset one of them", key.env));
            continue;
        }

        let secret = secret_file::read(key.env, Path::new(path)).map_err(ConfigError::Surroundings)?;
        if secret.trim() != secret {
            warnings
                .push(format!("{path} ({file_variable}) begins or ends with whitespace, which is part of the secret"));
        }
        env.insert(key.env.to_owned(), secret);
    }
    Ok(warnings)
}
