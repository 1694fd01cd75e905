//! The program that runs under a lock. The console sends Ctrl-C to it directly, and it cannot be asked to end.

use std::ffi::OsString;
use std::io;
use std::time::Duration;

use tokio::process::{Child, Command};

use super::{Event, Extent};

pub struct CtrlC;

/// Windows has no job control, so no [`Event::Stop`] occurs.
pub fn block_job_control() -> io::Result<()> {
    Ok(())
}

pub struct Relay(tokio::signal::windows::CtrlC);

impl Relay {
    pub fn new() -> io::Result<Relay> {
        tokio::signal::windows::ctrl_c().map(Relay)
    }

    pub async fn next(&mut self) -> Event<CtrlC> {
        self.0.recv().await;
        Event::End(CtrlC)
    }

    pub fn stop(&self, _: CtrlC) {}
}

pub fn signal_code(_: CtrlC) -> u8 {
    130
}

/// A running program.
pub struct Program(Child);

impl Program {
    pub fn start(command_line: &[OsString], environment: &[(&str, &str)], extent: Extent) -> io::Result<Program> {
        debug_assert_ne!(extent, Extent::Group, "the options have been rejected");

        let (program, arguments) = command_line.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        Command::new(program).args(arguments).envs(environment.iter().copied()).spawn().map(Program)
    }

    /// Returns the exit code. This method is cancel safe.
    pub async fn wait(&mut self) -> io::Result<u8> {
        let status = self.0.wait().await?;
        Ok(status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1))
    }

    pub fn forward(&mut self, _: CtrlC) {}

    pub async fn suspend(&mut self, _: CtrlC, _: &mut Relay) {}

    pub fn resume(&mut self) {}

    pub async fn terminate(mut self, _grace: Duration) {
        self.0.kill().await.ok();
    }
}

pub fn host_name() -> OsString {
    std::env::var_os("COMPUTERNAME").unwrap_or_default()
}
