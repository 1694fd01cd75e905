//! Imports, exports and backups.

use jettra_client::import::ImportReport;
use jettra_client::wire::{
    BackupMade, BackupPolicy, BackupReport, BackupScheduleChange, BackupVerification, StatusAnswer,
};
use serde_json::{Value, json};

use crate::http::openapi::generate::operation::{Content, Operation, operation};
use crate::http::openapi::generate::parameters::{BACKUP_FILE, Parameter, choice, flag, name, text};
use crate::http::openapi::generate::responses::{BackupDetails, RestoreProgress, RestoreResponse};
use crate::http::openapi::generate::schemas::{Document, Either};
use crate::http::request_bodies::{RestoreRequest, UndoRequest};

fn file_format() -> Parameter {
    choice("format", &["json", "ndjson", "csv"], "The file format. The default is `json`.")
}

fn content_encoding() -> Parameter {
    choice("Content-Encoding", &["gzip", "zstd"], "The compression of the body. It is also detected.").in_header()
}

pub fn transfers() -> Vec<Operation> {
    vec![
        operation("GET /api/export", "exportCollection", "Export a collection at one revision")
            .describe("A collection or database that does not exist is `not_found`.")
            .parameter(file_format())
            .parameter(flag("typed", false, "CSV: declare column types in the header, so that an import restores the documents."))
            .parameter(flag("raw", false, "CSV: do not escape cells that a spreadsheet would run as formulas."))
            .parameter(text("Accept-Encoding", "identity", "`gzip` or `zstd` compresses the response.").in_header())
            .returns::<Vec<Document>>(json!([{"_id": "ada", "city": "London"}]))
            .produces(Content::text("application/x-ndjson", "{\"_id\":\"ada\",\"city\":\"London\"}\n"))
            .produces(Content::text("text/csv", "_id,city\nada,London\n"))
            .headers(&["Content-Disposition", "X-Jettra-Rev", "X-Jettra-Warning"])
            .statuses(&[404, 413]),
        operation("POST /api/import", "importFile", "Import a file into a collection")
            .describe(
                "The body is the file itself, not a multipart form. An import is not atomic: after an error, the detail \
                 `line` locates the document and `count` is the number already written. Unset CSV options are detected.",
            )
            .parameter(choice("format", &["json", "ndjson", "csv", "geojson"], "The file format. The default is `json`."))
            .parameter(choice(
                "mode",
                &["upsert", "insert", "merge"],
                "If an `_id` exists, `upsert` (default) replaces the document, `insert` rejects it, and `merge` patches it.",
            ))
            .parameter(choice("on_error", &["stop", "skip"], "Stop at an invalid document (default), or skip and report it."))
            .parameter(text("encoding", "utf-8", "The character encoding, such as `windows-1252`. By default it is detected."))
            .parameter(text("delimiter", "comma", "CSV: `comma`, `semicolon`, `tab`, `pipe`, `space` or a punctuation character."))
            .parameter(choice("decimal", &["point", "comma"], "CSV: the decimal separator."))
            .parameter(text("header", "1", "CSV: the line number of the header, or `none`.").pattern("^([0-9]+|none)$"))
            .parameter(text(
                "types",
                "zip:string",
                "CSV: column types as `zip:string,n:number`, from `string`, `number`, `boolean`, `json`, `dmy`, `mdy`, `ymd`, `objectId`, `long`, `double`, `decimal`, `any` and, in a `bson` database, `date`.",
            ))
            .parameter(text("key", "_id", "CSV: the column that provides the `_id`. In any format, `none` generates ids."))
            .parameter(flag("nest", true, "CSV: whether dots in column names create nested fields."))
            .parameter(text("records", "data.items", "JSON: the path of the array that contains the documents."))
            .parameter(flag("arrays", true, "CSV: whether columns such as `tags.0` and `tags.1` form an array."))
            .parameter(text("null", "NA", "CSV: the cells that stand for a missing value, separated by commas."))
            .parameter(flag("trim", false, "CSV: whether spaces around cells are removed."))
            .parameter(flag("typed", false, "CSV: whether the header declares column types, as in a typed export."))
            .parameter(flag("raw", false, "CSV: keep the apostrophe of an escaped formula."))
            .parameter(flag("detect", true, "CSV: must be `true`. Each of the other parameters overrides one detection."))
            .parameter(content_encoding())
            .accepts(Content::binary("application/octet-stream", Some(r#"[{"_id":"emmy","city":"Erlangen"}]"#)))
            .returns::<ImportReport>(json!({
                "status": "imported", "count": 1, "inserted": 1, "replaced": 0, "skipped": 0, "warnings": [],
                "detected": {"format": "json", "encoding": "utf-8"},
            }))
            .statuses(&[422]),
    ]
}

fn schedule() -> Value {
    json!({"every": "6h", "keep": 28, "to": "dir", "last": null, "next": 1_767_247_200_000_u64})
}

pub fn backups() -> Vec<Operation> {
    let restored = json!({"status": "restored", "documents": 4, "versions": "left out"});
    let identities =
        || text("X-Jettra-Identities", "", "The private keys of an encrypted backup, separated by commas.").in_header();
    vec![
        operation("POST /api/backup", "createBackup", "Write a backup on this node")
            .parameter(name("db", "shop", "The database to back up. By default, all databases."))
            .returns::<BackupMade>(
                json!({"file": BACKUP_FILE, "rev": 818, "bytes": 2048, "documents": 4, "digest": "9f2c…"}),
            )
            .statuses(&[404, 507]),
        operation("DELETE /api/backup", "deleteBackup", "Delete a backup")
            .returns::<StatusAnswer>(json!({"status": "deleted"}))
            .statuses(&[404]),
        operation("GET /api/backups", "listBackups", "List the backups on all reachable nodes, newest last")
            .parameter(flag("detail", true, "Return objects instead of file names."))
            .returns::<Vec<Either<String, BackupDetails>>>(json!([BACKUP_FILE])),
        operation("GET /api/backup/download", "downloadBackup", "Download a backup")
            .parameter(text("Range", "bytes=1024-", "One byte range, to resume a download.").in_header())
            .produces(Content::binary("application/zip", None))
            .headers(&["Content-Disposition"])
            .statuses(&[206, 404, 416]),
        operation("POST /api/backup/verify", "verifyBackup", "Verify the checksums of a backup")
            .describe("A corrupt backup fails with `conflict`.")
            .parameter(identities())
            .returns::<BackupVerification>(json!({"status": "verified", "documents": 4, "rev": 818}))
            .statuses(&[404, 409]),
        operation("GET /api/backup/schedule", "getBackupSchedule", "Get the backup schedule")
            .returns::<BackupReport>(schedule()),
        operation("PUT /api/backup/schedule", "setBackupSchedule", "Set the backup schedule")
            .describe(
                "Omitted fields get their defaults. If `to` is a bucket, the node must be able to list it. A failed \
                 test of a write, a read or a deletion causes a warning.",
            )
            .body::<BackupPolicy>(json!({"every": "6h", "keep": 28}))
            .returns::<BackupReport>(schedule()),
        operation("PATCH /api/backup/schedule", "alterBackupSchedule", "Change fields of the backup schedule")
            .describe("Omitted fields keep their values.")
            .body::<BackupScheduleChange>(json!({"keep": 28}))
            .returns::<BackupReport>(schedule()),
        operation(
            "POST /api/restore",
            "restoreBackup",
            "Restore a database or a collection from a backup or an archive",
        )
        .describe("A restored database replaces the existing one atomically. A restored collection must not exist yet.")
        .parameter(identities())
        .body::<RestoreRequest>(json!({"file": BACKUP_FILE, "db": "shop_copy", "from": "shop"}))
        .returns::<RestoreResponse>(restored.clone())
        .statuses(&[404, 422]),
        operation("POST /api/undo", "undo", "Restore a database or a collection from the recovery window")
            .describe("The copy gets a new name. Only an administrator can restore from a dropped database.")
            .body::<UndoRequest>(json!({"db": "shop", "col": "users", "at": "10m", "as": "users_before"}))
            .returns::<RestoreResponse>(restored.clone())
            .statuses(&[404, 422]),
        operation("GET /api/restore", "listRestores", "List the restores and undos in progress")
            .returns::<Vec<RestoreProgress>>(json!([{"documents": 120_000}])),
        operation("POST /api/restore/upload", "uploadAndRestoreBackup", "Upload a backup and restore from it")
            .parameter(identities())
            .parameter(name("db", "shop_copy", "The database to replace, or the one that receives `col`."))
            .parameter(name("from", "shop", "The database's name in the backup, if it differs from `db`."))
            .parameter(name("col", "users", "Restore only this collection."))
            .parameter(name("as", "old_users", "The new name of `col`."))
            .parameter(text(
                "at",
                "812",
                "Restore the state at this revision or RFC 3339 time. This needs a backup of all databases.",
            ))
            .parameter(flag("ttl", true, "If `false`, omit TTL indexes, so that expired documents are kept."))
            .parameter(text(
                "skip",
                "sessions",
                "The collections to restore without their documents, separated by commas.",
            ))
            .parameter(content_encoding())
            .accepts(Content::binary("application/octet-stream", None))
            .returns::<RestoreResponse>(restored)
            .statuses(&[404, 422]),
    ]
}
