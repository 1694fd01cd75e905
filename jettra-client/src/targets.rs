//! The known nodes, and the choice of a node for the next attempt.
//!
//! Reads stay with one node for as long as it responds, and writes prefer the leader. A node that has failed is avoided for
//! a while, unless no other node remains. The client also learns up to [`MAX_DISCOVERED_URLS`] member URLs from the
//! cluster, but never one that is unsafe for its credentials.

use std::sync::Arc;
use std::time::{Duration, Instant};

use reqwest::Url;

use crate::error::{Error, Result};

/// The maximum number of discovered URLs, in addition to the configured ones.
const MAX_DISCOVERED_URLS: usize = 32;
/// How long the client avoids a node after a failure.
const FAILURE_COOLDOWN: Duration = Duration::from_secs(1);
/// How long the client avoids a discovered URL that has never responded. It may be reachable only inside the cluster.
const NEVER_REACHED_COOLDOWN: Duration = Duration::from_secs(60);
/// After a change of cluster, connections are replaced at this age, so that their names are resolved again.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(5);
/// For how long. The change may have been caused by a stale DNS record, and that is corrected sooner.
const RECONNECT_PERIOD: Duration = Duration::from_secs(600);

/// The nodes that a client knows, with their health and connections.
#[derive(Debug)]
pub(crate) struct Targets {
    list: Vec<Target>,
    /// The index in `list` of the node that serves reads.
    current: usize,
    /// The leader's URL, if a response has identified it.
    leader: Option<String>,
    discovered: Option<Instant>,
    /// The id of the cluster that requests are for; `None` until a configured URL has named it.
    cluster: Option<Arc<str>>,
    /// When the client last left a cluster.
    left_at: Option<Instant>,
}

#[derive(Debug)]
struct Target {
    url: String,
    given: bool,
    /// The `NodeID` in the latest response from this URL.
    node: Option<String>,
    has_answered: bool,
    rests_until: Option<Instant>,
    /// When the first of the attempts was sent that were abandoned since its last response.
    unanswered_since: Option<Instant>,
    /// `None` until the first use.
    connections: Option<Connections>,
}

#[derive(Debug)]
struct Connections {
    pool: reqwest::Client,
    created: Instant,
}

impl Target {
    fn new(url: String, given: bool) -> Target {
        Target {
            url,
            given,
            node: None,
            has_answered: false,
            rests_until: None,
            unanswered_since: None,
            connections: None,
        }
    }

    fn rests(&self, now: Instant) -> bool {
        self.rests_until.is_some_and(|until| until > now)
    }
}

impl Targets {
    /// Normalizes and deduplicates the configured URLs. Fails if the list is empty or a URL is invalid.
    pub(crate) fn new(urls: &[String]) -> Result<Targets> {
        let mut list: Vec<Target> = Vec::new();
        for url in urls {
            let url = normalize(url)?;
            if !list.iter().any(|target| target.url == url) {
                list.push(Target::new(url, true));
            }
        }
        if list.is_empty() {
            return Err(Error::invalid("no URL was given; add the URL of any node, such as http://localhost:8080"));
        }
        Ok(Targets { list, current: 0, leader: None, discovered: None, cluster: None, left_at: None })
    }

    /// The id of the cluster that requests are for.
    pub(crate) fn cluster(&self) -> Option<Arc<str>> {
        self.cluster.clone()
    }

    /// Forgets the cluster, its advertised URLs and the connections to them.
    pub(crate) fn leave_cluster(&mut self, now: Instant) {
        self.left_at = Some(now);
        self.members(std::iter::empty());
        self.cluster = None;
        self.leader = None;
        self.discovered = None;
    }

    /// Records that a response from `url` named this cluster. Returns whether it is the client's.
    pub(crate) fn announced(&mut self, url: &str, id: &Arc<str>) -> bool {
        if self.cluster.is_none() && self.is_given(url) {
            self.cluster = Some(id.clone());
        }
        self.cluster.as_ref() == Some(id)
    }

    /// Whether `url` was configured, and not only advertised.
    pub(crate) fn is_given(&self, url: &str) -> bool {
        self.list.iter().any(|target| target.given && target.url == url)
    }

    pub(crate) fn given_urls(&self) -> Vec<String> {
        self.list.iter().filter(|target| target.given).map(|target| target.url.clone()).collect()
    }

    /// The connections to `url`.
    pub(crate) fn pool(
        &mut self,
        url: &str,
        now: Instant,
        create: impl FnOnce() -> Result<reqwest::Client>,
    ) -> Result<reqwest::Client> {
        // A cursor can outlive the entry of its node.
        let Some(at) = self.position(url) else { return create() };

        let has_just_left = self.left_at.is_some_and(|left| now.duration_since(left) < RECONNECT_PERIOD);
        let connections = &mut self.list[at].connections;
        connections.take_if(|open| has_just_left && now.duration_since(open.created) >= RECONNECT_INTERVAL);

        match connections {
            Some(open) => Ok(open.pool.clone()),
            none => Ok(none.insert(Connections { pool: create()?, created: now }).pool.clone()),
        }
    }

    /// Closes the connections to `url` as their requests end, so that the next request resolves its name again.
    pub(crate) fn discard_pool(&mut self, url: &str) {
        if let Some(at) = self.position(url) {
            self.list[at].connections = None;
        }
    }

    /// Chooses the URL for the next attempt, preferring nodes without a recent failure. Returns `None` if all are in
    /// `tried`.
    pub(crate) fn pick(&self, prefer_leader: bool, tried: &[String], now: Instant) -> Option<String> {
        let open = |target: &&Target| !tried.contains(&target.url);
        let leader = self.list.iter().filter(|target| prefer_leader && self.leader.as_ref() == Some(&target.url));
        let onwards = self.list.iter().cycle().skip(self.current).take(self.list.len());
        leader
            .chain(onwards.clone())
            .filter(open)
            .find(|target| !target.rests(now))
            .or_else(|| onwards.filter(open).min_by_key(|target| target.rests_until))
            .map(|target| target.url.clone())
    }

    /// Records a response from a node. Reads move to that node if their current one has failed recently.
    pub(crate) fn answered(&mut self, url: &str, node: Option<&str>, now: Instant) {
        if let Some(at) = self.position(url) {
            self.list[at].rests_until = None;
            self.list[at].unanswered_since = None;
            self.list[at].has_answered = true;
            if let Some(node) = node {
                self.list[at].node = Some(node.to_owned());
            }
            if self.list[self.current].rests(now) {
                self.current = at;
            }
        }
    }

    /// Records that a node is unreachable or cannot serve requests, so that the next attempts avoid it.
    pub(crate) fn failed(&mut self, url: &str, now: Instant) {
        if let Some(at) = self.position(url) {
            let target = &mut self.list[at];
            let is_known = target.given || target.has_answered;
            target.rests_until = Some(now + if is_known { FAILURE_COOLDOWN } else { NEVER_REACHED_COOLDOWN });
        }
        if self.leader.as_deref() == Some(url) {
            self.leader = None;
        }
    }

    /// Records that a caller stopped waiting for an attempt. If that happens again after `limit` without any response, the
    /// node counts as failed. A single abandoned attempt may just have been a long query.
    pub(crate) fn abandoned(&mut self, url: &str, sent: Instant, limit: Duration, now: Instant) {
        let Some(at) = self.position(url) else { return };
        match self.list[at].unanswered_since {
            None => self.list[at].unanswered_since = Some(sent),
            Some(since) if now.duration_since(since) >= limit => self.failed(url, now),
            Some(_) => {}
        }
    }

    /// Records the leader, given by its URL or by the `NodeID` of a node that has responded before.
    pub(crate) fn leads(&mut self, leader: &str) {
        if leader.starts_with("http://") || leader.starts_with("https://") {
            self.learn([leader]);
            self.leader = normalize(leader).ok().filter(|url| self.position(url).is_some());
        } else if let Some(target) = self.list.iter().find(|target| target.node.as_deref() == Some(leader)) {
            self.leader = Some(target.url.clone());
        } else if self.list.iter().any(|target| Some(&target.url) == self.leader.as_ref() && target.node.is_some()) {
            // Leadership has moved to a node whose URL is unknown. Any node will forward writes to it.
            self.leader = None;
        }
    }

    /// Forgets the leader after a node has reported that there is none.
    pub(crate) fn leaderless(&mut self) {
        self.leader = None;
    }

    /// Adds discovered URLs for failover. Invalid, unsafe and excess URLs are ignored.
    pub(crate) fn learn<'a>(&mut self, urls: impl IntoIterator<Item = &'a str>) {
        for url in urls {
            let Ok(url) = normalize(url) else { continue };
            let learned = self.list.iter().filter(|target| !target.given).count();
            if learned < MAX_DISCOVERED_URLS && self.position(&url).is_none() && self.may_go_to(&url) {
                self.list.push(Target::new(url, false));
            }
        }
    }

    /// Replaces the discovered URLs with the complete member list `urls`. Configured URLs always remain.
    pub(crate) fn members<'a>(&mut self, urls: impl IntoIterator<Item = &'a str> + Clone) {
        let members: Vec<String> = urls.clone().into_iter().filter_map(|url| normalize(url).ok()).collect();
        let current = self.list[self.current].url.clone();
        self.list.retain(|target| target.given || members.contains(&target.url));
        self.current = self.position(&current).unwrap_or(0);
        self.leader = self.leader.take().filter(|leader| self.position(leader).is_some());
        self.learn(urls);
    }

    /// Whether the member list is due for a refresh. Returning true restarts the interval, so only one caller refreshes it.
    pub(crate) fn discovery_due(&mut self, now: Instant, every: Duration) -> bool {
        let due = self.discovered.is_none_or(|at| now.duration_since(at) >= every);
        if due {
            self.discovered = Some(now);
        }
        due
    }

    /// Returns the configured URLs, followed by the discovered ones.
    pub(crate) fn urls(&self) -> Vec<String> {
        self.list.iter().map(|target| target.url.clone()).collect()
    }

    /// The `NodeID` of the node that serves reads, unless it has failed since its last response.
    pub(crate) fn node(&self) -> Option<String> {
        let current = &self.list[self.current];
        current.node.clone().filter(|_| current.rests_until.is_none())
    }

    fn position(&self, url: &str) -> Option<usize> {
        self.list.iter().position(|target| target.url == url)
    }

    /// Whether a discovered URL is safe for the credentials. If a configured URL uses TLS, they must not be sent in plain
    /// text. If no configured URL is a loopback address, an advertised one refers to the server's host, not to the
    /// client's.
    fn may_go_to(&self, url: &str) -> bool {
        let given = || self.list.iter().filter(|target| target.given);
        let encrypted = |url: &str| url.starts_with("https://");
        (encrypted(url) || !given().any(|target| encrypted(&target.url)))
            && (!is_loopback(url) || given().any(|target| is_loopback(&target.url)))
    }
}

/// Validates a node's URL and converts it to the form `scheme://host[:port][/path]`, without a trailing slash.
pub(crate) fn normalize(url: &str) -> Result<String> {
    let wrong = |why: &str| Error::invalid(format!("invalid node URL {url:?}: {why}, such as http://localhost:8080"));
    let mut parsed =
        Url::parse(url.trim()).map_err(|error| wrong(&format!("{error}; expected a scheme, a host and a port")))?;
    if !matches!(parsed.scheme(), "http" | "https") || !parsed.has_host() {
        return Err(wrong("expected http:// or https:// and a host"));
    }
    if !parsed.username().is_empty() || parsed.password().is_some() {
        return Err(wrong("it must not contain credentials; expected a scheme, a host and a port"));
    }
    parsed.set_query(None);
    parsed.set_fragment(None);
    Ok(parsed.as_str().trim_end_matches('/').to_owned())
}

fn is_loopback(url: &str) -> bool {
    let Ok(parsed) = Url::parse(url) else { return false };
    parsed.host_str().is_some_and(|host| {
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        host.eq_ignore_ascii_case("localhost")
            || bare.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback() || address.is_unspecified())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn targets(urls: &[&str]) -> Targets {
        Targets::new(&urls.iter().map(|url| (*url).to_owned()).collect::<Vec<_>>()).unwrap()
    }

    #[test]
    fn who_is_no_member_any_more_is_forgotten() {
        let mut targets = targets(&["http://a:1"]);
        targets.learn(["http://b:1", "http://c:1"]);
        targets.answered("http://c:1", None, Instant::now());
        targets.leads("http://c:1");
        targets.members(["http://b:1", "http://d:1"]);
        assert_eq!(targets.urls(), ["http://a:1", "http://b:1", "http://d:1"]);
        assert!(targets.leader.is_none());
    }

    #[test]
    fn urls_are_brought_to_one_form() {
        assert_eq!(normalize("http://LocalHost:8080/").unwrap(), "http://localhost:8080");
        assert_eq!(normalize(" https://db.example/jettra/ ").unwrap(), "https://db.example/jettra");
        for wrong in ["localhost:8080", "ftp://a", "http://", "", "http://admin:secret@a:1"] {
            assert!(normalize(wrong).is_err(), "{wrong}");
        }
        assert_eq!(targets(&["http://a:1", "http://a:1/", "http://b:2"]).urls(), ["http://a:1", "http://b:2"]);
    }

    #[test]
    fn reads_stay_and_writes_go_to_the_leader() {
        let now = Instant::now();
        let mut targets = targets(&["http://a:1", "http://b:2", "http://c:3"]);
        targets.leads("http://c:3");
        assert_eq!(targets.pick(false, &[], now).unwrap(), "http://a:1");
        assert_eq!(targets.pick(true, &[], now).unwrap(), "http://c:3");
        targets.failed("http://c:3", now);
        assert_eq!(targets.pick(true, &[], now).unwrap(), "http://a:1");
    }

    #[test]
    fn a_leader_named_by_id_is_found_where_it_answered() {
        let now = Instant::now();
        let mut targets = targets(&["http://a:1", "http://b:2"]);
        targets.leads("node2");
        assert_eq!(targets.pick(true, &[], now).unwrap(), "http://a:1");
        targets.answered("http://b:2", Some("node2"), now);
        targets.leads("node2");
        assert_eq!(targets.pick(true, &[], now).unwrap(), "http://b:2");
        assert_eq!(targets.node(), None, "reads go to the first, which has not answered");
        targets.failed("http://a:1", now);
        targets.answered("http://b:2", Some("node2"), now);
        assert_eq!(targets.node().as_deref(), Some("node2"));
        targets.failed("http://b:2", now);
        assert_eq!(targets.node(), None);
    }

    #[test]
    fn what_failed_rests_but_is_better_than_nothing() {
        let now = Instant::now();
        let mut targets = targets(&["http://a:1", "http://b:2"]);
        targets.failed("http://a:1", now);
        assert_eq!(targets.pick(false, &[], now).unwrap(), "http://b:2");
        targets.answered("http://b:2", None, now);
        targets.failed("http://b:2", now + Duration::from_millis(1));
        assert_eq!(targets.pick(false, &[], now).unwrap(), "http://a:1", "it has rested longest");
        assert_eq!(targets.pick(false, &["http://a:1".into()], now).unwrap(), "http://b:2");
        assert_eq!(targets.pick(false, &["http://a:1".into(), "http://b:2".into()], now), None);
    }

    #[test]
    fn a_leader_that_cannot_be_reached_from_here_is_left_alone() {
        let now = Instant::now();
        let mut targets = targets(&["http://a:1"]);
        targets.leads("http://inner:1");
        assert_eq!(targets.pick(true, &[], now).unwrap(), "http://inner:1");
        targets.failed("http://inner:1", now);
        targets.leads("http://inner:1");
        assert_eq!(targets.pick(true, &[], now + 30 * FAILURE_COOLDOWN).unwrap(), "http://a:1");
    }

    #[test]
    fn members_are_learned_within_bounds() {
        let mut targets = targets(&["http://a:1"]);
        let many: Vec<String> = (0..100).map(|n| format!("http://m{n}:1")).collect();
        targets.learn(many.iter().map(String::as_str));
        targets.learn(["http://m0:1", "nonsense"]);
        assert_eq!(targets.urls().len(), 1 + MAX_DISCOVERED_URLS);
    }

    #[test]
    fn credentials_do_not_go_where_they_were_not_sent() {
        let mut far = targets(&["https://db.example"]);
        far.learn(["http://db2.example", "https://localhost:8081", "https://127.0.0.1", "https://db3.example"]);
        far.leads("http://db2.example");
        assert_eq!(far.urls(), ["https://db.example", "https://db3.example"]);
        let mut near = targets(&["http://localhost:8080"]);
        near.learn(["http://127.0.0.1:8081", "http://[::1]:8082"]);
        assert_eq!(near.urls().len(), 3);
    }
}
