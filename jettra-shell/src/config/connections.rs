//! Named connections in `~/.config/jettra/config.toml`, which allow a command such as `jettra-shell shop`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;

use crate::failure::Failure;
use crate::platform;

/// The example file that `jettra-shell config` prints.
pub const EXAMPLE: &str = r#"# Named connections for jettra-shell. Save this file as ~/.config/jettra/config.toml
# (XDG_CONFIG_HOME changes the directory, and JETTRA_SHELL_CONFIG the whole path).
# If the file contains a password, restrict it with chmod 600.

# The default connection, used if no URL or name is given:
# connection = "shop"

# Use this connection with `jettra-shell shop`, or with `connect shop` in the shell.
# [connections.shop]
# url = "https://db1:8080,https://db2:8080"   # the next URL is tried if one is unreachable
# user = "eva"
# password = "…"                              # prompted for if omitted
# cacert = "/etc/jettra/ca.pem"               # CA certificate, if the system does not trust it
# cert = "/home/eva/eva.pem"                  # client certificate for mutual TLS
# key = "/home/eva/eva-key.pem"
# discovery = false                           # use no address that the cluster advertises
"#;

/// The contents of `config.toml`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Connections {
    connection: Option<String>,
    #[serde(default)]
    connections: BTreeMap<String, Connection>,
}

/// A named connection to a cluster.
#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Connection {
    /// The URLs of the nodes, separated by commas.
    pub url: String,
    /// The user to log in as.
    pub user: Option<String>,
    /// The user's password.
    pub password: Option<String>,
    /// The certificate of the CA that signed the nodes' certificates.
    pub cacert: Option<PathBuf>,
    /// The client certificate for mutual TLS.
    pub cert: Option<PathBuf>,
    /// The private key of the client certificate.
    pub key: Option<PathBuf>,
    /// Whether to use the addresses that the cluster advertises.
    pub discovery: Option<bool>,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connection").field("url", &self.url).finish_non_exhaustive()
    }
}

impl Connections {
    /// Reads the user's `config.toml`. A missing file defines no connections.
    ///
    /// # Errors
    /// If the file is unreadable or invalid, or contains a password and is accessible to other users.
    pub fn read() -> Result<Connections, Failure> {
        let Some(path) = file() else { return Ok(Connections::default()) };
        let wrong = |why: String| Failure::Message(format!("{}: {why}", path.display()));
        let text = match crate::text::encoding::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Connections::default()),
            Err(error) => return Err(wrong(error.to_string())),
        };
        let read: Connections = toml::from_str(&text).map_err(|error| wrong(error.to_string()))?;
        if read.connections.values().any(|connection| connection.password.is_some()) && is_open(&path) {
            return Err(wrong(
                "the file contains a password and other users can access it; run chmod 600 on it".into(),
            ));
        }
        Ok(read)
    }

    /// The connection named `given`, or the default connection if `given` is `None`. Returns `None` if there is no default,
    /// or if the name is unknown and should be treated as a URL.
    ///
    /// # Errors
    /// If the file names a default connection that it does not define.
    pub fn find(&self, given: Option<&str>) -> Result<Option<&Connection>, Failure> {
        match (given, &self.connection) {
            (Some(name), _) => Ok(self.connections.get(name)),
            (None, None) => Ok(None),
            (None, Some(name)) => self.connections.get(name).map(Some).ok_or_else(|| {
                Failure::Message(format!("connection = {name:?} in config.toml is not defined under [connections]"))
            }),
        }
    }
}

fn file() -> Option<PathBuf> {
    platform::path_in("JETTRA_SHELL_CONFIG").or_else(|| Some(platform::config_directory()?.join("jettra/config.toml")))
}

#[cfg(unix)]
fn is_open(path: &std::path::Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    std::fs::metadata(path).is_ok_and(|found| found.permissions().mode() & 0o077 != 0)
}

#[cfg(not(unix))]
fn is_open(_: &std::path::Path) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_is_a_file_once_its_lines_count() {
        let lines = EXAMPLE.lines().filter_map(|line| {
            let line = line.strip_prefix("# ")?;
            (line.contains(" = ") || line.starts_with('[')).then_some(line)
        });
        let text = lines.collect::<Vec<_>>().join("\n");
        let read: Connections = toml::from_str(&text).unwrap();
        let shop = read.find(None).unwrap().unwrap();
        assert_eq!((shop.user.as_deref(), shop.url.split(',').count()), (Some("eva"), 2));
        assert!(read.find(Some("http://localhost:8080")).unwrap().is_none());
        assert!(toml::from_str::<Connections>(EXAMPLE).unwrap().find(None).unwrap().is_none());
    }
}
