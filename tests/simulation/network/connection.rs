//! One TCP connection: ordered delivery, flow control, retransmission, keepalive and resets. The timers are Linux's.
//!
//! Acknowledgements are not segments here. A segment counts as acknowledged if the reverse path works when it arrives.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use jettra_server::environment::SocketOptions;
use tokio::io::ReadBuf;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::topology::{Endpoint, Link, Topology};

/// The index of an end of a connection.
pub type Side = usize;
pub const CLIENT: Side = 0;
pub const SERVER: Side = 1;

/// The bytes that one end can write before the other reads.
pub const WINDOW_BYTES: usize = 256 << 10;
/// The segments that one end sends without receiving an acknowledgement.
const CONGESTION_WINDOW: usize = 10;
const FIRST_RETRANSMISSION: Duration = Duration::from_millis(200);
const FIRST_SYN_RETRANSMISSION: Duration = Duration::from_secs(1);
/// The interval at which a held segment checks its link.
const HOLD_INTERVAL: Duration = Duration::from_millis(1);
const DEFAULT_USER_TIMEOUT: Duration = Duration::from_secs(127);
const DEFAULT_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(75);

/// The network at the time of an operation.
#[derive(Clone, Copy)]
pub struct Conditions<'a> {
    pub now: Duration,
    pub topology: &'a Topology,
}

#[derive(Debug)]
enum Segment {
    /// The whole handshake, which takes a round trip.
    Syn,
    Data(Vec<u8>),
    Fin,
    Reset,
}

/// The result of a transmission.
pub enum Transmitted {
    /// The handshake has reached the server's host, which must accept or refuse it.
    Syn,
    /// Data has arrived.
    Data(Vec<u8>),
    /// The segment was lost, or had no data.
    Nothing,
}

#[derive(Debug, Default)]
struct End {
    /// Segments with their earliest arrival. Each also waits for its predecessors.
    outbox: VecDeque<(Duration, Segment)>,
    inbox: BytesMut,
    /// The bytes that this end has written and the other has not read.
    unread_bytes: usize,
    unacknowledged_segments: usize,
    /// When the first segment of the outbox was first lost.
    stalled_since: Option<Duration>,
    /// A proxy holds this end's segments until then.
    held_until: Duration,
    last_received: Duration,
    next_keepalive: Duration,
    has_sent_fin: bool,
    has_received_fin: bool,
    /// Whether the process has closed the socket.
    is_closed: bool,
    /// Why the kernel has discarded the connection.
    error: Option<ErrorKind>,
    options: Option<SocketOptions>,
    reader: Option<Waker>,
    writer: Option<Waker>,
    /// Each end draws its own delays, because a crashing runtime drops its sockets in no fixed order.
    random: u64,
}

#[derive(Debug)]
pub struct Connection {
    pub endpoints: [Endpoint; 2],
    ends: [End; 2],
    is_established: bool,
}

impl Connection {
    /// Starts the handshake.
    pub fn open(endpoints: [Endpoint; 2], seed: u64, conditions: Conditions<'_>) -> Self {
        let ends = [seed, !seed].map(|random| End { random, ..End::default() });
        let mut connection = Connection { endpoints, ends, is_established: false };

        let round_trip = connection.latency(CLIENT, conditions) + connection.latency(SERVER, conditions);
        connection.ends[CLIENT].outbox.push_back((conditions.now + round_trip, Segment::Syn));
        connection
    }

    pub fn establish(&mut self, conditions: Conditions<'_>) {
        self.is_established = true;
        self.ends[CLIENT].held_until = conditions.now + self.link(conditions).setup_delay;
        for end in &mut self.ends {
            end.last_received = conditions.now;
            wake(&mut end.writer);
        }
    }

    pub fn poll_established(&mut self, context: &Context<'_>) -> Poll<io::Result<()>> {
        if self.is_established {
            return Poll::Ready(Ok(()));
        }
        if let Some(error) = self.ends[CLIENT].error {
            return Poll::Ready(Err(error.into()));
        }
        self.ends[CLIENT].writer = Some(context.waker().clone());
        Poll::Pending
    }

    /// Whether `side` exists. The server's end starts with the handshake.
    pub fn has_end(&self, side: Side) -> bool {
        side == CLIENT || self.is_established
    }

    /// Whether no process can observe the connection any more.
    pub fn is_finished(&self) -> bool {
        self.ends[CLIENT].is_closed && (self.ends[SERVER].is_closed || !self.is_established)
    }

    pub fn configure(&mut self, side: Side, options: SocketOptions) {
        self.ends[side].options = Some(options);
    }

    pub fn poll_peek(
        &mut self,
        side: Side,
        context: &Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<usize>> {
        let end = &mut self.ends[side];
        if !end.inbox.is_empty() || end.has_received_fin {
            let length = end.inbox.len().min(buffer.remaining());
            buffer.put_slice(&end.inbox[..length]);
            return Poll::Ready(Ok(length));
        }
        if let Some(error) = end.error {
            return Poll::Ready(Err(error.into()));
        }
        end.reader = Some(context.waker().clone());
        Poll::Pending
    }

    /// Removes bytes that `side` has read, which opens the sender's window.
    pub fn consume(&mut self, side: Side, length: usize) {
        self.ends[side].inbox.advance(length);
        let sender = &mut self.ends[1 - side];
        sender.unread_bytes -= length;
        wake(&mut sender.writer);
    }

    pub fn poll_write(
        &mut self,
        side: Side,
        context: &Context<'_>,
        slices: &[IoSlice<'_>],
        conditions: Conditions<'_>,
    ) -> Poll<io::Result<usize>> {
        let end = &mut self.ends[side];
        if end.error.is_some() || end.has_sent_fin {
            return Poll::Ready(Err(end.error.unwrap_or(ErrorKind::BrokenPipe).into()));
        }
        let space = WINDOW_BYTES - end.unread_bytes;
        if space == 0 {
            end.writer = Some(context.waker().clone());
            return Poll::Pending;
        }

        let mut data = Vec::new();
        for slice in slices {
            data.extend_from_slice(&slice[..slice.len().min(space - data.len())]);
        }
        let length = data.len();
        end.unread_bytes += length;
        self.send(side, Segment::Data(data), conditions);
        Poll::Ready(Ok(length))
    }

    pub fn shutdown(&mut self, side: Side, conditions: Conditions<'_>) {
        let end = &mut self.ends[side];
        if end.error.is_none() && !end.has_sent_fin {
            end.has_sent_fin = true;
            self.send(side, Segment::Fin, conditions);
        }
    }

    /// Closes a socket. The kernel still delivers its data, even long after the process has given up.
    pub fn close(&mut self, side: Side, conditions: Conditions<'_>) {
        let end = &mut self.ends[side];
        end.is_closed = true;
        if end.inbox.is_empty() {
            self.shutdown(side, conditions);
        } else if end.error.is_none() {
            // Unread data turns the close into a reset (RFC 2525, 2.17).
            end.error = Some(ErrorKind::ConnectionAborted);
            self.send(side, Segment::Reset, conditions);
        }
    }

    /// Discards one end without telling the other.
    pub fn abort(&mut self, side: Side, error: ErrorKind) {
        let end = &mut self.ends[side];
        end.error.get_or_insert(error);
        end.outbox.clear();
        wake(&mut end.reader);
        wake(&mut end.writer);
    }

    /// When [`Connection::transmit`] is due for `side`.
    pub fn next_transmission(&self, side: Side) -> Option<Duration> {
        self.ends[side].outbox.front().map(|(due, _)| *due)
    }

    /// Delivers or loses the oldest segment of `side`.
    pub fn transmit(&mut self, side: Side, conditions: Conditions<'_>) -> Transmitted {
        let link = self.link(conditions);
        if link.rejects {
            let error = if self.is_established { ErrorKind::ConnectionReset } else { ErrorKind::ConnectionRefused };
            self.abort(side, error);
            return Transmitted::Nothing;
        }

        let end = &mut self.ends[side];
        if link.holds[side] {
            end.outbox[0].0 = conditions.now + HOLD_INTERVAL;
            return Transmitted::Nothing;
        }

        let is_acknowledged = !link.loses[1 - side];
        let needs_acknowledgement = !self.is_established || end.unacknowledged_segments >= CONGESTION_WINDOW;
        if link.loses[side] || needs_acknowledgement && !is_acknowledged {
            self.retransmit_later(side, conditions.now);
            return Transmitted::Nothing;
        }

        end.stalled_since = None;
        if is_acknowledged {
            end.unacknowledged_segments = 0;
            end.last_received = conditions.now;
        } else {
            end.unacknowledged_segments += 1;
        }
        let (_, segment) = end.outbox.pop_front().expect("a transmission is due");
        self.receive(1 - side, segment, conditions)
    }

    fn retransmit_later(&mut self, side: Side, now: Duration) {
        let end = &mut self.ends[side];
        let since = *end.stalled_since.get_or_insert(now);
        let deadline = since + end.options.map_or(DEFAULT_USER_TIMEOUT, |options| options.user_timeout);
        // A discarded end has no timers, so a lost reset is not repeated.
        if now >= deadline || end.error.is_some() {
            return self.abort(side, ErrorKind::TimedOut);
        }

        // Adding the time stalled so far doubles the interval.
        let first = if self.is_established { FIRST_RETRANSMISSION } else { FIRST_SYN_RETRANSMISSION };
        end.outbox[0].0 = deadline.min(now + first + (now - since));
    }

    fn receive(&mut self, side: Side, segment: Segment, conditions: Conditions<'_>) -> Transmitted {
        let end = &mut self.ends[side];
        end.last_received = conditions.now;
        wake(&mut end.reader);

        match segment {
            Segment::Syn => return Transmitted::Syn,
            Segment::Reset => self.abort(side, ErrorKind::ConnectionReset),
            _ if end.is_closed || end.error.is_some() => {
                end.error.get_or_insert(ErrorKind::ConnectionAborted);
                self.send(side, Segment::Reset, conditions);
            }
            Segment::Fin => end.has_received_fin = true,
            Segment::Data(data) => {
                end.inbox.extend_from_slice(&data);
                return Transmitted::Data(data);
            }
        }
        Transmitted::Nothing
    }

    /// Sends a keepalive probe from `side` if one is due.
    pub fn keep_alive(&mut self, side: Side, conditions: Conditions<'_>) {
        let end = &mut self.ends[side];
        let Some(options) = end.options else { return };
        let idle = conditions.now - end.last_received;
        if idle < options.keepalive_idle || conditions.now < end.next_keepalive || !end.outbox.is_empty() {
            return;
        }
        let interval = options.keepalive_interval.unwrap_or(DEFAULT_KEEPALIVE_INTERVAL);
        end.next_keepalive = conditions.now + interval;

        let link = self.link(conditions);
        if link.loses.contains(&true) {
            if idle >= options.user_timeout.max(options.keepalive_idle + interval) {
                self.abort(side, ErrorKind::TimedOut);
            }
        } else if link.rejects || self.ends[1 - side].error.is_some() {
            self.abort(side, ErrorKind::ConnectionReset);
        } else {
            self.ends[side].last_received = conditions.now;
        }
    }

    fn send(&mut self, side: Side, segment: Segment, conditions: Conditions<'_>) {
        let due = conditions.now.max(self.ends[side].held_until) + self.latency(side, conditions);
        self.ends[side].outbox.push_back((due, segment));
    }

    fn latency(&mut self, side: Side, conditions: Conditions<'_>) -> Duration {
        if conditions.topology.is_near(self.endpoints[CLIENT].host) {
            return self.link(conditions).extra_latency;
        }

        let random = &mut self.ends[side].random;
        *random = xxh3_64_with_seed(&random.to_le_bytes(), 0);

        let range = &conditions.topology.latency;
        let spread = (*range.end() - *range.start()).as_micros() as u64;
        let jitter = Duration::from_micros(*random % (spread + 1));
        *range.start() + jitter + self.link(conditions).extra_latency
    }

    fn link(&self, Conditions { topology, .. }: Conditions<'_>) -> Link {
        let [client, server] = self.endpoints;
        let mut link = topology.link(client.host, server.host);
        if !topology.is_present(client) || !topology.is_present(server) {
            link.loses = [true; 2];
        }
        link
    }
}

pub fn wake(waker: &mut Option<Waker>) {
    if let Some(waker) = waker.take() {
        waker.wake();
    }
}
