//! `import --from-url <url> [db]`: copies the databases of another server over HTTP.

use jettra_client::{Document, Error, ErrorCode, ExportOptions, ImportOptions, IndexSpec, JettraClient};
use serde_json::json;

use crate::commands::command::is_reserved;
use crate::commands::files::save_download;
use crate::config::{Connections, TlsFiles};
use crate::failure::Failure;
use crate::output::progress::transferred;
use crate::output::{self, Report};
use crate::shell::{self, Settings, Shell, credentials, full_urls};
use crate::text::{self, counted};

/// The internal collections of JettraDBVM, which are not copied.
const INTERNAL_COLLECTIONS: [&str; 2] = ["_engine", "_info"];
/// The collection of validation rules. It is copied last, so that the documents which the rules refer to already exist.
const RULES: &str = "_rules";

/// The error message for a source server that requires authentication.
const LOGIN: &str = "requires authentication; add a named connection with its url, user and password to config.toml \
                     (jettra-shell config prints an example), then run: import --from-url <name>";

/// The totals of an import.
#[derive(Default)]
struct Copied {
    databases: u64,
    collections: u64,
    documents: u64,
    failed: u64,
}

/// Copies all databases of the server at `url`, or only one, with their indexes and rules. The source may run JettraDBVM,
/// so only requests that JettraDBVM supports are used.
pub async fn run(shell: &Shell, url: &str, only: Option<&str>) -> Result<Report, Failure> {
    if url.starts_with("mongodb://") || url.starts_with("mongodb+srv://") {
        return Err(Failure::Message("to copy from MongoDB, run: jettra-shell migrate <SOURCE> --to <TARGET>".into()));
    }

    let named = Connections::read()?.find(Some(url))?.cloned().unwrap_or_default();
    let from = if named.url.is_empty() { url } else { &named.url };
    let tls = match named.url.is_empty() {
        true => shell.settings.tls.clone(),
        false => TlsFiles::new(named.cacert, named.cert, named.key).read()?,
    };
    let settings = Settings {
        url: full_urls(from),
        tls,
        discovery: named.discovery,
        credentials: credentials(named.user.as_deref(), named.password)?,
        ..shell.settings.clone()
    };
    let there = shell::client(&settings, settings.timeout)?;
    let mut copied = Copied::default();
    let databases = match there.list_databases().await {
        Err(Error::Server { code: ErrorCode::Unauthorized, .. }) if named.user.is_none() => {
            return Err(Failure::Message(format!("{from} {LOGIN}")));
        }
        databases => databases?.into_iter().map(|database| database.name),
    };
    for database in databases.filter(|name| only.map_or(!name.starts_with('_'), |only| only == name)) {
        if let Err(cause) = copy_database(shell, &there, &database, &mut copied).await {
            let effect = format!("{} had been copied", counted(copied.documents, "document"));
            return Err(Failure::Partial { cause: Box::new(cause), count: copied.documents, effect });
        }
    }
    if let (Some(only), 0) = (only, copied.databases) {
        return Err(Failure::Message(format!("{from} has no database {only:?}")));
    }
    let Copied { databases, collections, documents, failed } = copied;
    let mut said = format!(
        "Copied {} in {} of {}",
        counted(documents, "document"),
        counted(collections, "collection"),
        counted(databases, "database")
    );
    if failed > 0 {
        said += &format!("; {} could not be copied", counted(failed, "document"));
    }
    let json = json!({"databases": databases, "collections": collections, "documents": documents, "failed": failed});
    Ok(if failed > 0 { Report::Problem(said, json) } else { Report::Confirmation(said, json) })
}

async fn copy_database(
    shell: &Shell,
    there: &JettraClient,
    database: &str,
    copied: &mut Copied,
) -> Result<(), Failure> {
    shell.client.create_database(database).await?;
    copied.databases += 1;

    let mut collections = there.database(database).collection_names().await?;
    collections.retain(|name| !INTERNAL_COLLECTIONS.contains(&name.as_str()));
    collections.sort_by_key(|name| name == RULES);
    for collection in &collections {
        copy(shell, there, (database, collection), copied).await?;
    }
    Ok(())
}

async fn copy(
    shell: &Shell,
    there: &JettraClient,
    (database, collection): (&str, &str),
    copied: &mut Copied,
) -> Result<(), Failure> {
    let place = text::plain(&format!("{database}/{collection}"));
    let source = there.collection::<Document>(database, collection);
    let target = shell.client.collection::<Document>(database, collection);

    for index in source.index_details().await? {
        let made = target.ensure_index(&IndexSpec::from(&index)).await;
        if let Err(error) = made {
            output::note(&format!("{place}: cannot create the index on {}: {error}", text::plain(&index.index.field)));
        }
    }
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("documents.json");
    let path = path.to_string_lossy();
    save_download(source.export(&ExportOptions::json()).await?, &path, &shell.signals).await?;
    let length = std::fs::metadata(&*path)?.len();
    let options = ImportOptions::json().skip_errors();
    let done = target.import_with_progress(&*path, &options, transferred("sent", length)).await?;
    for warning in &done.warnings {
        output::note(&format!("{place}: {warning}"));
    }
    for error in &done.errors {
        output::note(&format!("{place}: {}", text::plain(&error.message)));
    }
    // Every database has reserved collections. Do not report the empty ones.
    if !is_reserved(collection) || done.count + done.failed > 0 {
        output::print_progress(&format!("{place}: {}", counted(done.count, "document")));
        copied.collections += 1;
    }
    copied.documents += done.count;
    copied.failed += done.failed;
    Ok(())
}
