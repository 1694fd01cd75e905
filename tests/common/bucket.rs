//! A bucket that speaks as much S3 as backups need.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use parking_lot::Mutex;

/// The files in it, by their paths.
#[derive(Clone, Default)]
pub struct Bucket {
    files: Arc<Mutex<BTreeMap<String, Bytes>>>,
    /// Where it is.
    pub url: String,
}

/// Who may use it, and who may only look.
pub const KEY: &str = "AKIATEST";
pub const READER: &str = "AKIAREADER";

/// Files in one page of a listing.
const PAGE: usize = 2;

impl Bucket {
    /// A bucket `backups` at a port of its own.
    pub async fn start() -> Bucket {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let bucket = Bucket { url: format!("http://{}", listener.local_addr().unwrap()), ..Bucket::default() };
        let app = Router::new().fallback(answer).layer(DefaultBodyLimit::disable()).with_state(bucket.clone());
        tokio::spawn(async move { axum::serve(listener, app).await });
        bucket
    }

    /// Stores an empty file.
    pub fn put(&self, path: &str) {
        self.files.lock().insert(path.to_owned(), Bytes::new());
    }

    /// What is there.
    pub fn files(&self) -> Vec<(String, Bytes)> {
        self.files.lock().clone().into_iter().collect()
    }
}

async fn answer(
    State(bucket): State<Bucket>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> (StatusCode, [(&'static str, &'static str); 1], String) {
    let reply = |status, text| (status, [("etag", "\"1\"")], text);
    let signed = headers.get("authorization").map(|value| value.to_str().unwrap().to_owned()).unwrap_or_default();
    let path = uri.path().strip_prefix("/backups").map(|path| path.trim_start_matches('/').to_owned());
    let is_by = |key: &str| signed.starts_with(&format!("AWS4-HMAC-SHA256 Credential={key}/"));
    let Some(path) = path.filter(|_| is_by(KEY) || (is_by(READER) && method == Method::GET)) else {
        return reply(StatusCode::FORBIDDEN, "<Error><Code>AccessDenied</Code></Error>".to_owned());
    };
    let mut files = bucket.files.lock();
    match method {
        Method::PUT => drop(files.insert(path, body)),
        Method::DELETE => drop(files.remove(&path)),
        _ => {
            // Like a directory bucket, it does not list in ascending order. Its pages are short.
            let mut parameters = uri.query().unwrap_or_default().split('&');
            let skipped = parameters.find_map(|one| one.strip_prefix("continuation-token=")?.parse().ok()).unwrap_or(0);
            let mut list = "<ListBucketResult>".to_owned();
            if skipped + PAGE < files.len() {
                write!(list, "<NextContinuationToken>{}</NextContinuationToken>", skipped + PAGE).unwrap();
            }
            for (name, bytes) in files.iter().rev().skip(skipped).take(PAGE) {
                let time = "2026-12-19T00:00:00.000Z";
                let size = bytes.len();
                let file =
                    format!("<Key>{name}</Key><LastModified>{time}</LastModified><ETag>1</ETag><Size>{size}</Size>");
                write!(list, "<Contents>{file}</Contents>").unwrap();
            }
            return reply(StatusCode::OK, list + "</ListBucketResult>");
        }
    }
    reply(StatusCode::OK, String::new())
}
