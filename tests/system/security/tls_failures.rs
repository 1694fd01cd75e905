//! Every TLS failure names its cause and remedy: to the client, and in the node's log if the node can know of it.

use std::path::Path;
use std::time::{Duration, SystemTime};

use crate::common::{LIMIT, Node, SECOND, eventually, free_ports, member_config, run_to_end};
use jettra_client::{Error, JettraClient, Tls};
use rcgen::{BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair};
use serde_json::json;

const DAY: Duration = Duration::from_secs(86_400);

/// A change to a valid certificate for `localhost`.
type Fault = fn(&mut CertificateParams);

struct Authority {
    pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn new(name: &str) -> Authority {
        Authority::with(name, None, |_| {})
    }

    /// A root, or an intermediate of `parent`.
    fn with(name: &str, parent: Option<&Authority>, fault: Fault) -> Authority {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        fault(&mut params);
        let certificate =
            parent.map_or_else(|| params.self_signed(&key), |parent| params.signed_by(&key, &parent.issuer));
        Authority { pem: certificate.unwrap().pem(), issuer: Issuer::new(params, key) }
    }

    /// A certificate and its key.
    fn issue(&self, fault: Fault) -> (String, String) {
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        fault(&mut params);
        let key = KeyPair::generate().unwrap();
        (params.signed_by(&key, &self.issuer).unwrap().pem(), key.serialize_pem())
    }

    fn trusted(&self) -> Tls {
        Tls::default().authority(self.pem.as_bytes()).unwrap()
    }
}

fn write_identity(dir: &Path, (certificate, key): (String, String)) {
    std::fs::write(dir.join("cert.pem"), certificate).unwrap();
    std::fs::write(dir.join("key.pem"), key).unwrap();
}

/// Starts a node with `cert.pem` of `dir`, without a request, which would fail.
async fn listening(dir: &Path, is_mutual: bool) -> Node {
    let mut node = Node::new(dir, "node", json!({"TlsClientAuth": is_mutual}));
    node.arguments(&["--tls-cert", dir.join("cert.pem").to_str().unwrap()]);
    node.launch();
    let connect = async || tokio::net::TcpStream::connect(("localhost", node.port)).await.map_err(|e| e.to_string());
    eventually(LIMIT, "the node listens", connect).await;
    node
}

/// Waits until a request fails with this explanation and no other advice.
async fn assert_explained(url: &str, tls: Tls, expected: &str) {
    let client = JettraClient::builder().url(url).tls(tls).deadline(SECOND / 2).build().unwrap();
    let message = eventually(LIMIT, expected, async || match client.list_databases().await {
        Err(error @ Error::Connect { .. }) if error.to_string().contains(expected) => Ok(error.to_string()),
        other => Err(format!("{other:?}")),
    })
    .await;
    assert!(!message.contains("check the URL"), "{message}");
}

#[tokio::test]
async fn a_faulty_node_certificate_is_explained_by_the_node_and_the_client() {
    let authority = Authority::new("authority");
    let faults: [(Fault, &str); 4] = [
        (|params| params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained), "basicConstraints=critical,CA:FALSE"),
        (|params| params.not_after = (SystemTime::now() - DAY).into(), "has expired; renew it"),
        (|params| params.not_before = (SystemTime::now() + DAY).into(), "not valid yet; correct the clock"),
        (
            |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth],
            "extendedKeyUsage=serverAuth",
        ),
    ];
    for (fault, expected) in faults {
        let dir = tempfile::tempdir().unwrap();
        write_identity(dir.path(), authority.issue(fault));
        let node = listening(dir.path(), false).await;
        assert_explained(&format!("https://localhost:{}", node.port), authority.trusted(), expected).await;
        assert!(node.log().contains(expected), "{}", node.log());
    }
}

#[tokio::test]
async fn a_wrong_client_setting_is_explained() {
    let (authority, other) = (Authority::new("authority"), Authority::new("other"));
    let dir = tempfile::tempdir().unwrap();
    write_identity(dir.path(), authority.issue(|_| {}));
    // As a Windows editor saves it.
    std::fs::write(dir.path().join("ca.pem"), format!("\u{feff}{}", authority.pem.replace('\n', "\r\n"))).unwrap();
    let node = listening(dir.path(), true).await;
    let url = format!("https://localhost:{}", node.port);
    let showing =
        |(cert, key): (String, String)| authority.trusted().identity(cert.as_bytes(), key.as_bytes()).unwrap();
    for (tls, expected) in [
        (other.trusted(), "not signed by a trusted certificate authority"),
        (Authority::new("authority").trusted(), "give the current CA certificate with --cacert"),
        (authority.trusted(), "requires a client certificate; give one with --cert and --key"),
        (showing(other.issue(|_| {})), "does not trust the issuer of the client certificate"),
        (
            showing(authority.issue(|params| params.not_after = (SystemTime::now() - DAY).into())),
            "the client certificate has expired",
        ),
        (
            showing(authority.issue(|params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth])),
            "extendedKeyUsage=clientAuth",
        ),
    ] {
        assert_explained(&url, tls, expected).await;
    }
    assert_explained(&url.replace("localhost", "127.0.0.1"), authority.trusted(), "not for this host name").await;
    assert!(!node.log().contains("will reject"), "{}", node.log());

    let plain = Node::standalone(json!({})).await;
    assert_explained(&plain.url().replace("http:", "https:"), authority.trusted(), "use http://").await;
    let mismatched = showing((authority.issue(|_| {}).0, authority.issue(|_| {}).1)).client_config().unwrap_err();
    assert!(mismatched.to_string().contains("does not belong to the certificate"), "{mismatched}");
}

#[tokio::test]
async fn an_unusable_file_stops_the_node_with_the_remedy() {
    let authority = Authority::new("authority");
    let (certificate, key) = authority.issue(|_| {});
    let dir = tempfile::tempdir().unwrap();
    for (identity, expected) in [
        (authority.issue(|params| params.subject_alt_names.clear()), "-addext subjectAltName=DNS:localhost"),
        ((certificate.clone(), key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY")), "remove its password"),
        ((certificate.replace("CERTIFICATE", "CERTIFICATE REQUEST"), key.clone()), "a signing request"),
        ((key, certificate), "not swapped"),
    ] {
        write_identity(dir.path(), identity);
        let port = free_ports(1).to_string();
        let ended = run_to_end(dir.path(), &["--port", &port, "--data-dir", "data", "--tls-cert", "cert.pem"]).await;
        let message = String::from_utf8(ended.stderr).unwrap();
        assert!(ended.status.code() == Some(2) && message.contains(expected), "{expected}: {message}");
    }
}

#[tokio::test]
async fn a_renewal_that_other_nodes_would_reject_is_not_loaded() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::new("authority"));
    std::fs::write(dir.path().join("ca.pem"), &authority.pem).unwrap();
    let (certificate, key) = authority.issue(|_| {});
    let tls = authority.trusted().identity(certificate.as_bytes(), key.as_bytes()).unwrap();
    write_identity(dir.path(), (certificate, key));
    let mut node = Node::new(dir.path(), "node1", member_config("node1", true));
    node.configure("TlsCert", dir.path().join("cert.pem").to_str().unwrap());
    node.configure("AdvertiseUrl", node.url());
    node.configure("TlsClientAuth", true);
    node.launch();
    let client = JettraClient::builder().url(node.url()).tls(tls).build().unwrap();
    let findings_with = async |text: &str| {
        eventually(LIMIT, text, async || {
            let findings = format!("{:?}", client.get_health_report().await.map(|report| report.findings));
            if findings.contains(text) { Ok(findings) } else { Err(findings) }
        })
        .await
    };
    eventually(LIMIT, "the node serves", async || client.list_databases().await.map_err(|e| e.to_string())).await;

    let server_only: Fault = |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    write_identity(dir.path(), authority.issue(server_only));
    assert!(!findings_with("is not used: TlsClientAuth is set").await.contains("other nodes reject"));

    // After a restart there is no previous certificate. This time the restriction is that of an intermediate.
    node.kill();
    let intermediate = Authority::with("intermediate", Some(&authority), server_only);
    let (certificate, key) = intermediate.issue(|_| {});
    write_identity(dir.path(), (certificate + &intermediate.pem, key));
    node.launch();
    findings_with("other nodes reject the certificate of node1").await;
}

#[tokio::test]
async fn expiry_is_checked_along_the_chain_and_relative_to_the_lifetime() {
    fn valid<const DAYS_AGO: u32, const DAYS_LEFT: u32>(params: &mut CertificateParams) {
        params.not_before = (SystemTime::now() - DAYS_AGO * DAY).into();
        params.not_after = (SystemTime::now() + DAYS_LEFT * DAY).into();
    }
    let long: Fault = valid::<1, 365>;
    let cases: [([Fault; 3], u32, Option<&str>); 4] = [
        ([long, long, valid::<0, 6>], 6, None),
        ([long, long, valid::<5, 1>], 1, Some("the certificate of")),
        ([long, valid::<0, 1>, long], 1, Some("CN=intermediate")),
        ([valid::<365, 20>, long, valid::<0, 6>], 6, Some("CN=root")),
    ];
    for ([root, intermediate, own], days_left, expected) in cases {
        let (dir, root) = (tempfile::tempdir().unwrap(), Authority::with("root", None, root));
        let intermediate = Authority::with("intermediate", Some(&root), intermediate);
        let unrelated = Authority::with("unrelated", None, valid::<365, 0>);
        std::fs::write(dir.path().join("ca.pem"), unrelated.pem + &root.pem).unwrap();
        let (certificate, key) = intermediate.issue(own);
        write_identity(dir.path(), (certificate + &intermediate.pem, key));
        let node = Node::standalone(json!({ "TlsCert": dir.path().join("cert.pem") })).await;
        node.catch_up().await;

        let findings = node.get("/api/cluster/doctor").await.ok()["findings"].to_string();
        assert_eq!(findings.contains(expected.unwrap_or("certificate")), expected.is_some(), "{findings}");
        let expiry: f64 = node.metric("jettra_tls_expiry_timestamp_seconds").await.unwrap();
        let seconds_left = expiry - SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs_f64();
        assert_eq!((seconds_left / DAY.as_secs_f64()).round() as u32, days_left);
    }
}
