//! Key files as editors save them, and the errors for unusable ones.

use serde_json::json;

use crate::common::{Node, program};
use crate::program::{timed, timed_shell};
use crate::queries::printed;

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_key_works_in_every_common_encoding() {
    let node = &Node::standalone(json!({})).await;
    let key = node.dir().join("backup.key").display().to_string();
    timed(program()).args(["backup", "key", &key]).assert().success();
    let public = std::fs::read_to_string(format!("{key}.pub")).unwrap();
    let output =
        printed(node, &format!("insert c {{}}; cluster settings backupRecipients={}; backup shop", public.trim()))
            .await;
    let name = output.split([' ', ':', ',', '\n']).find(|word| word.ends_with(".zip")).unwrap();
    let backup = node.dir().join("data/backups").join(name).display().to_string();

    let private = std::fs::read_to_string(&key).unwrap();
    let commented = format!("\u{feff}# the backup key\n{private}");
    let variants: [Vec<u8>; 4] = [
        format!("\u{feff}{private}").into_bytes(),
        commented.replace('\n', "\r").into_bytes(),
        commented.replace('\n', "\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        private.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for variant in variants {
        std::fs::write(&key, variant).unwrap();
        timed(program()).args(["backup", "verify", &backup, "--identity", &key]).assert().success();
        printed(node, &format!("verify backup {name} 'identity={key}'")).await;
    }
}

#[test]
fn the_error_names_the_unusable_tls_file() {
    let dir = tempfile::tempdir().unwrap();
    timed(program()).current_dir(&dir).args(["certs", "a", "b", "--dir", "."]).assert().success();
    std::fs::write(dir.path().join("text"), "not PEM").unwrap();

    for (cert, key, expected) in [
        ("a/cert.pem", "text", "cannot use text: no private key"),
        ("text", "a/key.pem", "cannot use text: no certificate"),
        ("a/cert.pem", "b/key.pem", "cannot use b/key.pem with a/cert.pem: the private key does not belong"),
    ] {
        let mut shell = timed_shell();
        shell.current_dir(&dir).args(["--cert", cert, "--key", key, "-c", "help"]);
        let error = String::from_utf8(shell.output().unwrap().stderr).unwrap();
        assert!(error.contains(expected), "{error}");
    }
}
