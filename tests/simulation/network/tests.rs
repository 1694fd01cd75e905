//! The model behaves like TCP.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use jettra_server::environment::{BoxSocket, ListeningSocket, Network, SocketOptions};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{Instant, sleep, timeout};

use super::connection::WINDOW_BYTES;
use super::{LinkFault, SimNetwork};

const PORT: u16 = 80;
const SECOND: Duration = Duration::from_secs(1);

struct Host {
    name: &'static str,
    network: Arc<dyn Network>,
    listener: Box<dyn ListeningSocket>,
}

impl Host {
    /// Returns the client's and the server's socket.
    async fn connect(&self, server: &Host) -> io::Result<(BoxSocket, BoxSocket)> {
        let address = self.network.resolve(server.name).await?[0];
        let client = self.network.connect(SocketAddr::new(address, PORT)).await?;
        let (accepted, _) = std::future::poll_fn(|context| server.listener.poll_accept(context)).await?;
        Ok((client, accepted))
    }
}

fn start() -> (SimNetwork, Host, Host) {
    let net = SimNetwork::new(1);
    let [a, b] = ["a", "b"].map(|name| {
        let network = net.attach(name);
        Host { name, listener: network.listen(([0; 4], PORT).into()).unwrap(), network }
    });

    let advanced = net.clone();
    tokio::spawn(async move {
        let started = Instant::now();
        loop {
            sleep(Duration::from_millis(10)).await;
            advanced.advance(started.elapsed());
        }
    });
    (net, a, b)
}

async fn stalls(work: impl Future) -> bool {
    timeout(4 * SECOND, work).await.is_err()
}

async fn error_of<T>(work: impl Future<Output = io::Result<T>>) -> Option<ErrorKind> {
    timeout(60 * SECOND, work).await.unwrap().err().map(|error| error.kind())
}

#[tokio::test(start_paused = true)]
async fn data_of_a_closed_socket_arrives_in_order_after_a_partition() {
    let (net, a, b) = start();
    let (mut client, mut server) = a.connect(&b).await.unwrap();
    let started = Instant::now();
    let fault = net.inject("a", "b", LinkFault::Partition);
    for byte in 0..100 {
        client.write_u8(byte).await.unwrap();
    }
    drop(client);
    assert!(stalls(server.read_u8()).await);

    net.heal(fault);
    let mut received = Vec::new();
    assert_eq!(error_of(server.read_to_end(&mut received)).await, None);
    assert_eq!(received, Vec::from_iter(0..100_u8));
    assert_eq!(started.elapsed().as_secs(), 6, "the fifth retransmission is at 6.2 s");
}

#[tokio::test(start_paused = true)]
async fn a_writer_waits_for_its_reader() {
    let (_net, a, b) = start();
    let (mut client, mut server) = a.connect(&b).await.unwrap();
    assert!(stalls(client.write_all(&vec![0; WINDOW_BYTES + 1])).await);

    server.read_u8().await.unwrap();
    assert_eq!(client.write(&[0; 2]).await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_killed_process_closes_and_refuses() {
    let (net, a, b) = start();
    let (mut client, _server) = a.connect(&b).await.unwrap();
    net.kill("b");
    assert_eq!(error_of(client.read_u8()).await, Some(ErrorKind::UnexpectedEof));
    assert_eq!(error_of(a.connect(&b)).await, Some(ErrorKind::ConnectionRefused));
}

#[tokio::test(start_paused = true)]
async fn a_machine_without_power_is_silent_and_resets_after_its_restart() {
    let (net, a, b) = start();
    let (mut client, server) = a.connect(&b).await.unwrap();
    net.power_off("b");
    drop(server);
    assert!(stalls(a.connect(&b)).await);

    net.power_on("b");
    assert!(stalls(client.read_u8()).await);
    client.write_u8(1).await.unwrap();
    assert_eq!(error_of(client.read_u8()).await, Some(ErrorKind::ConnectionReset));
}

#[tokio::test(start_paused = true)]
async fn connections_to_a_former_address_time_out() {
    let (net, a, b) = start();
    let (mut idle, _idle_server) = a.connect(&b).await.unwrap();
    let (mut busy, _busy_server) = a.connect(&b).await.unwrap();
    let options = SocketOptions {
        keepalive_idle: SECOND,
        keepalive_interval: Some(SECOND),
        user_timeout: 5 * SECOND,
        max_unsent_bytes: None,
    };
    idle.configure(options).unwrap();
    busy.configure(options).unwrap();

    net.change_address("b");
    busy.write_u8(1).await.unwrap();
    assert!(stalls(busy.read_u8()).await);
    assert_eq!(error_of(busy.read_u8()).await, Some(ErrorKind::TimedOut));
    assert_eq!(error_of(idle.read_u8()).await, Some(ErrorKind::TimedOut));
    assert_eq!(error_of(a.connect(&b)).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_firewall_affects_only_the_connections_of_one_opener() {
    let (net, a, b) = start();
    net.inject("a", "b", LinkFault::DropOpened);
    assert!(stalls(a.connect(&b)).await);
    net.inject("a", "b", LinkFault::RejectOpened);
    assert_eq!(error_of(a.connect(&b)).await, Some(ErrorKind::ConnectionRefused));

    let (mut client, mut server) = b.connect(&a).await.unwrap();
    server.write_u8(1).await.unwrap();
    assert_eq!(error_of(client.read_u8()).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_one_way_partition_delivers_a_request_but_no_response() {
    let (net, a, b) = start();
    let (mut client, mut server) = a.connect(&b).await.unwrap();
    net.inject("b", "a", LinkFault::OneWay);
    client.write_u8(1).await.unwrap();
    server.write_u8(2).await.unwrap();

    assert_eq!(error_of(server.read_u8()).await, None);
    assert!(stalls(client.read_u8()).await);
    assert!(stalls(a.connect(&b)).await);
}

#[tokio::test(start_paused = true)]
async fn a_slow_lookup_and_a_proxy_delay_only_the_setup() {
    let (net, a, b) = start();
    net.inject("a", "b", LinkFault::SlowLookup(SECOND));
    net.inject("a", "b", LinkFault::SlowSetup(2 * SECOND));
    let started = Instant::now();
    let (mut client, mut server) = a.connect(&b).await.unwrap();
    assert_eq!(started.elapsed().as_secs(), 1);

    for byte in 0..2 {
        client.write_u8(byte).await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), byte);
        assert_eq!(started.elapsed().as_secs(), 3);
    }
}

#[tokio::test(start_paused = true)]
async fn held_data_arrives_as_soon_as_the_fault_heals() {
    let (net, a, b) = start();
    let (mut client, mut server) = a.connect(&b).await.unwrap();
    let fault = net.inject("a", "b", LinkFault::Held);
    client.write_u8(1).await.unwrap();
    server.write_u8(2).await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), 2);
    assert!(stalls(server.read_u8()).await);

    net.heal(fault);
    assert_eq!(timeout(SECOND / 20, server.read_u8()).await.unwrap().unwrap(), 1);
}
