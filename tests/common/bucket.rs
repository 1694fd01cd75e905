//! A mock bucket with the part of S3 that backups need, and with faults on request.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt::Write as _;
use std::path::Path;
use std::process::Output;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{DefaultBodyLimit, Query, State};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use parking_lot::Mutex;

use crate::common::{LIMIT, Node, process, program};

/// Every access key that begins like this has full access.
pub const KEY: &str = "AKIATEST";
/// An access key that may only read.
pub const READER: &str = "AKIAREADER";

/// Files in one page of a listing.
const PAGE: usize = 2;

#[derive(Clone, Default)]
pub struct Bucket {
    content: Arc<Mutex<Content>>,
    /// The endpoint.
    pub url: String,
}

#[derive(Default)]
struct Content {
    files: BTreeMap<String, Bytes>,
    /// The files that are listed, but cannot be read.
    denied: BTreeSet<String>,
    denies_deletes: bool,
    /// The number of listings of backups that each access key has started.
    listings: BTreeMap<String, usize>,
    /// The access keys that the store no longer knows.
    revoked: BTreeSet<String>,
    /// The method and the URL of each request.
    requests: Vec<String>,
    /// A part of a method and a URL, and the status and error code with which such requests fail.
    rejections: BTreeMap<String, (StatusCode, &'static str)>,
    requires_checksums: bool,
    /// The parts of the multipart uploads in progress, by their path and number.
    uploads: BTreeMap<String, BTreeMap<u32, Bytes>>,
    /// While listings are late, the files that they may show.
    listed: Option<BTreeSet<String>>,
    quirk: Option<Quirk>,
    /// A part of the URLs whose reads fail with 503, and the number of failures that are left.
    outage: (String, usize),
}

/// A deviation from S3 in listings.
pub enum Quirk {
    /// The last page has this continuation token.
    LastToken(String),
    /// The response announces more bytes than fit into memory, and keeps sending.
    EndlessBody,
    /// Pages are sorted and truncated, but have no continuation token.
    NoToken { honours_start_after: bool },
}

impl Bucket {
    /// Starts the mock server, with a bucket named `backups`, on an ephemeral port.
    pub async fn start() -> Bucket {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let bucket = Bucket { url: format!("http://{}", listener.local_addr().unwrap()), ..Bucket::default() };
        let app = Router::new().fallback(respond).layer(DefaultBodyLimit::disable()).with_state(bucket.clone());
        tokio::spawn(async move { axum::serve(listener, app).await });
        bucket
    }

    /// With an explicit endpoint and keys, a client contacts no other address.
    pub fn environment(&self) -> [(&str, &str); 5] {
        [
            ("AWS_ENDPOINT_URL", &self.url),
            ("AWS_ENDPOINT_URL_S3", &self.url),
            ("AWS_ALLOW_HTTP", "true"),
            ("AWS_ACCESS_KEY_ID", KEY),
            ("AWS_SECRET_ACCESS_KEY", "secret"),
        ]
    }

    /// Gives a node access from its next start.
    pub fn admit(&self, node: &mut Node) {
        self.environment().iter().for_each(|(name, value)| node.set_env(name, value));
    }

    /// Runs `jettra-server` in `dir` with access to the bucket, and with `variables` on top of that.
    pub async fn run(&self, dir: &Path, arguments: &[&str], variables: &[(&str, &str)]) -> Output {
        let mut command = process::async_command(program());
        command.args(arguments).current_dir(dir).envs(self.environment()).envs(variables.iter().copied());
        tokio::time::timeout(2 * LIMIT, command.output()).await.unwrap().unwrap()
    }

    /// Stores an empty file.
    pub fn put(&self, path: &str) {
        self.write(path, Bytes::new());
    }

    pub fn write(&self, path: &str, bytes: Bytes) {
        self.content.lock().files.insert(path.to_owned(), bytes);
    }

    pub fn copy(&self, from: &str, to: &str) {
        let files = &mut self.content.lock().files;
        files.insert(to.to_owned(), files[from].clone());
    }

    pub fn remove(&self, path: &str) {
        self.content.lock().files.remove(path);
    }

    /// Rejects reads of a file, as a cold storage class does.
    pub fn deny(&self, path: &str) {
        self.content.lock().denied.insert(path.to_owned());
    }

    /// Rejects or allows all deletions, as a policy without `s3:DeleteObject` does.
    pub fn deny_deletes(&self, is_denied: bool) {
        self.content.lock().denies_deletes = is_denied;
    }

    /// Fails the next `count` reads whose URL contains `part`, as a store that is temporarily unavailable does.
    pub fn interrupt(&self, part: &str, count: usize) {
        self.content.lock().outage = (part.to_owned(), count);
    }

    /// Rejects the access key `key` from now on.
    pub fn revoke(&self, key: &str) {
        self.content.lock().revoked.insert(key.to_owned());
    }

    /// Fails the requests whose method and URL contain `part`, such as `PUT` or `partNumber=2`.
    pub fn reject(&self, part: &str, status: u16, code: &'static str) {
        self.content.lock().rejections.insert(part.to_owned(), (StatusCode::from_u16(status).unwrap(), code));
    }

    pub fn end_rejections(&self) {
        self.content.lock().rejections.clear();
    }

    /// Rejects writes without a checksum, as a bucket with Object Lock does.
    pub fn require_checksums(&self) {
        self.content.lock().requires_checksums = true;
    }

    /// Omits the files that are created from now on from listings.
    pub fn delay_listings(&self) {
        let mut content = self.content.lock();
        content.listed = Some(content.files.keys().cloned().collect());
    }

    /// The number of requests whose method and URL contain `part`.
    pub fn requests(&self, part: &str) -> usize {
        self.content.lock().requests.iter().filter(|request| request.contains(part)).count()
    }

    pub fn set_quirk(&self, quirk: Quirk) {
        self.content.lock().quirk = Some(quirk);
    }

    /// All files with their paths.
    pub fn files(&self) -> Vec<(String, Bytes)> {
        self.content.lock().files.clone().into_iter().collect()
    }

    /// The paths that contain `part`.
    pub fn names(&self, part: &str) -> Vec<String> {
        self.content.lock().files.keys().filter(|path| path.contains(part)).cloned().collect()
    }

    /// How often the access key `key` has started to list the full backups.
    pub fn listings(&self, key: &str) -> usize {
        self.content.lock().listings.get(key).copied().unwrap_or(0)
    }
}

async fn respond(
    State(bucket): State<Bucket>,
    Query(query): Query<BTreeMap<String, String>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let header = |name| headers.get(name).map_or("", |value| value.to_str().unwrap());
    let credential = header("authorization").strip_prefix("AWS4-HMAC-SHA256 Credential=").unwrap_or_default();
    let key = credential.split('/').next().unwrap();
    let denial = (StatusCode::FORBIDDEN, "<Error><Code>AccessDenied</Code></Error>").into_response();

    let is_allowed = key.starts_with(KEY) || (key == READER && method == Method::GET);
    let Some(path) = uri.path().strip_prefix("/backups").filter(|_| is_allowed) else { return denial };
    let path = path.trim_start_matches('/');

    let mut content = bucket.content.lock();
    let request = format!("{method} {uri}");
    content.requests.push(request.clone());
    if content.revoked.contains(key) {
        return error(StatusCode::FORBIDDEN, "InvalidAccessKeyId", "");
    }
    if let Some((_, (status, code))) = content.rejections.iter().find(|(part, _)| request.contains(part.as_str())) {
        return error(*status, code, "");
    }
    if content.requires_checksums && method == Method::PUT && header("x-amz-checksum-sha256").is_empty() {
        let message = "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock \
                       parameters";
        return error(StatusCode::BAD_REQUEST, "InvalidRequest", message);
    }
    if query.contains_key("uploads") || query.contains_key("uploadId") {
        return content.upload(&method, path, &query, body);
    }

    let (part, failures) = &mut content.outage;
    if method == Method::GET && *failures > 0 && uri.to_string().contains(part.as_str()) {
        *failures -= 1;
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    }

    match method {
        Method::PUT => drop(content.files.insert(path.to_owned(), body)),
        Method::DELETE if content.denies_deletes => return denial,
        Method::DELETE => drop(content.files.remove(path)),
        Method::GET if content.denied.contains(path) => return denial,
        _ if path.is_empty() => return content.list(key, &query),
        _ => return content.read(path, header("range")),
    }
    [("etag", "\"1\"")].into_response()
}

fn error(status: StatusCode, code: &str, message: &str) -> Response {
    (status, format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>")).into_response()
}

impl Content {
    /// A request of a multipart upload.
    fn upload(&mut self, method: &Method, path: &str, query: &BTreeMap<String, String>, body: Bytes) -> Response {
        if query.contains_key("uploads") {
            self.uploads.insert(path.to_owned(), BTreeMap::new());
            return "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
                .into_response();
        }
        let Some(parts) = self.uploads.get_mut(path) else { return error(StatusCode::NOT_FOUND, "NoSuchUpload", "") };

        if method == Method::PUT {
            let number = &query["partNumber"];
            parts.insert(number.parse().unwrap(), body);
            return [("etag", number.clone())].into_response();
        }
        if method == Method::POST {
            // The client's list of tags decides the order.
            let list = String::from_utf8(body.into()).unwrap();
            let tags = list.split("<ETag>").skip(1).map(|rest| rest.split('<').next().unwrap().parse::<u32>().unwrap());
            let file = tags.map(|tag| &parts[&tag][..]).collect::<Vec<_>>().concat();
            self.files.insert(path.to_owned(), file.into());
        }
        self.uploads.remove(path);
        "<CompleteMultipartUploadResult><ETag>1</ETag></CompleteMultipartUploadResult>".into_response()
    }

    /// Like a directory bucket, it does not list in ascending order. Its pages are short, and include sub-folders.
    fn list(&mut self, key: &str, query: &BTreeMap<String, String>) -> Response {
        let prefix = query.get("prefix").map_or("", String::as_str);
        let token = query.get("continuation-token");
        if token.is_none() && !prefix.contains('_') {
            *self.listings.entry(key.to_owned()).or_default() += 1;
        }

        let is_listed = |name: &String| {
            name.starts_with(prefix)
                && token.is_none_or(|last| name < last)
                && self.listed.as_ref().is_none_or(|listed| listed.contains(name))
        };
        let mut files: Vec<_> = self.files.iter().rev().filter(|(name, _)| is_listed(name)).collect();
        let next = match &self.quirk {
            Some(Quirk::EndlessBody) => return endless_body(),
            Some(Quirk::NoToken { honours_start_after }) => {
                let start = query.get("start-after").filter(|_| *honours_start_after);
                files.retain(|(name, _)| start.is_none_or(|start| *name > start));
                files.reverse();
                None
            }
            _ if files.len() > PAGE => Some(files[PAGE - 1].0),
            Some(Quirk::LastToken(token)) => Some(token),
            None => None,
        };

        let mut list = format!("<ListBucketResult><IsTruncated>{}</IsTruncated>", files.len() > PAGE);
        if let Some(next) = next {
            write!(list, "<NextContinuationToken>{next}</NextContinuationToken>").unwrap();
        }
        for (name, bytes) in files.iter().take(PAGE) {
            let details = "<LastModified>2026-12-19T00:00:00.000Z</LastModified><ETag>1</ETag>";
            write!(list, "<Contents><Key>{name}</Key>{details}<Size>{}</Size></Contents>", bytes.len()).unwrap();
        }
        (list + "</ListBucketResult>").into_response()
    }

    fn read(&self, path: &str, range: &str) -> Response {
        let Some(file) = self.files.get(path) else { return StatusCode::NOT_FOUND.into_response() };
        let Some((first, last)) = range.trim_start_matches("bytes=").split_once('-') else {
            return file.clone().into_response();
        };

        let start: usize = first.parse().unwrap();
        let end = file.len().min(last.parse::<usize>().unwrap() + 1);
        if start >= end {
            return StatusCode::RANGE_NOT_SATISFIABLE.into_response();
        }
        let content_range = format!("bytes {start}-{}/{}", end - 1, file.len());
        (StatusCode::PARTIAL_CONTENT, [("content-range", content_range)], file.slice(start..end)).into_response()
    }
}

fn endless_body() -> Response {
    let chunks = futures_util::stream::repeat(Ok::<_, Infallible>(Bytes::from(vec![b' '; 1 << 20])));
    ([("content-length", (1_u64 << 60).to_string())], Body::from_stream(chunks)).into_response()
}
