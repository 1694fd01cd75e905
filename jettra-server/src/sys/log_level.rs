//! The log level of a running process.

use parking_lot::Mutex;

/// Makes a level the filter of the process's log.
type Install = Box<dyn Fn(&str) -> Result<(), String> + Send + Sync>;

/// Values of `LogLevel`.
#[derive(Debug, Clone)]
pub struct Levels {
    /// The level in effect.
    pub current: String,
    /// The level of the configuration that was read last.
    pub configured: String,
}

/// Reads and changes the log level.
pub struct LogControl {
    install: Install,
    /// Locked during a change, so that it always describes the installed filter.
    levels: Mutex<Levels>,
}

impl LogControl {
    /// The control of a log that has started with the level `configured`.
    pub fn new(configured: &str, install: Install) -> Self {
        let levels = Levels { current: configured.to_owned(), configured: configured.to_owned() };
        LogControl { install, levels: Mutex::new(levels) }
    }

    pub fn levels(&self) -> Levels {
        self.levels.lock().clone()
    }

    /// Overrides the configured level, or with `None` returns to it. An error changes nothing.
    pub fn set(&self, level: Option<&str>) -> Result<Levels, String> {
        let mut levels = self.levels.lock();
        let level = level.unwrap_or(&levels.configured).to_owned();
        (self.install)(&level)?;
        levels.current = level;
        Ok(levels.clone())
    }

    /// Replaces the configured level and ends an override. An error changes nothing.
    pub fn configure(&self, level: &str) -> Result<(), String> {
        let mut levels = self.levels.lock();
        (self.install)(level)?;
        *levels = Levels { current: level.to_owned(), configured: level.to_owned() };
        Ok(())
    }
}
