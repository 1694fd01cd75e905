//! Decides whether a caller that has proved the cluster secret may open a session.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;

use crate::cluster::local::node::LocalNode;
use crate::cluster::local::split_brain::{Claim, ClaimNotice};
use crate::error::{Error, Refusal, Result};
use crate::peers::{ProveRequest, not_let_in};
use crate::raft::incoming;
use crate::sys::environment::Network;

/// The time limit for a DNS lookup.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of remembered host names under which members have reached this node.
const MAX_REACHED_HOSTS: usize = 16;

/// Checks that a caller means this node.
pub struct Admission {
    local: Arc<LocalNode>,
    /// Host names under which members have reached this node.
    reached: RwLock<Vec<String>>,
}

impl Admission {
    pub fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        Arc::new(Admission { local: local.clone(), reached: RwLock::default() })
    }

    /// Checks that an authenticated caller intends to reach this node, and is not this node itself. `local` is the local
    /// address of the connection. If the caller was removed from the cluster, returns a log index that covers the removal.
    ///
    /// # Errors
    /// The cluster, target, sender or URL is wrong. The message says which, and what to do.
    pub async fn may_open_session(&self, request: &ProveRequest, local: SocketAddr) -> Result<Option<u64>> {
        let conflict = |reason, message: String| Err(not_let_in(reason, Error::conflict(message)));
        let membership = self.local.identity.get().membership;
        let is_other = membership.as_ref().is_none_or(|own| own.cluster_id != request.cluster);
        if is_other
            && request.to != 0
            && self.is_configured(&request.url)
            && self.check_own_url(&request.url, local).await.is_ok()
        {
            self.note_claim(request).await;
        }
        match &membership {
            Some(own) if !request.cluster.is_empty() && request.cluster != own.cluster_id => {
                let message =
                    format!("this node belongs to another cluster ({}), not {}", own.cluster_id, request.cluster);
                return conflict(Refusal::OtherCluster.as_str(), message);
            }
            Some(own) if request.to != 0 && request.to != own.raft_id => {
                return conflict(
                    Refusal::OtherTarget.as_str(),
                    format!("this node has Raft id {}, not {}", own.raft_id, request.to),
                );
            }
            Some(own) if request.from == own.raft_id => {
                return conflict("sender", format!("the caller claims this node's own Raft id {}", own.raft_id));
            }
            None if request.to != 0 => {
                let message = format!("this node is waiting to be registered and does not have Raft id {}", request.to);
                return Err(not_let_in(Refusal::Waiting.as_str(), Error::unavailable(message)));
            }
            _ => {}
        }
        self.check_own_url(&request.url, local).await.map_err(|e| not_let_in("url", e))?;
        Ok(self.local.lifecycle.running().and_then(|consensus| incoming::removed(&consensus, request.from)))
    }

    /// Records the claim if an authenticated caller takes this node for a member of another cluster.
    pub async fn note_claim(&self, request: &ProveRequest) {
        let local = &self.local;
        if request.cluster.is_empty()
            || request.to == 0
            || !local.options().distributed
            || !self.is_configured(&request.url)
        {
            return;
        }
        let claim = Claim { cluster: request.cluster.clone(), raft_id: request.to, url: request.url.clone() };
        if let Some(consensus) = local.lifecycle.running().filter(|consensus| consensus.cluster() != claim.cluster) {
            let notice = ClaimNotice { claim, is_fenced: false };
            local.split_brain.note_claim_on_member(&consensus, consensus.id(), notice).await;
        } else if !local.identity.is_member() && local.promise.of_cluster(&claim.cluster).is_none() {
            local.split_brain.note_claim_on_empty_node(claim);
        }
    }

    /// Whether this node's configuration names the host of `url`. A name that merely resolves to this machine may be outdated,
    /// and must not lead to a fence.
    fn is_configured(&self, url: &str) -> bool {
        let Some(dialled) = url::Url::parse(url).ok() else { return false };
        let host = dialled.host_str().unwrap_or_default();
        let own = url::Url::parse(self.local.url()).ok();
        is_loopback(host) || own.iter().chain(&self.allowed_hosts()).any(|name| name.host_str() == Some(host))
    }

    fn allowed_hosts(&self) -> Vec<url::Url> {
        let names = self.local.options().allowed_hosts.iter();
        names.filter_map(|name| url::Url::parse(&format!("http://{name}")).ok()).collect()
    }

    /// Whether an authenticated caller has recently reached this node under `host`.
    pub fn was_reached_as(&self, host: &str) -> bool {
        self.reached.read().iter().any(|known| known.eq_ignore_ascii_case(host))
    }

    /// Checks that the dialled `url` belongs to this node and not to a relay. The port must be this node's, and the
    /// host must be a configured name, an address of this machine, or loopback on a local connection.
    async fn check_own_url(&self, url: &str, local: SocketAddr) -> Result<()> {
        let options = self.local.options();
        let refused = || {
            Error::conflict(format!(
                "this node does not recognize {url} as its own URL: it has AdvertiseUrl {} and listens on port \
                 {}: use that URL, or set AdvertiseUrl (or AllowedHosts) in its config.json to the address that \
                 other nodes use",
                self.local.url(),
                options.port
            ))
        };
        let (dialled, own) = (url::Url::parse(url).ok(), url::Url::parse(self.local.url()).ok());
        let (Some(dialled), Some(own)) = (dialled, own) else { return Err(refused()) };
        let (Some(host), Some(port)) = (dialled.host_str(), dialled.port_or_known_default()) else {
            return Err(refused());
        };
        let allowed = self.allowed_hosts();
        let port_is_ours = port == options.port
            || Some(port) == own.port_or_known_default()
            || allowed.iter().any(|name| name.port() == Some(port));
        if dialled.scheme() != own.scheme() || !port_is_ours {
            return Err(refused());
        }
        let bare = host.trim_matches(['[', ']']);
        let address = bare.parse::<IpAddr>().ok().map(|ip| ip.to_canonical());
        if is_loopback(host) {
            // A remote caller that dialled a loopback address can have arrived only through a relay.
            return if local.ip().to_canonical().is_loopback() { Ok(()) } else { Err(refused()) };
        }
        let is_ours = self.is_configured(url)
            || match address {
                Some(ip) => is_of_this_machine(ip, local, &*self.local.environment.network),
                None => self.is_name_of_this_machine(url, bare, local).await,
            };
        if !is_ours {
            return Err(refused());
        }
        self.note_reached(host);
        Ok(())
    }

    async fn is_name_of_this_machine(&self, url: &str, name: &str, local: SocketAddr) -> bool {
        if self.was_reached_as(name) {
            return true;
        }
        let resolved = tokio::time::timeout(RESOLVE_TIMEOUT, self.local.peers.resolve(url)).await;
        let Ok(Ok(addresses)) = resolved else { return false };
        let network = &*self.local.environment.network;
        addresses.iter().any(|address| is_of_this_machine(address.to_canonical(), local, network))
    }

    fn note_reached(&self, host: &str) {
        if self.was_reached_as(host) {
            return;
        }
        let mut reached = self.reached.write();
        if reached.len() >= MAX_REACHED_HOSTS {
            reached.remove(0);
        }
        reached.push(host.to_ascii_lowercase());
    }
}

fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    address.is_ok_and(|ip| ip.to_canonical().is_loopback()) || host == "localhost" || host.ends_with(".localhost")
}

/// Whether `ip` is an address of this machine, which has accepted a connection at `local`.
fn is_of_this_machine(ip: IpAddr, local: SocketAddr, network: &dyn Network) -> bool {
    !ip.is_unspecified() && (ip == local.ip().to_canonical() || network.is_local(ip))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::environment::Environment;

    #[test]
    fn an_address_is_of_this_machine_or_not() {
        let local = "192.0.2.7:8080".parse().unwrap();
        let is = |ip: &str| is_of_this_machine(ip.parse().unwrap(), local, &*Environment::system().network);
        assert!(is("192.0.2.7") && is("127.0.0.1"));
        assert!(!is("192.0.2.8") && !is("0.0.0.0"));
    }
}
