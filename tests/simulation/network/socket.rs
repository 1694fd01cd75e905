//! The simulated network as a process sees it.

use std::future::poll_fn;
use std::io::{self, ErrorKind, IoSlice};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use jettra_server::environment::{BoxSocket, ListeningSocket, Network, Socket, SocketOptions};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::connection::{CLIENT, SERVER, Side};
use super::stack::{ConnectionId, ListenerId, SharedStack};
use super::topology::HostId;

/// The network interface of a host. It has one IPv4 address and no loopback.
pub struct Interface {
    pub stack: SharedStack,
    pub host: HostId,
}

impl Network for Interface {
    fn resolve<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move {
            let target =
                self.stack.lock().topology.resolve(name).ok_or_else(|| io::Error::other("unknown host name"))?;
            let link = self.stack.lock().topology.link(self.host, target);
            let address = link.stale_address.unwrap_or_else(|| self.stack.lock().topology.address(target));
            if !link.lookup_delay.is_zero() {
                tokio::time::sleep(link.lookup_delay).await;
            }
            Ok(vec![address])
        })
    }

    fn connect(&self, address: SocketAddr) -> BoxFuture<'_, io::Result<BoxSocket>> {
        Box::pin(async move {
            let id = self.stack.lock().connect(self.host, address)?;
            // Created before the wait, so that cancellation closes it.
            let socket = SimSocket { stack: self.stack.clone(), id, side: CLIENT };
            poll_fn(|context| self.stack.lock().connection(id)?.poll_established(context)).await?;
            Ok(Box::new(socket) as BoxSocket)
        })
    }

    fn listen(&self, address: SocketAddr) -> io::Result<Box<dyn ListeningSocket>> {
        if address.ip() != Ipv4Addr::UNSPECIFIED && !self.is_local(address.ip()) {
            return Err(ErrorKind::AddrNotAvailable.into());
        }
        let id = self.stack.lock().listen(self.host, address.port())?;
        Ok(Box::new(SimListener { stack: self.stack.clone(), id, address }))
    }

    fn is_local(&self, address: IpAddr) -> bool {
        self.stack.lock().topology.address(self.host) == address
    }
}

#[derive(Debug)]
struct SimListener {
    stack: SharedStack,
    id: ListenerId,
    address: SocketAddr,
}

impl ListeningSocket for SimListener {
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(BoxSocket, SocketAddr)>> {
        let id = ready!(self.stack.lock().poll_accept(self.id, context));
        let socket = SimSocket { stack: self.stack.clone(), id, side: SERVER };
        let peer = socket.peer_addr()?;
        Poll::Ready(Ok((Box::new(socket), peer)))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}

impl Drop for SimListener {
    fn drop(&mut self) {
        self.stack.lock().close_listener(self.id);
    }
}

#[derive(Debug)]
struct SimSocket {
    stack: SharedStack,
    id: ConnectionId,
    side: Side,
}

impl Socket for SimSocket {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.stack.lock().connection(self.id)?.endpoints[self.side].address)
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.stack.lock().connection(self.id)?.endpoints[1 - self.side].address)
    }

    fn configure(&self, options: SocketOptions) -> io::Result<()> {
        self.stack.lock().connection(self.id)?.configure(self.side, options);
        Ok(())
    }

    fn poll_peek(&self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<usize>> {
        self.stack.lock().connection(self.id)?.poll_peek(self.side, context, buffer)
    }

    fn descriptor(&self) -> Option<usize> {
        None
    }

    fn move_to_current_runtime(self: Box<Self>) -> io::Result<BoxSocket> {
        Ok(self)
    }
}

impl AsyncRead for SimSocket {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let mut stack = self.stack.lock();
        let connection = stack.connection(self.id)?;
        let length = ready!(connection.poll_peek(self.side, context, buffer))?;
        connection.consume(self.side, length);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for SimSocket {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut stack = self.stack.lock();
        stack.update(self.id, |connection, conditions| connection.poll_write(self.side, context, slices, conditions))?
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(
            self.stack.lock().update(self.id, |connection, conditions| connection.shutdown(self.side, conditions)),
        )
    }
}

impl Drop for SimSocket {
    fn drop(&mut self) {
        self.stack.lock().close(self.id, self.side);
    }
}
