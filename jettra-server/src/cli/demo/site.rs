//! Prepares the directories, configuration files and ports of the demo's nodes.

use std::fs::{File, OpenOptions};
use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use serde_json::json;
use tempfile::TempDir;

use super::DemoError;
use crate::cli::args::DemoArgs;
use crate::config::{Config, FileText, Flags, NodeUrl};
use crate::tls;

/// The environment variables that the nodes must not inherit, because they would override each node's own configuration.
pub(super) const PER_NODE_ENV: [&str; 10] = [
    "JETTRA_CONFIG",
    "JETTRA_HOST",
    "JETTRA_PORT",
    "JETTRA_DATA_DIR",
    "JETTRA_DISTRIBUTED",
    "JETTRA_NODE_ID",
    "JETTRA_BOOTSTRAP",
    "JETTRA_BOOTSTRAP_EXPECT",
    "JETTRA_PEERS",
    "JETTRA_ADVERTISE_URL",
];

/// The directories and addresses of all nodes.
pub(super) struct Site {
    pub nodes: Vec<NodeSite>,
    /// The CA certificate that verifies the nodes, if they use TLS.
    pub ca: Option<PathBuf>,
    dir: Dir,
}

enum Dir {
    /// The directory and its content are removed on drop.
    Temporary(TempDir),
    Kept(PathBuf),
}

/// The directory and addresses of one node.
#[derive(Debug, Clone)]
pub(super) struct NodeSite {
    pub id: String,
    pub url: NodeUrl,
    /// Its port for MongoDB's protocol, which is chosen at each start.
    pub mongo_port: u16,
    dir: PathBuf,
}

impl Site {
    /// Creates each node's directory and configuration file, and checks that its port is free. Configuration files from an
    /// earlier run in `--dir` are reused unchanged.
    pub fn prepare(args: &DemoArgs) -> Result<Site, DemoError> {
        let dir = match &args.dir {
            None => Dir::Temporary(temporary()?),
            Some(path) => Dir::Kept(std::path::absolute(path).map_err(|error| unusable(path, &error))?),
        };
        let root = dir.path().to_owned();
        let tls = args.tls.as_ref().map(|dir| std::path::absolute(dir.join(tls::CERT)));
        let mut tls = tls.transpose().map_err(|error| unusable(&root, &error))?;
        let mongo_ports = match args.mongo_port {
            Some(first) => requested_mongo_ports(first, args)?,
            None => mongo_ports(args.nodes, args.port),
        };
        let mut nodes: Vec<NodeSite> = (0..args.nodes)
            .zip(mongo_ports)
            .map(|(place, mongo_port)| NodeSite::new(&root, place, args.port, mongo_port))
            .collect();
        refuse_more_nodes_than_asked_for(&root, args)?;
        for (place, node) in nodes.iter_mut().enumerate() {
            if let Some(made) = node.made_before(args)? {
                node.url = made.advertise_url;
                tls = made.tls_cert;
            } else if tls.is_some() {
                node.url = node.url.clone().by_tls();
            }
            refuse_port_in_use(args.port + u16::try_from(place).unwrap_or(u16::MAX), "--port")?;
        }
        std::fs::create_dir_all(&root).map_err(|error| unusable(&root, &error))?;
        for (place, node) in nodes.iter().enumerate() {
            node.close()?;
            node.write_config(place == 0, tls.as_deref()).map_err(|error| unusable(&node.dir, &error))?;
        }
        let ca = tls.map(|cert| cert.with_file_name(tls::CA)).filter(|ca| ca.is_file());
        Ok(Site { nodes, ca, dir })
    }

    /// The root directory of the demo.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Whether the directory is removed when the demo exits.
    pub fn is_temporary(&self) -> bool {
        matches!(self.dir, Dir::Temporary(_))
    }
}

impl Dir {
    fn path(&self) -> &Path {
        match self {
            Dir::Temporary(dir) => dir.path(),
            Dir::Kept(path) => path,
        }
    }
}

impl NodeSite {
    fn new(root: &Path, place: u16, first_port: u16, mongo_port: u16) -> Self {
        let id = format!("node{}", place + 1);
        NodeSite { url: NodeUrl::localhost(first_port + place), mongo_port, dir: root.join(&id), id }
    }

    /// The node's configuration file.
    pub fn config_path(&self) -> PathBuf {
        self.dir.join("config.json")
    }

    /// The node's log file.
    pub fn log_path(&self) -> PathBuf {
        self.dir.join("log")
    }

    /// Opens the log file for appending.
    pub fn open_log(&self) -> io::Result<File> {
        OpenOptions::new().create(true).append(true).open(self.log_path())
    }

    /// The log's last lines.
    pub fn log_tail(&self, lines: usize) -> String {
        let text = std::fs::read(self.log_path()).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let all: Vec<&str> = text.lines().collect();
        all[all.len().saturating_sub(lines)..].join("\n")
    }

    /// Restricts the node's directory to its owner, even if an earlier run left it accessible to other users.
    fn close(&self) -> Result<(), DemoError> {
        crate::sys::permissions::closed(&self.dir).map_err(|error| unusable(&self.dir, &error))
    }

    fn write_config(&self, first: bool, tls: Option<&Path>) -> io::Result<()> {
        if self.config_path().exists() {
            return Ok(());
        }
        let mut config = json!({
            "Host": "127.0.0.1",
            "Port": self.port(),
            "DataDir": self.dir.join("data"),
            "distributed": true,
            "NodeID": self.id,
            "Bootstrap": first,
            "Peers": [],
        });
        if let Some(cert) = tls {
            config["TlsCert"] = json!(cert);
        }
        std::fs::create_dir_all(&self.dir)?;
        std::fs::write(self.config_path(), format!("{config:#}\n"))
    }

    fn port(&self) -> u16 {
        self.url.authority().rsplit_once(':').and_then(|(_, port)| port.parse().ok()).unwrap_or_default()
    }

    /// Reads the configuration that an earlier run wrote for this node. Members know each other by URL, so a different port
    /// is an error.
    fn made_before(&self, args: &DemoArgs) -> Result<Option<Config>, DemoError> {
        let path = self.config_path();
        if !path.exists() {
            return Ok(None);
        }
        let text = std::fs::read_to_string(&path).map_err(|error| unusable(&path, &error))?;
        let file = FileText { path: path.clone(), text };
        let made = Config::resolve(Some(&file), &Default::default(), &Flags::default())
            .map_err(|error| DemoError::Refused(error.to_string()))?
            .config;
        let made_with = made.port;
        if made_with == self.port() {
            return Ok(Some(made));
        }
        let first = made_with.saturating_sub(self.port() - args.port);
        Err(DemoError::Refused(format!(
            "{} was created for port {made_with}: start with --port {first}, or with another --dir",
            path.display()
        )))
    }
}

/// Rejects a `--nodes` below the size of the existing cluster, which could then lack a majority.
fn refuse_more_nodes_than_asked_for(root: &Path, args: &DemoArgs) -> Result<(), DemoError> {
    let there = (1..=9).filter(|number| root.join(format!("node{number}")).join("config.json").exists()).count();
    if there <= args.nodes.into() {
        return Ok(());
    }
    Err(DemoError::Refused(format!(
        "{} contains a cluster of {there} nodes: start with --nodes {there}, or with another --dir",
        root.display()
    )))
}

/// `flag` is the option that chooses the port.
fn refuse_port_in_use(port: u16, flag: &str) -> Result<(), DemoError> {
    // A node binds both the IPv4 and the IPv6 loopback address.
    let taken = |ip| TcpListener::bind((ip, port)).err().filter(|error| error.kind() == io::ErrorKind::AddrInUse);
    match taken("127.0.0.1").or_else(|| taken("::1")) {
        None => Ok(()),
        Some(error) => Err(DemoError::Refused(format!(
            "port {port} cannot be used ({error}): stop the process that listens on it, or choose other ports with \
             {flag}"
        ))),
    }
}

fn temporary() -> Result<TempDir, DemoError> {
    tempfile::Builder::new().prefix("jettra-demo-").tempdir().map_err(|error| {
        DemoError::Refused(format!("cannot create a temporary directory ({error}): choose a directory with --dir"))
    })
}

fn unusable(path: &Path, error: &io::Error) -> DemoError {
    DemoError::Refused(format!(
        "cannot use {} ({error}): check its permissions or choose another --dir",
        path.display()
    ))
}

/// The ports from `first` on, which must be free and differ from the HTTP ports.
fn requested_mongo_ports(first: u16, args: &DemoArgs) -> Result<Vec<u16>, DemoError> {
    if first.abs_diff(args.port) < args.nodes {
        return Err(DemoError::Refused(format!(
            "the ports from --mongo-port {first} overlap those from --port {}: choose them at least {} apart",
            args.port, args.nodes
        )));
    }
    (first..first + args.nodes).map(|port| refuse_port_in_use(port, "--mongo-port").map(|()| port)).collect()
}

/// Chooses each node's port for MongoDB's protocol. A demo on the default HTTP ports gets MongoDB's usual port and those
/// after it, unless they are in use. Every other node gets a free port from the kernel.
fn mongo_ports(nodes: u16, first_http_port: u16) -> Vec<u16> {
    const DEFAULT_HTTP_PORT: u16 = 8080;
    const DEFAULT_MONGO_PORT: u16 = 27017;

    // The listeners stay open until all ports are chosen, because the kernel may assign a closed port again.
    let mut listeners = Vec::new();
    let mut reserve_free_port = || -> io::Result<u16> {
        let listener = TcpListener::bind(("127.0.0.1", 0))?;
        let port = listener.local_addr()?.port();
        listeners.push(listener);
        Ok(port)
    };

    let choose = |usual| {
        if first_http_port == DEFAULT_HTTP_PORT && refuse_port_in_use(usual, "--mongo-port").is_ok() {
            return usual;
        }
        reserve_free_port().unwrap_or(usual)
    };
    (DEFAULT_MONGO_PORT..DEFAULT_MONGO_PORT + nodes).map(choose).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn args(dir: &Path, nodes: u16, port: u16) -> DemoArgs {
        DemoArgs { nodes, dir: Some(dir.to_owned()), port, mongo_port: None, tls: None }
    }

    fn refusal(args: &DemoArgs) -> String {
        match Site::prepare(args) {
            Err(error) => error.to_string(),
            Ok(_) => panic!("not refused"),
        }
    }

    /// Finds three consecutive free ports below the ephemeral range, and returns the first.
    fn free_port() -> u16 {
        (17_000..30_000)
            .step_by(10)
            .find(|port| (0..3).all(|n| TcpListener::bind(("127.0.0.1", port + n)).is_ok()))
            .unwrap()
    }

    #[test]
    fn each_node_gets_a_directory_with_a_config_that_a_node_understands() {
        let dir = tempfile::tempdir().unwrap();
        let port = free_port();
        let site = Site::prepare(&args(dir.path(), 3, port)).unwrap();
        for (place, node) in site.nodes.iter().enumerate() {
            let text = std::fs::read_to_string(node.config_path()).unwrap();
            let file = FileText { path: node.config_path(), text };
            let loaded = Config::resolve(Some(&file), &Default::default(), &Flags::default()).unwrap();
            assert_eq!(loaded.warnings, [""; 0]);
            assert_eq!(loaded.config.advertise_url, node.url);
            assert_eq!((loaded.config.bootstrap, loaded.config.distributed), (place == 0, true));
        }
    }

    #[test]
    fn what_an_earlier_demo_left_is_taken_up_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        let port = free_port();
        let site = Site::prepare(&args(dir.path(), 2, port)).unwrap();
        let path = site.nodes[1].config_path();
        let edited = std::fs::read_to_string(&path).unwrap().replace("[]", r#"["http://localhost:9"]"#);
        std::fs::write(&path, &edited).unwrap();
        Site::prepare(&args(dir.path(), 3, port)).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), edited);
    }

    #[test]
    fn a_directory_made_with_other_ports_or_more_nodes_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let port = free_port();
        Site::prepare(&args(dir.path(), 3, port)).unwrap();
        let message = refusal(&args(dir.path(), 3, port + 1));
        assert!(message.contains(&format!("--port {port}")), "{message}");
        assert!(refusal(&args(dir.path(), 2, port)).contains("--nodes 3"));
    }

    #[test]
    fn nodes_get_distinct_mongodb_ports() {
        // Independent choices would collide in about half of these rounds.
        for _ in 0..10 {
            let ports: BTreeSet<u16> = mongo_ports(100, 18_080).into_iter().collect();
            assert_eq!(ports.len(), 100);
        }
    }

    #[test]
    fn a_port_in_use_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let taken = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let port = taken.local_addr().unwrap().port().min(65_500);
        let message = refusal(&args(dir.path(), 1, port));
        assert!(message.contains(&format!("port {port} cannot be used")), "{message}");
        assert!(!dir.path().join("node1").exists(), "nothing was made");
    }
}
