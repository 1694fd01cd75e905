//! A real S3 server on loopback: `rclone serve s3`, version 1.65 or newer, with the bucket `backups`. `RCLONE` may name the program.

use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use tempfile::TempDir;

use crate::common::{LIMIT, Node, eventually, free_ports, process, program};

pub struct S3Server {
    dir: TempDir,
    address: String,
    process: Option<Child>,
}

impl S3Server {
    pub async fn start() -> S3Server {
        let address = format!("127.0.0.1:{}", free_ports(1));
        let mut server = S3Server { dir: tempfile::tempdir().unwrap(), address, process: None };
        std::fs::create_dir(server.bucket()).unwrap();
        server.resume().await;
        server
    }

    /// The directory that holds the bucket's objects as files. The server caches nothing, so a test may change them.
    pub fn bucket(&self) -> PathBuf {
        self.dir.path().join("backups")
    }

    #[allow(dead_code, reason = "only the fault harness uses it")]
    pub fn address(&self) -> std::net::SocketAddr {
        self.address.parse().unwrap()
    }

    pub async fn resume(&mut self) {
        let mut command = process::command(std::env::var_os("RCLONE").unwrap_or_else(|| "rclone".into()));
        // Tests change the bucket's files directly. With a cache time of zero, rclone's expiry timer would use a whole core.
        command.args(["serve", "s3", "--config", "/dev/null", "--auth-key", "key,secret", "--dir-cache-time", "2ms"]);
        command.args(["--addr", &self.address]).arg(self.dir.path()).stdout(Stdio::null()).stderr(Stdio::null());
        self.process = Some(command.spawn().expect("rclone 1.65 or newer is needed for this test: install it"));
        let connect = async || tokio::net::TcpStream::connect(&self.address).await.map_err(|e| e.to_string());
        eventually(LIMIT, "`rclone serve s3` listens", connect).await;
    }

    pub fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().and_then(|()| process.wait()).ok();
        }
    }

    /// With an explicit endpoint and keys, a client contacts no other address.
    fn environment(&self) -> [(&str, String); 5] {
        [
            ("AWS_ENDPOINT_URL", format!("http://{}", self.address)),
            ("AWS_ENDPOINT_URL_S3", format!("http://{}", self.address)),
            ("AWS_ALLOW_HTTP", "true".to_owned()),
            ("AWS_ACCESS_KEY_ID", "key".to_owned()),
            ("AWS_SECRET_ACCESS_KEY", "secret".to_owned()),
        ]
    }

    /// Gives a node access from its next start.
    pub fn admit(&self, node: &mut Node) {
        self.environment().iter().for_each(|(name, value)| node.set_env(name, value));
    }

    /// Runs `jettra-server` in `dir` with access to the bucket. Returns its output, or its error message.
    pub async fn run(&self, dir: &Path, arguments: &[&str]) -> Result<String, String> {
        self.run_program(&program(), dir, arguments).await
    }

    pub async fn run_program(&self, program: &Path, dir: &Path, arguments: &[&str]) -> Result<String, String> {
        let mut command = process::async_command(program);
        command.args(arguments).current_dir(dir).envs(self.environment());
        let output = tokio::time::timeout(20 * LIMIT, command.output()).await.unwrap().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        self.stop();
    }
}
