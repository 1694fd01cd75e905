//! Restores with key files, from a backup and from the archive.

use serde_json::json;

use crate::common::{LIMIT, Node, eventually, program};
use crate::program::timed;
use crate::queries::{printed, run};

#[tokio::test(flavor = "multi_thread")]
async fn a_generated_key_restores_from_every_source() {
    let node = &Node::standalone(json!({})).await;
    let key = node.dir().join("backup.key").display().to_string();
    assert!(timed(program()).args(["backup", "key", &key]).output().unwrap().status.success());
    let public = std::fs::read_to_string(format!("{key}.pub")).unwrap();

    node.post("/api/doc?db=shop&col=c", "{}").await.ok();
    printed(node, &format!("cluster settings backupRecipients={}; schedule backups 1h continuous", public.trim()))
        .await;
    let file = eventually(LIMIT, "the archive has started", async || {
        let status = node.get("/api/backup/schedule").await.ok();
        let file = status["last"]["file"].as_str().filter(|_| status["archivedRev"].is_u64());
        file.map(str::to_owned).ok_or_else(|| status.to_string())
    })
    .await;

    let folder = node.dir().join("data/backups").display().to_string();
    for (n, source) in [file.as_str(), &format!("{folder}/{file}"), "archive", &folder].into_iter().enumerate() {
        let restore = format!("restore '{source}' shop col=c as=copy{n}");
        assert!(run(node, &restore).await.2.contains("no private key was given"), "{source}");
        printed(node, &format!("{restore} 'identity={key}'")).await;
        assert_eq!(node.get(&format!("/api/query?db=shop&col=copy{n}")).await.ok().as_array().unwrap().len(), 1);
    }

    let late = format!("restore archive shop col=c as=late at=\"2999-01-01 00:00:00\" 'identity={key}'");
    assert!(run(node, &late).await.2.contains("the last restorable time"));
    assert!(run(node, &format!("verify backup {file}")).await.2.contains("only the checksum"));
    printed(node, &format!("verify backup {file} 'identity={key}'")).await;
}
