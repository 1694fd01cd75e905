//! The listeners and connections of all hosts, and the schedule of their transmissions.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use regex::bytes::Regex;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::connection::{CLIENT, Conditions, Connection, SERVER, Side, Transmitted, wake};
use super::topology::{Endpoint, HostId, Topology};

const FIRST_EPHEMERAL_PORT: u16 = 32768;
const KEEPALIVE_RESOLUTION: Duration = Duration::from_secs(1);

pub type SharedStack = Arc<Mutex<Stack>>;
/// Ids are never reused, so a socket of a killed process cannot affect its successor.
pub type ConnectionId = usize;
pub type ListenerId = usize;

#[derive(Debug)]
struct Listener {
    host: HostId,
    port: u16,
    backlog: VecDeque<ConnectionId>,
    acceptor: Option<Waker>,
}

#[derive(Debug)]
pub struct Stack {
    pub topology: Topology,
    seed: u64,
    now: Duration,
    /// By id; `None` once both ends are closed.
    connections: Vec<Option<Box<Connection>>>,
    listeners: BTreeMap<ListenerId, Listener>,
    next_listener: ListenerId,
    /// The senders to visit, by time. An entry is outdated if its connection has broken since.
    schedule: BTreeMap<Duration, Vec<(ConnectionId, Side)>>,
    next_keepalive: Duration,
    digest: u64,
}

impl Stack {
    pub fn new(seed: u64) -> Self {
        Stack {
            topology: Topology::new(),
            seed,
            now: Duration::ZERO,
            connections: Vec::new(),
            listeners: BTreeMap::new(),
            next_listener: 0,
            schedule: BTreeMap::new(),
            next_keepalive: Duration::ZERO,
            digest: 0,
        }
    }

    pub fn digest(&self) -> u64 {
        self.digest
    }

    pub fn advance(&mut self, now: Duration) {
        assert!(now >= self.now, "time runs backward");
        self.now = now;

        while let Some(entry) = self.schedule.first_entry()
            && *entry.key() <= now
        {
            // The order must not depend on the order in which a crashing runtime has dropped its sockets.
            let mut senders = entry.remove();
            senders.sort_unstable();
            for (id, side) in senders {
                self.transmit(id, side);
            }
        }

        if now >= self.next_keepalive {
            self.next_keepalive = now + KEEPALIVE_RESOLUTION;
            let conditions = Conditions { now, topology: &self.topology };
            for connection in self.connections.iter_mut().flatten() {
                connection.keep_alive(CLIENT, conditions);
                connection.keep_alive(SERVER, conditions);
            }
        }
    }

    /// Transmits all segments of one sender that are due.
    fn transmit(&mut self, id: ConnectionId, side: Side) {
        while let Some(connection) = &self.connections[id]
            && connection.next_transmission(side).is_some_and(|due| due <= self.now)
        {
            match self.update(id, |connection, conditions| connection.transmit(side, conditions)).unwrap() {
                Transmitted::Syn => self.complete_handshake(id),
                Transmitted::Data(data) => {
                    let event = (self.now.as_millis() as u64) << 32 | (2 * id + side) as u64;
                    self.digest = xxh3_64_with_seed(repeatable_part(&data), self.digest ^ event);
                }
                Transmitted::Nothing => {}
            }
        }
    }

    /// The kernel does this, so it also succeeds while the server's process is frozen.
    fn complete_handshake(&mut self, id: ConnectionId) {
        let connection = self.connections[id].as_mut().expect("the client is waiting");
        let server = connection.endpoints[SERVER];
        let mut listeners = self.listeners.values_mut();
        let Some(listener) =
            listeners.find(|listener| listener.host == server.host && listener.port == server.address.port())
        else {
            return connection.abort(CLIENT, ErrorKind::ConnectionRefused);
        };

        connection.establish(Conditions { now: self.now, topology: &self.topology });
        listener.backlog.push_back(id);
        wake(&mut listener.acceptor);
    }

    /// A connection, for operations that send nothing.
    pub fn connection(&mut self, id: ConnectionId) -> io::Result<&mut Connection> {
        self.connections[id].as_deref_mut().ok_or_else(|| ErrorKind::NotConnected.into())
    }

    /// Runs `operation` on a connection, and schedules the segments that it sends.
    pub fn update<T>(
        &mut self,
        id: ConnectionId,
        operation: impl FnOnce(&mut Connection, Conditions<'_>) -> T,
    ) -> io::Result<T> {
        let Some(connection) = &mut self.connections[id] else { return Err(ErrorKind::NotConnected.into()) };
        let scheduled = [connection.next_transmission(CLIENT), connection.next_transmission(SERVER)];
        let result = operation(connection, Conditions { now: self.now, topology: &self.topology });

        for side in [CLIENT, SERVER] {
            if let Some(due) = connection.next_transmission(side)
                && Some(due) != scheduled[side]
            {
                self.schedule.entry(due).or_default().push((id, side));
            }
        }
        if connection.is_finished() {
            self.connections[id] = None;
        }
        Ok(result)
    }

    pub fn connect(&mut self, host: HostId, address: SocketAddr) -> io::Result<ConnectionId> {
        let id = self.connections.len();
        let server = Endpoint { host: self.topology.owner(address.ip()).ok_or(ErrorKind::HostUnreachable)?, address };
        let client =
            Endpoint { host, address: SocketAddr::new(self.topology.address(host), FIRST_EPHEMERAL_PORT | id as u16) };

        let seed = xxh3_64_with_seed(&(id as u64).to_le_bytes(), self.seed);
        let connection =
            Connection::open([client, server], seed, Conditions { now: self.now, topology: &self.topology });
        let due = connection.next_transmission(CLIENT).expect("the handshake has started");
        self.schedule.entry(due).or_default().push((id, CLIENT));
        self.connections.push(Some(Box::new(connection)));
        Ok(id)
    }

    /// Idempotent, because a killed process still drops its sockets.
    pub fn close(&mut self, id: ConnectionId, side: Side) {
        self.update(id, |connection, conditions| connection.close(side, conditions)).ok();
    }

    pub fn listen(&mut self, host: HostId, port: u16) -> io::Result<ListenerId> {
        assert_ne!(port, 0, "simulated servers have fixed ports");
        if self.listeners.values().any(|listener| listener.host == host && listener.port == port) {
            return Err(ErrorKind::AddrInUse.into());
        }

        self.next_listener += 1;
        self.listeners.insert(self.next_listener, Listener { host, port, backlog: VecDeque::new(), acceptor: None });
        Ok(self.next_listener)
    }

    pub fn poll_accept(&mut self, id: ListenerId, context: &Context<'_>) -> Poll<ConnectionId> {
        let Some(listener) = self.listeners.get_mut(&id) else { return Poll::Pending };
        listener.acceptor = Some(context.waker().clone());
        listener.backlog.pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    pub fn close_listener(&mut self, id: ListenerId) {
        let Some(listener) = self.listeners.remove(&id) else { return };
        for connection in listener.backlog {
            self.close(connection, SERVER);
        }
    }

    pub fn kill(&mut self, name: &str) {
        let host = self.topology.host(name);
        self.listeners.retain(|_, listener| listener.host != host);
        for (id, side) in self.sockets_of(name) {
            self.close(id, side);
        }
    }

    pub fn power_off(&mut self, name: &str) {
        self.topology.set_power(name, false);
        for (id, side) in self.sockets_of(name) {
            self.connection(id).unwrap().abort(side, ErrorKind::ConnectionAborted);
        }
        self.kill(name);
    }

    pub fn reset(&mut self, first: &str, second: &str) {
        let second = self.topology.host(second);
        for (id, side) in self.sockets_of(first) {
            let connection = self.connection(id).unwrap();
            if connection.endpoints[1 - side].host == second {
                connection.abort(CLIENT, ErrorKind::ConnectionReset);
                connection.abort(SERVER, ErrorKind::ConnectionReset);
            }
        }
    }

    fn sockets_of(&mut self, name: &str) -> Vec<(ConnectionId, Side)> {
        let host = self.topology.host(name);
        let mut sockets = Vec::new();
        for (id, connection) in self.connections.iter().enumerate() {
            let Some(connection) = connection else { continue };
            for side in [CLIENT, SERVER] {
                if connection.endpoints[side].host == host && connection.has_end(side) {
                    sockets.push((id, side));
                }
            }
        }
        sockets
    }
}

/// hyper writes the real date into the head of each response.
fn repeatable_part(data: &[u8]) -> &[u8] {
    static END_OF_HEAD: LazyLock<Regex> = LazyLock::new(|| Regex::new("\r\n\r\n").unwrap());
    if !data.starts_with(b"HTTP/1.1 ") {
        return data;
    }
    END_OF_HEAD.find(data).map_or(&[], |end| &data[end.end()..])
}

#[test]
fn the_digest_covers_bodies_but_no_date() {
    assert_eq!(repeatable_part(b"HTTP/1.1 200 OK\r\ndate: today\r\n\r\nbody"), b"body");
    assert_eq!(repeatable_part(b"HTTP/1.1 500 Error\r\n\r\na40c"), b"a40c");
}
