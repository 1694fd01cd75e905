//! A process of the example service.

use std::process::Stdio;

use nix::sys::signal::Signal;
use tokio::process::Child;

use crate::common::{LIMIT, eventually, free_ports, process, program, signal};

/// An idle instance has about ten descriptors, a watch, and a connection to each node that it polls.
const MAX_IDLE_DESCRIPTORS: usize = 20;

pub struct Instance {
    pub address: String,
    urls: String,
    process: Child,
}

impl Instance {
    pub async fn start(urls: String) -> Instance {
        let address = format!("127.0.0.1:{}", free_ports(1));
        Instance { process: spawn(&urls, &address).await, address, urls }
    }

    pub async fn restart(&mut self) {
        self.process.kill().await.unwrap();
        self.process = spawn(&self.urls, &self.address).await;
    }

    pub fn pause(&self) {
        signal(self.process.id().unwrap(), Signal::SIGSTOP);
    }

    pub fn resume(&self) {
        signal(self.process.id().unwrap(), Signal::SIGCONT);
    }

    pub async fn wait_until_idle(&self) {
        let folder = format!("/proc/{}/fd", self.process.id().unwrap());
        let count = eventually(4 * LIMIT, "the connections are closed", async || {
            let count = std::fs::read_dir(&folder).unwrap().count();
            if count <= MAX_IDLE_DESCRIPTORS { Ok(count) } else { Err(format!("{count} descriptors")) }
        });
        println!("{} has {} descriptors", self.address, count.await);
    }
}

async fn spawn(urls: &str, address: &str) -> Child {
    let mut command = process::async_command(program().with_file_name("orders"));
    command.env("JETTRA_URL", urls).env("ORDERS_ADDRESS", address).stdout(Stdio::null());
    let process = command.spawn().expect("tests/outside/run builds examples/orders");

    eventually(LIMIT, "the service listens", async || {
        tokio::net::TcpStream::connect(address).await.map_err(|error| error.to_string())
    })
    .await;
    process
}
