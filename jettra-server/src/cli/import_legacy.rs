//! `jettra-server import-jettradbvm`: imports a JettraDBVM data directory into a running cluster or into an empty data
//! directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use jettra_client::json::{self, JsonSlice, JsonText};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Map, Value, json};

use crate::auth::UserChange;
use crate::config::{Config, FileText, Flags};
use crate::document::ValueModel;
use crate::document::json::compact;
use crate::document::validation::rule::Rules;
use crate::document::value::private_keys;
use crate::legacy::walk::{self, OldCollection};
use crate::node;
use crate::state::RULES;

/// The maximum number of documents in one request.
const BATCH: usize = 500;
const BATCH_BYTES: usize = 4 << 20;
/// The interval between progress lines for a collection.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
/// The database in which JettraDBVM stores its users.
const SYSTEM: &str = "_system";
/// The fields of a user that are imported, in addition to the name.
const USER_FIELDS: [&str; 3] = ["password", "role", "allowed_dbs"];

/// The arguments of `import-jettradbvm`.
#[derive(Debug, Clone, Args)]
pub struct ImportArgs {
    /// JettraDBVM's data directory; stop its server first
    #[arg(value_name = "OLD_DATA_DIR")]
    pub dir: PathBuf,
    /// URL of a node of the target cluster
    #[arg(long, value_name = "URL", default_value = "http://localhost:8080")]
    pub url: String,
    /// Import into this empty data directory instead of a running cluster
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    pub data_dir: Option<PathBuf>,
    /// CA certificate (PEM) that verifies the node, if the system does not trust its CA
    #[arg(long, value_name = "FILE")]
    pub cacert: Option<PathBuf>,
    /// Name of an administrator; the password is read from JETTRA_PASSWORD
    #[arg(long, value_name = "NAME", default_value = "admin")]
    pub user: String,
    /// Read all data and report what would be imported, without writing
    #[arg(long)]
    pub dry_run: bool,
}

/// What has come over.
#[derive(Default)]
struct Report {
    documents: u64,
    unchanged: u64,
    versions: u64,
    indexes: u64,
    users: u64,
    problems: Vec<String>,
}

impl Report {
    fn problem(&mut self, place: impl std::fmt::Display, why: impl std::fmt::Display) {
        self.problems.push(format!("{place}: {why}"));
    }
}

/// The body of an error response.
#[derive(Deserialize)]
struct ErrorResponse {
    error: JsonText,
}

struct Importer<'a> {
    args: &'a ImportArgs,
    http: reqwest::Client,
    /// The user name and password for requests; `None` if `JETTRA_PASSWORD` is not set.
    login: Option<(String, String)>,
    report: Report,
}

/// Runs the import. Returns the exit code: 0 if everything was imported, 1 if items were skipped, 2 if the import failed.
pub async fn run(args: ImportArgs) -> u8 {
    let Some(dir) = args.data_dir.clone() else { return into_cluster(args).await };
    into_directory(args, &dir).await.unwrap_or_else(|why| {
        crate::sys::stdio::complain(format_args!("jettra-server: {why}"));
        2
    })
}

/// Imports into `dir` through an embedded node that runs for the duration of the import.
async fn into_directory(args: ImportArgs, dir: &Path) -> Result<u8, String> {
    if std::fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some()) {
        let dir = dir.display();
        return Err(format!(
            "{dir} is not empty: choose another directory, or start the node that uses it and pass its --url"
        ));
    }
    databases(&args)?;
    // A dry run also needs a node, which gets a temporary directory.
    let tried = std::env::temp_dir().join(format!("jettra-import-{}", crate::sys::random::hex::<8>()));
    let data = if args.dry_run { &tried } else { dir };
    let free = std::net::TcpListener::bind(("127.0.0.1", 0)).and_then(|listener| listener.local_addr());
    let port = free.map_err(|e| format!("there is no free port: {e}"))?.port();
    let text = json!({ "Host": "127.0.0.1", "Port": port, "DataDir": data }).to_string();
    let file = FileText { path: data.join("config.json"), text };
    let config = Config::resolve(Some(&file), &BTreeMap::new(), &Flags::default()).map_err(|e| e.to_string())?.config;
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let mut node = Box::pin(node::run(config, async {
        stopped.await.ok();
    }));
    let (is_dry, args) = (args.dry_run, ImportArgs { url: format!("http://127.0.0.1:{port}"), ..args });
    let http = reqwest::Client::builder().no_proxy().build().map_err(|e| e.to_string())?;
    let importing = async {
        let ready = format!("{}/readyz", args.url);
        while !http.get(&ready).send().await.is_ok_and(|answer| answer.status().is_success()) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        into_cluster(args).await
    };
    let code = tokio::select! {
        ended = &mut node => return Err(ended.err().map_or_else(|| "the node stopped".to_owned(), |e| e.to_string())),
        code = importing => code,
    };
    drop(stop);
    node.await.map_err(|e| e.to_string())?;
    if is_dry {
        std::fs::remove_dir_all(&tried).ok();
    } else if code < 2 {
        crate::sys::stdio::say!("next: start the node: jettra-server --data-dir {}", dir.display());
    }
    Ok(code)
}

/// Lists the databases and collections to import. Fails if there are none.
fn databases(args: &ImportArgs) -> Result<BTreeMap<String, BTreeMap<String, OldCollection>>, String> {
    let databases = walk::databases(&args.dir).map_err(|e| format!("{}: {e}", args.dir.display()))?;
    if databases.is_empty() {
        return Err(format!("{} contains no JettraDBVM data: pass JettraDBVM's DataDir", args.dir.display()));
    }
    Ok(databases)
}

async fn into_cluster(args: ImportArgs) -> u8 {
    let done = async {
        let databases = databases(&args)?;
        let tls = crate::tls::client_of(args.cacert.as_deref())?;
        let http = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .no_proxy()
            .timeout(Duration::from_secs(120))
            .build();
        let mut importer = Importer {
            args: &args,
            http: http.map_err(|e| e.to_string())?,
            login: crate::sys::secret_file::variable("JETTRA_PASSWORD")?.map(|password| (args.user.clone(), password)),
            report: Report::default(),
        };
        importer.ask::<IgnoredAny>("GET", "/api/whoami", None).await?;
        for (db, collections) in databases.iter().filter(|(db, _)| *db != SYSTEM) {
            importer.database(db, collections).await?;
        }
        // Import users last: once an administrator exists, every request needs a password.
        if let Some(collections) = databases.get(SYSTEM) {
            importer.users(collections).await?;
        }
        Ok::<_, String>(importer.report)
    };
    match done.await {
        Ok(report) => print_report(&args, &report),
        Err(why) => {
            crate::sys::stdio::complain(format_args!("jettra-server: {why}"));
            2
        }
    }
}

fn print_report(args: &ImportArgs, report: &Report) -> u8 {
    let verb = if args.dry_run { "would import" } else { "imported" };
    crate::sys::stdio::say!(
        "{verb}: {} documents ({} already present), {} previous versions, {} indexes, {} users",
        report.documents,
        report.unchanged,
        report.versions,
        report.indexes,
        report.users
    );
    if report.problems.is_empty() {
        return 0;
    }
    crate::sys::stdio::say!("{} items were not imported:", report.problems.len());
    report.problems.iter().for_each(|problem| crate::sys::stdio::say!("  {problem}"));
    1
}

impl Importer<'_> {
    /// Sends a request. An error response is returned as the text `code: message`. A response that has documents must not
    /// be parsed into a `Value`: see [`json`].
    async fn ask<T: DeserializeOwned>(&self, method: &str, path: &str, body: Option<Vec<u8>>) -> Result<T, String> {
        let method = reqwest::Method::from_bytes(method.as_bytes()).map_err(|e| e.to_string())?;
        let mut request = self.http.request(method, format!("{}{path}", self.args.url.trim_end_matches('/')));
        if let Some((user, password)) = &self.login {
            request = request.basic_auth(user, Some(password));
        }
        if let Some(body) = body {
            request = request.body(body);
        }
        let answer = request.send().await.map_err(|e| format!("{}: {e}", self.args.url))?;
        let status = answer.status();
        let body = answer.bytes().await.map_err(|e| e.to_string())?;

        let not_a_node = |why| format!("{} is not a JettraDB node: {why}", self.args.url);
        if status.is_success() {
            return serde_json::from_slice(&body).map_err(|e| not_a_node(e.to_string()));
        }

        let response = serde_json::from_slice::<ErrorResponse>(&body).ok();
        let text = |name| string_member(response.as_ref()?.error.get().as_bytes(), name);
        let message = text("message").ok_or_else(|| not_a_node(format!("it responds with {status}")))?;
        Err(format!("{}: {message}", text("code").unwrap_or_else(|| status.to_string())))
    }

    /// Sends a request that writes, unless this is a dry run.
    async fn change(&self, method: &str, path: &str, body: Vec<u8>) -> Result<IgnoredAny, String> {
        if self.args.dry_run { Ok(IgnoredAny) } else { self.ask(method, path, Some(body)).await }
    }

    async fn database(&mut self, db: &str, collections: &BTreeMap<String, OldCollection>) -> Result<(), String> {
        crate::sys::stdio::say!("{db}");
        let engine = collections.get("_engine").and_then(|engine| engine.documents.values().next());
        let engine = engine.and_then(|path| string_member(&walk::read(path).ok()?, "name"));
        let new = json!({ "name": db, "engine": engine });
        if let Err(why) = self.change("POST", "/api/dbs", new.to_string().into_bytes()).await {
            self.report.problem(db, why);
            return Ok(());
        }
        let model = match self.model(db).await {
            Ok(model) => model,
            Err(why) => {
                self.report.problem(db, why);
                return Ok(());
            }
        };

        // Import the rules last, so that the collections they refer to exist.
        let last = collections.iter().filter(|(col, _)| *col == RULES);
        for (col, collection) in
            collections.iter().filter(|(col, _)| !matches!(col.as_str(), "_engine" | RULES)).chain(last)
        {
            self.collection(db, col, collection, model).await;
        }
        if collections.contains_key(RULES) && !self.args.dry_run {
            self.check_rules(db).await;
        }
        Ok(())
    }

    /// The value model of a database, which is `json` unless it existed with another before the import.
    async fn model(&self, db: &str) -> Result<ValueModel, String> {
        let databases: Vec<Value> = self.ask("GET", "/api/dbs", None).await?;
        let is_bson = databases.iter().any(|database| database["name"] == db && database["model"] == "bson");
        Ok(if is_bson { ValueModel::Bson } else { ValueModel::Json })
    }

    async fn collection(&mut self, db: &str, col: &str, collection: &OldCollection, model: ValueModel) {
        if collection.documents.is_empty() {
            let new = json!({ "database": db, "collection": col });
            if let Err(why) = self.change("POST", "/api/cols", new.to_string().into_bytes()).await {
                self.report.problem(format!("{db}/{col}"), why);
            }
        }
        self.indexes(db, col, collection).await;
        self.documents(db, col, collection, model).await;
        collection.unknown.iter().for_each(|path| self.report.problem(path.display(), walk::UNKNOWN));
        let deleted = collection.versions.keys().filter(|id| !collection.documents.contains_key(*id)).count();
        if deleted > 0 {
            let why = format!("the previous versions of {deleted} deleted documents are not imported");
            self.report.problem(format!("{db}/{col}/_versions"), why);
        }
    }

    /// Reports imported documents that violate a rule. The next write to each must satisfy the rule.
    async fn check_rules(&self, db: &str) {
        let told: Value = match self.ask("POST", &format!("/api/rules/check?db={}", encoded(db)), None).await {
            Ok(told) => told,
            Err(why) => return crate::sys::stdio::say!("  its rules were not checked: {why}"),
        };
        for broken in told["violations"].as_array().into_iter().flatten() {
            let [col, id, why] = ["col", "id", "message"].map(|name| broken[name].as_str().unwrap_or_default());
            crate::sys::stdio::say!("  {col}/{id} violates a rule, which its next write must satisfy: {why}");
        }
        if told["more"] == true {
            crate::sys::stdio::say!(
                "  more documents violate rules: fix these, then run `check rules` in the shell to list the rest"
            );
        }
    }

    async fn indexes(&mut self, db: &str, col: &str, collection: &OldCollection) {
        let Some(path) = &collection.indexes else { return };
        let place = format!("{db}/{col}: index");
        let defined = match walk::read(path).and_then(|json| walk::indexes(&json)) {
            Ok(defined) => defined,
            Err(why) => return self.report.problem(path.display(), why),
        };
        for index in defined {
            let field = index.fields.join(",");
            let mut body = index.definition();
            (body["database"], body["collection"]) = (db.into(), col.into());
            match self.change("POST", "/api/index", body.to_string().into_bytes()).await {
                Ok(_) => self.report.indexes += 1,
                Err(why) => self.report.problem(format!("{place} on {field}"), why),
            }
        }
    }

    async fn documents(&mut self, db: &str, col: &str, collection: &OldCollection, model: ValueModel) {
        let all: Vec<_> = collection.documents.iter().collect();
        let mut told = Instant::now();
        for (n, chunk) in all.chunks(BATCH).enumerate() {
            if told.elapsed() >= PROGRESS_INTERVAL {
                crate::sys::stdio::say!("  {col}: {} of {} documents", n * BATCH, all.len());
                told = Instant::now();
            }
            let ids: Vec<&str> = chunk.iter().map(|(id, _)| id.as_str()).collect();
            let known = match self.known(db, col, &ids).await {
                Ok(known) => known,
                Err(why) => {
                    self.report.problem(format!("{db}/{col}: {} documents", ids.len()), why);
                    continue;
                }
            };
            let mut now = Vec::new();
            let mut older: Vec<Vec<Vec<u8>>> = Vec::new();
            for (id, path) in chunk {
                let document = match read_document(col, id, path) {
                    Ok(document) => document,
                    Err(why) => {
                        self.report.problem(path.display(), why);
                        continue;
                    }
                };
                let versions: Vec<_> = collection.versions.get(*id).into_iter().flatten().collect();
                let missing = match known.get(*id) {
                    // Skipping identical documents makes the import safe to repeat.
                    Some(there) if same(there, &document, model) => {
                        self.report.unchanged += 1;
                        continue;
                    }
                    // An interrupted import leaves a previous version. Any other content is another client's write.
                    Some(there) => {
                        let is_there = |path: &&PathBuf| {
                            read_document(col, id, path).is_ok_and(|version| same(there, &version, model))
                        };
                        let same: Vec<usize> = (0..versions.len()).filter(|n| is_there(&versions[*n])).collect();
                        // If several versions match, the number of stored versions identifies the right one.
                        let written = if same.len() > 1 { self.states(db, col, id).await } else { 0 };
                        let Some(place) = same.iter().find(|place| **place >= written).or(same.last()) else {
                            self.report.problem(
                                format!("{db}/{col}/{id}"),
                                "already exists with different content and was left unchanged",
                            );
                            continue;
                        };
                        &versions[place + 1..]
                    }
                    None => &versions[..],
                };
                // Checked before its versions are written, one of which would otherwise become the document.
                if let Err(why) = check_keys(&document) {
                    self.report.problem(path.display(), why);
                    continue;
                }
                for (n, path) in missing.iter().enumerate() {
                    match read_document(col, id, path).and_then(|version| check_keys(&version).map(|()| version)) {
                        Ok(version) => {
                            older.resize_with(older.len().max(n + 1), Vec::new);
                            older[n].push(version);
                        }
                        Err(why) => self.report.problem(path.display(), why),
                    }
                }
                now.push(document);
            }
            for states in older {
                self.report.versions += self.write(db, col, states).await;
            }
            self.report.documents += self.write(db, col, now).await;
        }
    }

    /// Returns the number of previous versions that the cluster has of a document.
    async fn states(&self, db: &str, col: &str, id: &str) -> usize {
        let path = format!("/api/versions?db={}&col={}&id={}", encoded(db), encoded(col), encoded(id));
        self.ask::<Vec<IgnoredAny>>("GET", &path, None).await.map_or(0, |states| states.len())
    }

    /// Fetches the documents with these ids that already exist in the cluster.
    async fn known(&self, db: &str, col: &str, ids: &[&str]) -> Result<BTreeMap<String, JsonText>, String> {
        let body = json!({ "db": db, "col": col, "filter": { "_id": { "$in": ids } }, "limit": 0 });
        let found: Vec<JsonText> = self.ask("POST", "/api/query", Some(body.to_string().into_bytes())).await?;
        Ok(found
            .into_iter()
            .filter_map(|document| Some((string_member(document.get().as_bytes(), "_id")?, document)))
            .collect())
    }

    /// Writes documents in batches and returns the number written. A rejected batch is retried one document at a time, so
    /// that only the invalid documents are skipped.
    async fn write(&mut self, db: &str, col: &str, documents: Vec<Vec<u8>>) -> u64 {
        let path = format!("/api/docs?db={}&col={}", encoded(db), encoded(col));
        let mut batches: Vec<Vec<Vec<u8>>> = vec![Vec::new()];
        let mut bytes = 0;
        for document in documents {
            bytes += document.len();
            if bytes > BATCH_BYTES {
                bytes = document.len();
                batches.push(Vec::new());
            }
            batches.last_mut().into_iter().for_each(|batch| batch.push(document.clone()));
        }
        let mut written = 0;
        for batch in batches.into_iter().filter(|batch| !batch.is_empty()) {
            if self.change("POST", &path, batch.join(&b'\n')).await.is_ok() {
                written += batch.len() as u64;
                continue;
            }
            for document in batch {
                match self.change("POST", &path, document.clone()).await {
                    Ok(_) => written += 1,
                    Err(why) => {
                        let id = string_member(&document, "_id").unwrap_or_default();
                        self.report.problem(format!("{db}/{col}/{id}"), why);
                    }
                }
            }
        }
        written
    }

    async fn users(&mut self, collections: &BTreeMap<String, OldCollection>) -> Result<(), String> {
        let known: Value = self.ask("GET", "/api/users", None).await?;
        let is_known = |name: &str| known.as_array().is_some_and(|all| all.iter().any(|user| user["_id"] == name));
        let mut users = Vec::new();
        for path in collections.get("_users").into_iter().flat_map(|users| users.documents.values()) {
            match walk::read(path).and_then(|json| parse_user(&json)) {
                Ok(user) => users.push((user, path)),
                Err(why) => self.report.problem(path.display(), why),
            }
        }
        let mut users = without_duplicates(users);
        users.sort_by_key(|user| user["role"] == "admin");
        for user in users {
            let name = user_name(&user);
            if is_known(name) {
                continue;
            }
            let change = UserChange {
                keeps_connections: false,
                old_password: crate::auth::OldPasswordOptions::default(),
                roles: crate::auth::RoleChange {
                    role: user["role"].as_str().map(str::to_owned),
                    databases: serde_json::from_value(user["allowed_dbs"].clone()).ok(),
                    ..Default::default()
                },
                password: user["password"].as_str().map(str::to_owned),
            };
            // Checked here too, so that a dry run finds what the node would reject.
            if let Err(e) = change.check_new(name) {
                self.report.problem(format!("user {name}"), e.message());
                continue;
            }
            let mut body = Map::from_iter([("username".to_owned(), name.into())]);
            for field in USER_FIELDS {
                if let Some(value) = user.get(field).filter(|value| !value.is_null()) {
                    body.insert(field.to_owned(), value.clone());
                }
            }
            match self.change("POST", "/api/users", Value::Object(body).to_string().into_bytes()).await {
                Ok(_) => {
                    self.report.users += 1;
                    if user["role"] == "admin" && !self.args.dry_run && self.login.is_none() {
                        let password = user["password"].as_str().unwrap_or_default();
                        self.login = Some((name.to_owned(), password.to_owned()));
                    }
                }
                Err(why) => self.report.problem(format!("user {name}"), why),
            }
        }
        Ok(())
    }
}

fn user_name(user: &Value) -> &str {
    user["username"].as_str().or_else(|| user["_id"].as_str()).unwrap_or_default()
}

/// One document for each user name. A follower of JettraDBVM holds its own `admin` and a copy of the leader's. The file
/// that was written last wins, since it has the current password.
fn without_duplicates(mut users: Vec<(Value, &PathBuf)>) -> Vec<Value> {
    users.sort_by_cached_key(|(_, path)| std::cmp::Reverse(path.metadata().and_then(|file| file.modified()).ok()));
    let mut unique: BTreeMap<String, (Value, &PathBuf)> = BTreeMap::new();
    for (user, path) in users {
        let name = user_name(&user).to_owned();
        match unique.get(&name) {
            None => drop(unique.insert(name, (user, path))),
            Some((newer, _)) if USER_FIELDS.iter().all(|field| newer[field] == user[field]) => {}
            Some((_, newer)) => {
                crate::sys::stdio::say!(
                    "user {name} is stored twice: using {}, not {}",
                    newer.display(),
                    path.display()
                );
            }
        }
    }
    unique.into_values().map(|(user, _)| user).collect()
}

/// Reads the document in a file. Rules are validated here, so that a dry run also reports invalid ones.
fn read_document(col: &str, id: &str, path: &Path) -> Result<Vec<u8>, String> {
    let document = walk::document(id, walk::read(path)?).and_then(|document| {
        if col == RULES {
            Rules::parse(&document.json)?;
        }
        Ok(document.json.to_vec())
    });
    document.map_err(|e| e.message().to_owned())
}

/// Rejects the keys that a node accepts only from a backup.
fn check_keys(document: &[u8]) -> Result<(), String> {
    private_keys::check(document)
        .map_err(|error| format!("{}, or restore a JettraDBVM backup, which keeps it", error.message()))
}

/// Parses JSON that a user may have written.
fn parse_tree(text: &[u8]) -> Result<Value, String> {
    json::to_value(&String::from_utf8_lossy(text)).map_err(|e| e.to_string())
}

/// Splits an object into its members, without parsing their values.
fn members(object: &[u8]) -> Result<BTreeMap<String, JsonSlice<'_>>, String> {
    serde_json::from_slice(object).map_err(|e| e.to_string())
}

fn string_member(object: &[u8], name: &str) -> Option<String> {
    serde_json::from_str(members(object).ok()?.get(name)?.get()).ok()
}

/// Parses the fields of a user that are imported.
fn parse_user(json: &[u8]) -> Result<Value, String> {
    let mut user = Map::new();
    for (name, value) in members(json)? {
        if name == "_id" || name == "username" || USER_FIELDS.contains(&name.as_str()) {
            let value = value.get().as_bytes();
            private_keys::check(value).map_err(|error| format!("{name}: {}", error.message()))?;
            let value = parse_tree(value).map_err(|why| format!("{name}: {why}"))?;
            user.insert(name, value);
        }
    }
    Ok(Value::Object(user))
}

/// Whether a document would be stored as another is. The order of members counts only if they cannot be parsed into trees.
fn same(stored: &JsonText, document: &[u8], model: ValueModel) -> bool {
    let (Ok(one), Ok(other)) = (compact(stored.get().as_bytes(), model), compact(document, model)) else {
        return false;
    };
    one == other || matches!((parse_tree(&one), parse_tree(&other)), (Ok(one), Ok(other)) if one == other)
}

fn encoded(name: &str) -> String {
    percent_encoding::utf8_percent_encode(name, percent_encoding::NON_ALPHANUMERIC).to_string()
}
