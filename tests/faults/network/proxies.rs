//! TCP proxies between nodes, for tests without network namespaces. Each node advertises the port of its proxy to the other
//! nodes, while clients use the node's own port.

use std::collections::BTreeMap;
use std::io::Result;
use std::net::Ipv4Addr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::task::AbortHandle;

use super::caller::Caller;
use super::links::Links;
use super::stream::{Direction, carry};
use crate::common::{ProcessInfo, free_ports};
use crate::workload::seed::Seed;

/// The interval at which the proxies poll the state of nodes and links.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub struct Proxies {
    house: ProxyState,
    /// A separate runtime, so that the test's clients cannot delay traffic between nodes. It is `None` only during `drop`.
    runtime: Option<Runtime>,
}

/// The state that all proxies share.
#[derive(Clone)]
struct ProxyState {
    links: Links,
    seed: Seed,
    doors: Arc<Mutex<BTreeMap<usize, Proxy>>>,
}

/// The proxy of one node.
struct Proxy {
    node: Arc<ProcessInfo>,
    open: AbortHandle,
}

impl Proxies {
    pub fn start(links: Links, seed: &Seed) -> Result<Proxies> {
        Caller::is_told()?;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
        Ok(Proxies { house: ProxyState { links, seed: seed.clone(), doors: Arc::default() }, runtime: Some(runtime) })
    }

    /// Starts a proxy for node `place`, replacing any previous one, and returns its port.
    pub fn open(&self, place: usize, node: Arc<ProcessInfo>) -> u16 {
        let port = free_ports(1);
        let runtime = self.runtime.as_ref().expect("it is not dropped");
        let open = runtime.spawn(self.house.clone().keep(place, node.clone(), port)).abort_handle();
        if let Some(before) = self.house.doors.lock().unwrap().insert(place, Proxy { node, open }) {
            before.open.abort();
        }
        port
    }
}

impl Drop for Proxies {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl ProxyState {
    /// Listens on `port` for as long as the node does, so that connections to a dead node are refused. The first connection
    /// after the node's death is still accepted, because that is how the proxy notices it.
    async fn keep(self, to: usize, node: Arc<ProcessInfo>, port: u16) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if self.links.refuses(to) || connect(&node).await.is_err() {
                continue;
            }
            let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await else { continue };
            let lets_in = async {
                while let Ok((near, _)) = listener.accept().await
                    && let Ok(far) = connect(&node).await
                {
                    // An error only closes the connection, which both nodes notice.
                    tokio::spawn(self.clone().let_in(near, far, to));
                }
            };
            tokio::select! {
                () = lets_in => {}
                () = until(|| self.links.refuses(to)) => {}
            }
        }
    }

    /// Proxies one connection to node `to`. The state of the links applies only if another node opened it.
    async fn let_in(self, mut near: TcpStream, mut far: TcpStream, to: usize) -> Result<()> {
        near.set_nodelay(true)?;
        let ends = (near.peer_addr()?, near.local_addr()?);
        let pids = self.pids();
        match tokio::task::spawn_blocking(move || Caller::of(ends.0, ends.1, &pids)).await? {
            Caller::Gone => Ok(()),
            Caller::Node(from) if from != to => {
                let way = |pair| {
                    let chance = self.seed.fork(&format!("{pair:?} of {}", ends.0));
                    Direction { links: self.links.clone(), pair, chance }
                };
                tokio::select! {
                    carried = carry(near, far, way((from, to)), way((to, from))) => carried,
                    () = until(|| self.links.are_apart((from, to))) => Ok(()),
                }
            }
            Caller::Node(_) | Caller::Other => tokio::io::copy_bidirectional(&mut near, &mut far).await.map(drop),
        }
    }

    /// Returns the index and process id of each node.
    fn pids(&self) -> Vec<(usize, u32)> {
        let doors = self.doors.lock().unwrap();
        doors.iter().map(|(place, door)| (*place, door.node.pid.load(Ordering::Relaxed))).collect()
    }
}

pub(super) async fn until(is_so: impl Fn() -> bool) {
    while !is_so() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Connects to the node's own port, bypassing its proxy.
async fn connect(node: &ProcessInfo) -> Result<TcpStream> {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, node.port.load(Ordering::Relaxed))).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::{TcpListener, TcpStream};
    use std::sync::atomic::AtomicUsize;
    use std::time::Instant;

    use super::super::links::Quality;
    use super::super::stream::RETRANSMISSION_TIMEOUT;
    use super::*;

    /// Starts a fake node that echoes each byte and counts the bytes in `heard`.
    fn echo(heard: &Arc<AtomicUsize>) -> Arc<ProcessInfo> {
        let (listener, heard) = (TcpListener::bind("127.0.0.1:0").unwrap(), heard.clone());
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let (mut stream, heard, mut byte) = (stream.unwrap(), heard.clone(), [0]);
                std::thread::spawn(move || {
                    while stream.read_exact(&mut byte).is_ok() {
                        heard.fetch_add(1, Ordering::Relaxed);
                        stream.write_all(&byte).ok();
                    }
                });
            }
        });
        Arc::new(ProcessInfo { pid: 0.into(), port: port.into() })
    }

    /// Waits for one byte, and returns how long that took.
    fn hears(stream: &mut TcpStream) -> Duration {
        let began = Instant::now();
        stream.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        stream.read_exact(&mut [0]).unwrap();
        began.elapsed()
    }

    /// Sends a byte, and returns whether no reply arrives within three retransmission timeouts.
    fn is_left_alone(stream: &mut TcpStream) -> bool {
        stream.write_all(b"?").unwrap();
        stream.set_read_timeout(Some(3 * RETRANSMISSION_TIMEOUT)).unwrap();
        stream.read_exact(&mut [0]).is_err()
    }

    fn asks(stream: &mut TcpStream) -> Duration {
        stream.write_all(b"?").unwrap();
        hears(stream)
    }

    #[test]
    fn streams_are_cut_and_late() {
        let (links, heard) = (Links::new(2), Arc::<AtomicUsize>::default());
        let proxies = Proxies::start(links.clone(), &Seed::new(1)).unwrap();
        // This process acts as node 0 and connects to node 1.
        let caller = Arc::new(ProcessInfo { pid: std::process::id().into(), port: 0.into() });
        proxies.open(0, caller.clone());
        let port = proxies.open(1, echo(&heard));
        let connects = || {
            let end = Instant::now() + Duration::from_secs(10);
            loop {
                match TcpStream::connect(("127.0.0.1", port)) {
                    Ok(stream) => return stream,
                    Err(why) => assert!(Instant::now() < end, "the door stays closed: {why}"),
                }
            }
        };
        let heard = || heard.load(Ordering::Relaxed);
        let mut stream = connects();
        asks(&mut stream);

        let held = links.cut(&[(0, 1)]);
        assert!(is_left_alone(&mut stream) && heard() == 1);
        drop(held);
        // The byte was delayed, not lost.
        hears(&mut stream);

        let held = links.cut(&[(1, 0)]);
        assert!(is_left_alone(&mut stream) && heard() == 3, "it is heard, and its answer waits");
        drop(held);
        hears(&mut stream);

        let held = links.cut(&[(1, 0)]);
        let (mut given_up, mut new) = (connects(), connects());
        given_up.write_all(b"?").unwrap();
        drop(given_up);
        assert!(is_left_alone(&mut new) && heard() == 3, "nobody is connected over half a link");
        drop(held);
        hears(&mut new);
        assert_eq!(heard(), 4, "who has given up never was");

        let delay = Duration::from_millis(100);
        let held = links.impair(&[(1, 0)], Quality { delay, ..Quality::default() });
        assert!(asks(&mut stream) >= delay);
        drop(held);

        let _held = links.cut(&[(0, 1), (1, 0)]);
        caller.pid.store(0, Ordering::Relaxed);
        // Cuts do not affect processes other than nodes.
        asks(&mut connects());
        let nobody = proxies.open(1, Arc::default());
        assert!(TcpStream::connect(("127.0.0.1", nobody)).is_err(), "nobody listens behind it");
    }
}
