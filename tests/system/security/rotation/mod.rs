//! Follows `docs/operate/rotation.md` on three nodes, while an application on each port writes.

mod applications;

use std::path::{Path, PathBuf};

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Value, json};
use tempfile::TempDir;

use self::applications::{Applications, USER, connect_with_tls};
use crate::bucket::KEY;
use crate::common::{
    Cluster, LIMIT, Node, eventually, free_ports, member_config, process, read_file, run_to_end, shell_program,
};
use crate::requests::{basic, count, until};
use crate::storage::archive_recovery::Site;
use crate::storage::continuous::{URL, archived};

const ADMIN_PASSWORD: &str = "the password of admin";
const OLD_PASSWORD: &str = "the old password of app";
const NEW_PASSWORD: &str = "the new password of app";
const OLD_SECRET: &str = "the old secret of this cluster";
const NEW_SECRET: &str = "the new secret of this cluster";

/// The commands in the code blocks of one section of the page.
fn commands<const N: usize>(heading: &str) -> [String; N] {
    let page = read_file("docs/operate/rotation.md");
    let section = page.split("\n## ").find(|section| section.starts_with(heading)).expect(heading);
    let blocks = section.split("```").skip(1).step_by(2);
    let found: Vec<String> = blocks.map(|block| block.trim_start_matches("text").trim().to_owned()).collect();
    found.try_into().unwrap()
}

/// The arguments of a command of the page that runs `jettra-server`.
fn server_arguments(command: &str) -> Vec<&str> {
    command.strip_prefix("jettra-server ").unwrap().split(' ').collect()
}

/// Creates the certificate that all nodes share, and returns its directory.
async fn issue_certificate(dir: &Path) -> PathBuf {
    let [command] = commands("Certificates");
    let output = run_to_end(dir, &server_arguments(&command.replace("db1 db2 db3", "localhost"))).await;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    dir.join("certs/localhost")
}

fn copy_files(from: &Path, to: &Path, names: &[&str]) {
    for name in names {
        std::fs::copy(from.join(name), to.join(name)).unwrap();
    }
}

fn write_s3_key(node: &Node, name: &str) {
    std::fs::write(node.dir().join("s3-id"), format!("{KEY}{name}\n")).unwrap();
    std::fs::write(node.dir().join("s3-secret"), format!("secret-{name}\n")).unwrap();
}

struct Deployment {
    cluster: Cluster,
    site: Site,
    /// The operator's directory, which has the CA.
    dir: TempDir,
}

impl Deployment {
    /// Three nodes with TLS, both ports, passwords and a continuous backup.
    async fn start() -> Self {
        let site = Site::new().await;
        let dir = tempfile::tempdir().unwrap();
        let issued = issue_certificate(dir.path()).await;

        let config = |number| (number <= 3).then(|| member_config(&format!("node{number}"), number == 1));
        let mut cluster = Cluster::unregistered(config).await;
        for node in &mut cluster.nodes {
            copy_files(&issued, node.dir(), &["ca.pem", "key.pem", "cert.pem"]);
            node.configure("TlsCert", json!(node.dir().join("cert.pem")));
            node.configure("MongoPort", free_ports(1));
            node.configure("ClusterSecret", OLD_SECRET);
            node.configure("DrainMs", 2_000);

            write_s3_key(node, "OLD");
            for (name, value) in site.bucket.environment() {
                match name {
                    "AWS_ACCESS_KEY_ID" => node.set_env("AWS_ACCESS_KEY_ID_FILE", "s3-id"),
                    "AWS_SECRET_ACCESS_KEY" => node.set_env("AWS_SECRET_ACCESS_KEY_FILE", "s3-secret"),
                    _ => node.set_env(name, value),
                }
            }
            node.start().await;
        }
        for place in 1..3 {
            cluster.register(place).await;
        }
        cluster.settled().await;

        let node = &cluster.nodes[0];
        until(node, "/api/cluster/settings", "verifiers are on", |settings| settings["scramVerifiers"] == 1).await;
        node.post("/api/change-password", json!({ "newPassword": ADMIN_PASSWORD })).await.ok();
        cluster.nodes.iter_mut().for_each(|node| node.authorize(basic("admin", ADMIN_PASSWORD)));

        let node = &cluster.nodes[0];
        let roles = ["shop", "store"].map(|db| json!({ "role": "readWrite", "db": db }));
        node.post("/api/users", json!({ "username": USER, "password": OLD_PASSWORD, "roles": roles })).await.ok();
        node.put("/api/backup/schedule", json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
        archived(node, 1).await;
        Deployment { cluster, site, dir }
    }

    fn ca_file(&self) -> PathBuf {
        self.dir.path().join("certs/ca.pem")
    }

    /// Runs a command of the shell as the administrator, and returns its output.
    async fn shell(&self, command: &str) -> String {
        let mut shell = process::async_command(shell_program());
        shell.arg("--cacert").arg(self.ca_file()).arg(self.cluster.nodes[0].url());
        shell.args(["-u", "admin", "--format", "json", "-c", command]);
        shell.env("JETTRA_PASSWORD", ADMIN_PASSWORD).env("JETTRA_NEW_PASSWORD", NEW_PASSWORD);

        let output = process::output(&mut shell).await;
        assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    async fn rotate_password(&self, applications: &Applications) {
        let [retain, list, discard] = commands("A user's password");
        let last_use = async || {
            let users: Value = serde_json::from_str(&self.shell(&list).await).unwrap();
            users[0]["retained_password"]["last_used"].as_u64()
        };

        self.shell(&retain).await;
        applications.work().await;
        eventually(LIMIT, "the old password is in use", async || last_use().await.ok_or_else(String::new)).await;

        applications.set_password(NEW_PASSWORD);
        applications.work().await;
        let last = last_use().await;
        // The manual states this accuracy.
        let began = tokio::time::Instant::now();
        while began.elapsed().as_secs() <= 10 {
            applications.work().await;
        }
        assert_eq!(last_use().await, last);

        self.shell(&discard).await;
        for node in &self.cluster.nodes {
            let request = node.anonymous("GET", "/api/dbs").header("authorization", basic(USER, OLD_PASSWORD));
            node.send(request).await.error("unauthorized");
        }
    }

    async fn rotate_cluster_secret(&mut self, applications: &Applications) {
        for before in [json!(OLD_SECRET), Value::Null] {
            let mut order = self.cluster.followers().await;
            order.push(self.cluster.leader().await);
            for place in order {
                let node = &mut self.cluster.nodes[place];
                let path = format!("/api/cluster/safe-to-stop?node={}", node.id);
                eventually(LIMIT, "the node may stop", async || node.try_get(&path).await?.success()).await;

                node.configure("ClusterSecret", NEW_SECRET);
                node.configure("ClusterSecretBefore", before.clone());
                assert!(node.stop_gracefully().await.0.success());
                node.start().await;
                node.wait_for_readiness(200).await;
                applications.work().await;
            }
        }
    }

    async fn rotate_certificates(&self) {
        let served = async |node: &Node| {
            let stream = connect_with_tls(&node.mongo_address().unwrap(), &self.ca_file()).await.unwrap();
            stream.get_ref().1.peer_certificates().unwrap()[0].to_vec()
        };

        let issued = issue_certificate(self.dir.path()).await;
        let new = CertificateDer::from_pem_file(issued.join("cert.pem")).unwrap().to_vec();
        for node in &self.cluster.nodes {
            assert_ne!(served(node).await, new);
            copy_files(&issued, node.dir(), &["key.pem", "cert.pem"]);
            let is_loaded = async || if served(node).await == new { Ok(()) } else { Err("the old one".to_owned()) };
            eventually(LIMIT, "the node serves the new certificate", is_loaded).await;
        }
    }

    fn rotate_s3_keys(&self) {
        for node in &self.cluster.nodes {
            write_s3_key(node, "NEW");
        }
        self.site.bucket.revoke(&format!("{KEY}OLD"));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute"]
async fn soak_rotating_every_secret_fails_no_request_and_leaves_no_gap() {
    let mut deployment = Deployment::start().await;
    let applications = Applications::start(&deployment.cluster, deployment.ca_file(), OLD_PASSWORD);
    applications.work().await;

    deployment.rotate_password(&applications).await;
    applications.work().await;
    deployment.rotate_cluster_secret(&applications).await;
    deployment.rotate_certificates().await;
    applications.work().await;
    // No restart follows, so the nodes must have read the files again.
    deployment.rotate_s3_keys();
    applications.work().await;

    let [over_http, over_mongo_port] = applications.stop().await;
    println!("{over_http} writes over HTTP, and {over_mongo_port} over the MongoDB port");
    let node = &deployment.cluster.nodes[0];
    assert_eq!((count(node, "shop", "http").await, count(node, "store", "driver").await), (over_http, over_mongo_port));

    let last_rev = node.post("/api/doc?db=shop&col=end", "{}").await.ok()["rev"].as_u64().unwrap();
    archived(node, last_rev).await;
    let doctor = node.get("/api/cluster/doctor").await.ok().to_string();
    assert!(!["certificate", "archive", "backup"].iter().any(|word| doctor.contains(word)), "{doctor}");

    // A gap would have led to a second full backup.
    let site = &deployment.site;
    assert_eq!(site.bucket.names(".zip").len(), 1);
    let [verify] = commands("S3 keys");
    site.run(&server_arguments(&verify.replace("s3://bucket/folder", URL))).await.unwrap();
    assert_eq!(site.restore(&[URL]).await, Ok(over_http + over_mongo_port + 1));
}
