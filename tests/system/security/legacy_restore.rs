//! The files of a JettraDBVM backup are named after their documents, which the role `restore` may not read.

use std::io::{Cursor, Write as _};

use serde_json::json;

use crate::common::Node;

const PASSWORD: &str = "a long password";
/// In CBOR, an empty document and a truncated one.
const INTACT: u8 = 0xa0;
const TRUNCATED: u8 = 0xa1;

fn backup(files: &[(&str, u8)]) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in files {
        zip.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
        zip.write_all(&[*content]).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

#[tokio::test(flavor = "multi_thread")]
async fn skipped_files_are_named_only_to_a_user_who_may_read() {
    let node = Node::standalone(json!({"AdminPassword": PASSWORD})).await;
    node.wait_for_readiness(200).await;
    let post = async |user: &str, path: &str, body: Vec<u8>| {
        node.send(node.request("POST", path).basic_auth(user, Some(PASSWORD)).body(body)).await
    };
    let user = json!({"username": "loader", "password": PASSWORD, "roles": [{"role": "restore", "db": "admin"}]});
    post("admin", "/api/users", user.to_string().into()).await.ok();

    let partial = backup(&[("c/a.jdb", INTACT), ("c/ada@example.jdb", TRUNCATED), ("c/ada@example.jdb.tmp", INTACT)]);
    let unreadable = backup(&[("c/ada@example.jdb", TRUNCATED)]);
    for (file, status) in [(partial, 200), (unreadable, 400)] {
        for (user, may_read) in [("admin", true), ("loader", false)] {
            let response = post(user, &format!("/api/restore/upload?db={user}{status}"), file.clone()).await;
            assert_eq!(response.status, status, "{}", response.summary());
            assert_eq!(response.body.contains("ada@example"), may_read, "{}", response.summary());
            assert_eq!(response.body.contains("c/(hidden)"), !may_read, "{}", response.summary());
        }
    }
}
