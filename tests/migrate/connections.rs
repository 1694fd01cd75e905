//! The connection strings of applications work, or the error names a remedy.

use mongodb::bson::doc;

use crate::common::Cluster;
use crate::harness::{Migration, Side, assert_has, assert_identical};

#[tokio::test(flavor = "multi_thread")]
async fn harmless_options_are_ignored_with_a_warning() {
    let (mut source, mut target) = Side::pair().await;
    source.uri += "/?compressors=zlib&socketTimeoutMS=30000&authMechanism=DEFAULT&readPreference=secondary&";
    target.uri += "?uuidRepresentation=standard;timeoutMS=1;maxPoolSize=0";

    let output = Migration::start(&source, &target, &["--cutover"]).exits_with(0).await;
    assert_has(&output, &["source: the option compressors is ignored", "target: the option timeoutMS is ignored"]);
    assert_identical(&source, &target).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsupported_option_has_a_remedy() {
    let (mut source, target) = Side::pair().await;
    let address = source.uri.clone();
    for (option, remedy) in [
        ("tlsCertificateKeyFilePassword=secret", "openssl pkey"),
        ("authMechanism=GSSAPI", "log in with a password"),
        ("proxyPassword=secret", "forward a port"),
        ("tsl=true", "correct or remove the option"),
    ] {
        source.uri = format!("{address}/?{option}");
        let output = Migration::start(&source, &target, &["--check"]).exits_with(2).await;
        assert_has(&output, &[remedy]);
        assert!(!output.contains("feature") && !output.contains("secret"), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_of_jettradb_is_a_current_source() {
    let (mut cluster, target) = tokio::join!(Cluster::with_mongo_ports(3), Side::start());
    let follower = cluster.followers().await[0];
    let mut source = Side::of(cluster.nodes.remove(follower)).await;
    source.uri += "/?directConnection=true";
    source.insert("items", [doc! { "_id": 1 }]).await;

    let migration = Migration::ready(&source, &target, &[]).await;
    source.insert("items", [doc! { "_id": 2 }]).await;
    migration.cut_over(0).await;
    assert_identical(&source, &target).await;
}
