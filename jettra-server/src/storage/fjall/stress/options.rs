//! The shape of a history's data, and the configuration of its store.

use super::random::Random;

#[derive(Debug, Clone, Copy)]
pub(super) struct Options {
    /// The number of different ids in a collection.
    pub ids: u64,
    /// Long keys make tables of tombstones large enough to be collected.
    pub key_padding: usize,
    /// The usual maximum. A few values exceed a block.
    pub value_bytes: u64,
    pub delete_percent: u64,
    /// Small tables give many levels, and large ones many blocks.
    pub table_bytes: u64,
    pub cache_bytes: u64,
    pub buffer_bytes: usize,
    pub compresses_writes: bool,
}

impl Options {
    pub fn draw(random: &mut Random) -> Options {
        let value_bytes = random.pick(&[60, 600, 6_000]);
        let key_padding = random.pick(&[0, 0, 30, 900]);
        Options {
            ids: random.pick(&[100, 250, 600]),
            key_padding,
            value_bytes,
            delete_percent: random.pick(&[15, 30, 45]),
            table_bytes: (value_bytes + 2 * key_padding as u64) * random.pick(&[1, 1, 4, 50]),
            cache_bytes: random.pick(&[0, 64 << 10, 1 << 20, 256 << 20]),
            buffer_bytes: random.pick(&[32 << 10, 1 << 20, 64 << 20]),
            compresses_writes: random.chance(50),
        }
    }

    /// The same data under another configuration, for a restart.
    pub fn reconfigured(self, random: &mut Random) -> Options {
        let Options { cache_bytes, buffer_bytes, compresses_writes, .. } = Options::draw(random);
        // With a much larger size, the existing tables count as small and are joined.
        let table_bytes = self.table_bytes * random.pick(&[1, 1, 1, 4, 64, 64]);
        Options { table_bytes, cache_bytes, buffer_bytes, compresses_writes, ..self }
    }
}
