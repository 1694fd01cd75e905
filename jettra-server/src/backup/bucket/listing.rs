//! Lists a folder page by page. The result is complete, or an error that names the fault of the store.

use std::collections::{BTreeMap, BTreeSet};

use object_store::list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore as _};
use object_store::path::Path as Key;

use super::Bucket;
use crate::sys::s3::PageEnd;

/// The approximate size of a full page of a listing.
const PAGE_BYTES: u64 = 128 << 10;
/// The limits that end a listing which would otherwise continue forever.
pub const MAX_LISTED_NAMES: usize = 20_000_000;
const MAX_PAGES_WITHOUT_PROGRESS: usize = 10_000;

/// The direct children of a folder.
#[derive(Default)]
struct Listing {
    files: BTreeMap<String, u64>,
    folders: BTreeSet<String>,
}

impl Listing {
    fn len(&self) -> usize {
        self.files.len() + self.folders.len()
    }
}

/// Where a page begins.
enum Position {
    Start,
    Token(String),
    /// After this key, for a store that truncates a listing without a token.
    After(String),
}

impl Bucket {
    /// Checks that this node may list the folder.
    pub async fn check_listing(&self) -> Result<(), String> {
        self.page(&Position::Start).await.map(drop)
    }

    /// The names and sizes of the files that begin with `beginning`, without those in sub-folders.
    pub async fn list(&self, beginning: &str) -> Result<BTreeMap<String, u64>, String> {
        // Directory buckets list in any order and accept only prefixes that end in the delimiter.
        let mut files = self.listing().await?.files;
        files.retain(|name, _| name.starts_with(beginning));
        Ok(files)
    }

    /// The names of the sub-folders.
    pub async fn folders(&self) -> Result<BTreeSet<String>, String> {
        Ok(self.listing().await?.folders)
    }

    async fn listing(&self) -> Result<Listing, String> {
        let child = |key: &Key| key.filename().filter(|name| self.key(name) == *key).map(str::to_owned);
        let mut listing = Listing::default();
        let mut position = Position::Start;
        // The hashes of the positions since the last page with a new name.
        let mut positions = BTreeSet::new();

        loop {
            let page = self.page(&position).await?;
            let known = listing.len();
            let files = page.result.objects.iter().filter_map(|file| Some((child(&file.location)?, file.size)));
            listing.files.extend(files);
            listing.folders.extend(page.result.common_prefixes.iter().filter_map(child));
            if listing.len() > known {
                positions.clear();
            }

            let Some(next) = self.next_position(&position, page)? else { return Ok(listing) };
            if let Position::Token(text) | Position::After(text) = &next
                && !positions.insert(*blake3::hash(text.as_bytes()).as_bytes())
            {
                return Err(format!("{}: the listing does not end: the store repeats a continuation token", self.url));
            }
            if positions.len() > MAX_PAGES_WITHOUT_PROGRESS || listing.len() > MAX_LISTED_NAMES {
                return Err(format!("{}: the listing does not end after {} names", self.url, listing.len()));
            }
            position = next;
        }
    }

    /// The position after the `page` that began at `position`, unless it is the last.
    fn next_position(&self, position: &Position, page: PaginatedListResult) -> Result<Option<Position>, String> {
        // Some stores send an empty token on the last page.
        if let Some(token) = page.page_token.filter(|token| !token.trim().is_empty()) {
            return Ok(Some(Position::Token(token)));
        }

        let fault = match (page.result.extensions.get::<PageEnd>(), position) {
            (None | Some(PageEnd::Complete), _) => return Ok(None),
            (Some(PageEnd::TruncatedAfter(key)), Position::After(former)) if key <= former => "ignores start-after",
            (Some(PageEnd::TruncatedAfter(key)), _) => return Ok(Some(Position::After(key.clone()))),
            (Some(PageEnd::TruncatedAnywhere), _) => "its page is empty or not sorted",
        };
        Err(format!(
            "{}: the listing is incomplete: the store truncates it without a continuation token, and {fault}; no file \
             is known to be lost: upgrade the store to one that supports ListObjectsV2",
            self.url
        ))
    }

    async fn page(&self, position: &Position) -> Result<PaginatedListResult, String> {
        let mut options = PaginatedListOptions { delimiter: Some("/".into()), ..Default::default() };
        match position {
            Position::Start => {}
            Position::Token(token) => options.page_token = Some(token.clone()),
            Position::After(key) => options.offset = Some(key.clone()),
        }

        let options = &options;
        let prefix = Some(format!("{}/", self.folder)).filter(|prefix| prefix != "/");
        let prefix = prefix.as_deref();
        self.send(PAGE_BYTES, |store| async move { store.list_paginated(prefix, options.clone()).await }).await
    }
}
