//! Debian's nginx on loopback, with the configuration in the manual.

use std::path::{Path, PathBuf};

use tokio::process::Child;

use super::checkout::read_file;
use super::cluster::LIMIT;
use super::node::{Node, free_ports, run_to_end};
use super::process;
use super::wait::eventually;

/// A single process that writes only to its own directory. Like many sites, it compresses JSON unless told otherwise.
const MAIN_CONFIG: &str = "
    daemon off; master_process off; pid nginx.pid;
    events {}
    http {
        access_log off; gzip on; gzip_types application/json; gzip_min_length 1;
        client_body_temp_path body; proxy_temp_path proxy;
        fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
        include jettra.conf;
    }";

/// A running proxy. Dropping it ends the process.
pub struct Nginx {
    /// `https://localhost:<port>`. The manual's prefix is `/jettra`.
    pub origin: String,
    /// The CA of its certificate.
    pub ca: PathBuf,
    _process: Child,
    dir: tempfile::TempDir,
}

impl Nginx {
    /// Starts a proxy for `nodes`. Each of `edits` replaces a piece of the manual's configuration.
    pub async fn start(nodes: &[Node], edits: &[(&str, &str)]) -> Nginx {
        let dir = tempfile::tempdir().unwrap();
        let created = run_to_end(dir.path(), &["certs", "localhost"]).await;
        assert!(created.status.success(), "{created:?}");
        let certificates = dir.path().join("certs/localhost");

        let port = free_ports(1);
        std::fs::write(dir.path().join("jettra.conf"), site_config(nodes, port, &certificates, edits)).unwrap();
        std::fs::write(dir.path().join("nginx.conf"), MAIN_CONFIG).unwrap();

        let mut command = process::async_command("/usr/sbin/nginx");
        command.arg("-p").arg(dir.path()).args(["-c", "nginx.conf", "-e", "error.log", "-g", "error_log error.log;"]);
        let mut process = command.spawn().expect("nginx is installed");
        eventually(LIMIT, "nginx listens", async || {
            assert_eq!(process.try_wait().unwrap(), None, "nginx has exited");
            tokio::net::TcpStream::connect(("127.0.0.1", port)).await.map_err(|error| error.to_string())
        })
        .await;
        Nginx { origin: format!("https://localhost:{port}"), ca: certificates.join("ca.pem"), _process: process, dir }
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- nginx\n{}", std::fs::read_to_string(self.dir.path().join("error.log")).unwrap_or_default());
        }
    }
}

fn site_config(nodes: &[Node], port: u16, certificates: &Path, edits: &[(&str, &str)]) -> String {
    let manual = read_file("docs/operate/proxy.md");
    let (_, block) = manual.split_once("```nginx\n").unwrap();
    let mut config = block.split_once("```").unwrap().0.to_owned();

    let servers: Vec<String> = nodes.iter().map(|node| format!("server 127.0.0.1:{};", node.port)).collect();
    let servers = servers.join("\n");
    let listen = format!("listen 127.0.0.1:{port}");
    let local = [
        ("server db1:8080;\n    server db2:8080;\n    server db3:8080;", servers.as_str()),
        ("listen 443", listen.as_str()),
        ("/etc/nginx/tls", certificates.to_str().unwrap()),
    ];
    for (old, new) in local.iter().chain(edits) {
        assert!(config.contains(old), "the manual's configuration lacks {old}");
        config = config.replace(old, new);
    }
    config
}
