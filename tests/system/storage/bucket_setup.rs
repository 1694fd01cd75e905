//! A faulty setup of the bucket is reported with its remedy when the schedule is set.
//!
//! Every process here has both keys and a loopback endpoint, so that it contacts no other address.

use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};

use super::continuous::URL;
use super::retention::{SCHEDULE, doctor_says, next_copy, node_with};
use crate::bucket::Bucket;
use crate::common::{Node, run_to_end};

/// Sets a schedule with the bucket, and returns the warnings of the response.
async fn warnings(node: &Node) -> Vec<String> {
    // The test of the bucket gets a share of this time, which must suffice on a busy machine.
    let mut reply = node.put(&format!("{SCHEDULE}?timeout=30s"), json!({ "every": "1h", "to": URL })).await.ok();
    serde_json::from_value::<Option<_>>(reply["warnings"].take()).unwrap().unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_a_schedule_tests_a_write_a_read_and_a_deletion() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    assert_eq!(warnings(&node).await, [""; 0]);

    for (method, permission, files_left) in
        [("PUT", "s3:PutObject", 0), ("GET", "s3:GetObject", 0), ("DELETE", "s3:DeleteObject", 1)]
    {
        bucket.reject(&format!("{method} /backups/shop/"), 403, "AccessDenied");
        let found = warnings(&node).await;
        assert!(matches!(&found[..], [one] if one.contains("AccessDenied") && one.contains(permission)), "{found:?}");
        assert_eq!(bucket.names("_access_check_").len(), files_left);
        bucket.end_rejections();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn object_lock_and_an_unused_encryption_key_name_their_variables() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let mut node = node_with(&bucket, root.path()).await;
    bucket.require_checksums();
    assert!(warnings(&node).await.concat().contains("set AWS_CHECKSUM_ALGORITHM=sha256"));
    doctor_says(&node, "set AWS_CHECKSUM_ALGORITHM=sha256").await;

    let key = ("AWS_SSE_CUSTOMER_KEY_BASE64", "aHVzaA==");
    let unused = "AWS_SSE_CUSTOMER_KEY_BASE64 is ignored: also set AWS_SERVER_SIDE_ENCRYPTION=sse-c";
    node.set_env("AWS_CHECKSUM_ALGORITHM", "sha256");
    node.set_env(key.0, key.1);
    node.restart().await;
    next_copy(&node, "").await;

    assert!(node.log().contains(unused) && !node.log().contains(key.1), "{}", node.log());
    assert!(node.get(SCHEDULE).await.ok()["warnings"].to_string().contains(unused));
    assert_eq!(warnings(&node).await, [format!("bucket: {unused}")]);
    let output = bucket.run(root.path(), &["backup", "inspect", URL], &[key]).await;
    assert!(output.status.success() && String::from_utf8_lossy(&output.stderr).contains(unused), "{output:?}");
}

/// Serves `bucket` over TLS with the certificate in `dir`, and returns the endpoint.
async fn serve_with_tls(bucket: &Bucket, dir: &Path) -> String {
    let chain = vec![CertificateDer::from_pem_file(dir.join("cert.pem")).unwrap()];
    let key = PrivateKeyDer::from_pem_file(dir.join("key.pem")).unwrap();
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config.with_single_cert(chain, key).unwrap()));

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("https://{}", listener.local_addr().unwrap());
    let plain = bucket.url["http://".len()..].to_owned();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let handshake = acceptor.accept(client);
            let plain = plain.clone();
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut handshake.await?, &mut TcpStream::connect(plain).await?).await
            });
        }
    });
    endpoint
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_ca_is_named_in_the_error_and_trusted_through_its_variable() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    warnings(&node).await;
    next_copy(&node, "").await;

    assert!(run_to_end(root.path(), &["certs", "--dir", "tls", "127.0.0.1"]).await.status.success());
    let endpoint = serve_with_tls(&bucket, &root.path().join("tls/127.0.0.1")).await;
    let verify = async |bundle: &str| {
        let variables = [("AWS_ENDPOINT_URL_S3", endpoint.as_str()), ("AWS_CA_BUNDLE", bundle)];
        let output = bucket.run(root.path(), &["backup", "verify", URL], &variables).await;
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };

    let (is_verified, errors) = verify("missing.pem").await;
    for part in ["AWS_CA_BUNDLE is ignored", "UnknownIssuer", "set AWS_CA_BUNDLE"] {
        assert!(!is_verified && errors.contains(part) && !errors.contains("retrying"), "{errors}");
    }
    let (is_verified, errors) = verify("tls/127.0.0.1/ca.pem").await;
    assert!(is_verified, "{errors}");
}
