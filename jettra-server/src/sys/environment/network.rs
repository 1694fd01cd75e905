//! A node's name resolution and TCP sockets.

use std::fmt::Debug;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::AsRawFd as _;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use socket2::{Domain, Protocol, SockRef, TcpKeepalive, Type};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};

/// The length of the kernel's queue of connections that have not been accepted yet.
const BACKLOG: i32 = 4096;

/// The network as one machine sees it. Callers set their own timeouts.
pub trait Network: Send + Sync {
    /// The addresses of a host name.
    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>>;

    /// Opens a connection. [`io::ErrorKind::ConnectionRefused`] means that the machine runs but has no such listener.
    fn connect(&self, address: SocketAddr) -> BoxFuture<'_, io::Result<BoxSocket>>;

    /// Listens on `address`, in its address family only. Port 0 selects a free port.
    fn listen(&self, address: SocketAddr) -> io::Result<Box<dyn ListeningSocket>>;

    /// Whether `address` belongs to this machine.
    fn is_local(&self, address: IpAddr) -> bool;
}

/// A socket that accepts connections.
pub trait ListeningSocket: Debug + Send + Sync {
    /// The next connection and its remote address.
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(BoxSocket, SocketAddr)>>;

    /// The address on which the socket listens.
    fn local_addr(&self) -> io::Result<SocketAddr>;
}

/// A connected socket of any [`Network`].
pub type BoxSocket = Box<dyn Socket>;

/// One end of a TCP connection.
pub trait Socket: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin {
    /// The address of this end.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// The address of the other end.
    fn peer_addr(&self) -> io::Result<SocketAddr>;

    /// Applies `options` and turns off Nagle's algorithm.
    fn configure(&self, options: SocketOptions) -> io::Result<()>;

    /// Reads without consuming, and returns the number of bytes.
    fn poll_peek(&self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<usize>>;

    /// The number of the socket's file descriptor, if it has one.
    fn descriptor(&self) -> Option<usize>;

    /// Moves the socket to the calling task's runtime, so that its events no longer pass through another thread.
    fn move_to_current_runtime(self: Box<Self>) -> io::Result<BoxSocket>;
}

/// The TCP options of a connection; see tcp(7). `None` keeps the system's default.
#[derive(Debug, Clone, Copy)]
pub struct SocketOptions {
    /// The idle time before the first keepalive probe (`TCP_KEEPIDLE`).
    pub keepalive_idle: Duration,
    /// The time between keepalive probes (`TCP_KEEPINTVL`).
    pub keepalive_interval: Option<Duration>,
    /// The connection breaks if data stays unacknowledged for this long (`TCP_USER_TIMEOUT`).
    pub user_timeout: Duration,
    /// The limit on buffered bytes that are not sent yet (`TCP_NOTSENT_LOWAT`).
    pub max_unsent_bytes: Option<u32>,
}

/// The operating system's network.
#[derive(Debug, Clone, Copy)]
pub struct SystemNetwork;

impl Network for SystemNetwork {
    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move { Ok(tokio::net::lookup_host((host, 0)).await?.map(|address| address.ip()).collect()) })
    }

    fn connect(&self, address: SocketAddr) -> BoxFuture<'_, io::Result<BoxSocket>> {
        Box::pin(async move { Ok(Box::new(TcpStream::connect(address).await?) as BoxSocket) })
    }

    fn listen(&self, address: SocketAddr) -> io::Result<Box<dyn ListeningSocket>> {
        let socket = socket2::Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
        // A restarted node must be able to bind while its old connections are in TIME_WAIT.
        socket.set_reuse_address(true)?;
        if address.is_ipv6() {
            // Each family has its own socket, so that IPv4 addresses never appear in their mapped form.
            socket.set_only_v6(true)?;
        }
        socket.set_nonblocking(true)?;

        socket.bind(&address.into())?;
        socket.listen(BACKLOG)?;
        Ok(Box::new(TcpListener::from_std(socket.into())?))
    }

    fn is_local(&self, address: IpAddr) -> bool {
        // A socket can be bound only to a local address or the wildcard.
        !address.is_unspecified() && UdpSocket::bind((address, 0)).is_ok()
    }
}

impl ListeningSocket for TcpListener {
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(BoxSocket, SocketAddr)>> {
        TcpListener::poll_accept(self, context).map_ok(|(stream, peer)| (Box::new(stream) as BoxSocket, peer))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        TcpListener::local_addr(self)
    }
}

impl Socket for TcpStream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        TcpStream::local_addr(self)
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        TcpStream::peer_addr(self)
    }

    fn configure(&self, options: SocketOptions) -> io::Result<()> {
        let socket = SockRef::from(self);
        self.set_nodelay(true)?;
        if let Some(bytes) = options.max_unsent_bytes {
            crate::sys::platform::limit_unsent_bytes(&socket, bytes)?;
        }

        let mut keepalive = TcpKeepalive::new().with_time(options.keepalive_idle);
        if let Some(interval) = options.keepalive_interval {
            keepalive = keepalive.with_interval(interval);
        }
        socket.set_tcp_keepalive(&keepalive)?;
        crate::sys::platform::set_user_timeout(&socket, options.user_timeout)
    }

    fn poll_peek(&self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<usize>> {
        TcpStream::poll_peek(self, context, buffer)
    }

    fn descriptor(&self) -> Option<usize> {
        usize::try_from(self.as_raw_fd()).ok()
    }

    fn move_to_current_runtime(self: Box<Self>) -> io::Result<BoxSocket> {
        Ok(Box::new(TcpStream::from_std(self.into_std()?)?))
    }
}
