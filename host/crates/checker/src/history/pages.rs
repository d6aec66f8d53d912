//! Paged storage for data that grows throughout a run. The newest pages are used most, so they stay uncompressed. Older
//! pages are compressed ("packed") on background threads.

use std::collections::VecDeque;
use std::ops::Deref;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::column::Column;

/// One chunk of a long sequence, compressed as a unit.
pub trait Page: Send + Sync + 'static {
    /// The page's size in memory, in bytes.
    fn bytes(&self) -> usize;
    /// Serializes the page column by column, because similar values compress best when they are adjacent.
    fn columns(&self) -> Column;
    /// Rebuilds a page from the bytes that `columns` produced.
    fn read(columns: &[u8]) -> Self;
}

/// The oldest page is packed once the uncompressed pages exceed this size. Most runs never reach it.
const PLAIN_BYTES: usize = 8 << 20;

/// The number of decompressed pages to cache. A small cache suffices, because consecutive lookups usually hit nearby
/// pages.
const OPENED: usize = 4;

/// The number of pages that may wait for background compression. If the backlog grows beyond this, the writing thread
/// compresses pages itself.
const WAITING: usize = 8;

/// A sequence of pages. Only the last page is writable.
#[derive(Debug)]
pub struct Pages<P> {
    packed: Vec<Arc<Packed<P>>>,
    plain: VecDeque<P>,
    plain_bytes: usize,
    /// A cache of the most recently unpacked pages, with their indices.
    opened: Mutex<VecDeque<(usize, Arc<P>)>>,
}

/// A page that is compressed, or is waiting to be compressed.
#[derive(Debug)]
struct Packed<P> {
    plain: Mutex<Option<P>>,
    /// The compressed columns, and their uncompressed length in bytes.
    bytes: OnceLock<(Vec<u8>, usize)>,
}

/// Read access to a page.
#[derive(Debug)]
pub enum Opened<'p, P> {
    /// A page that is stored uncompressed.
    Plain(&'p P),
    /// A decompressed copy of a packed page.
    Unpacked(Arc<P>),
}

impl<P> Deref for Opened<'_, P> {
    type Target = P;

    fn deref(&self) -> &P {
        match self {
            Opened::Plain(page) => page,
            Opened::Unpacked(page) => page,
        }
    }
}

impl<P: Page> Packed<P> {
    /// Returns the compressed bytes and the uncompressed length. The first call compresses the page.
    fn pack(&self) -> &(Vec<u8>, usize) {
        self.bytes.get_or_init(|| {
            let plain = self.plain.lock().unwrap_or_else(PoisonError::into_inner).take();
            let Column(columns) = plain.expect("it is packed once").columns();
            let packed = zstd::bulk::compress(&columns, 1).expect("memory takes everything");
            // Copy the bytes, because shrinking the buffer in place would leave a heap gap that is too small for the
            // next page.
            (packed.as_slice().to_vec(), columns.len())
        })
    }

    fn unpack(&self) -> Arc<P> {
        let (packed, length) = self.pack();
        P::read(&zstd::bulk::decompress(packed, *length).expect("it was packed here")).into()
    }
}

impl<P> Default for Pages<P> {
    fn default() -> Pages<P> {
        Pages { packed: Vec::new(), plain: VecDeque::new(), plain_bytes: 0, opened: Mutex::default() }
    }
}

impl<P: Page> Pages<P> {
    /// The last page, which receives new data.
    pub fn last(&self) -> Option<&P> {
        self.plain.back()
    }

    /// Mutable access to the last page, which receives new data.
    pub fn last_mut(&mut self) -> Option<&mut P> {
        self.plain.back_mut()
    }

    /// Appends a page. Packs the oldest uncompressed pages if they take too much memory.
    pub fn push(&mut self, page: P) {
        self.plain_bytes += self.plain.back().map_or(0, P::bytes);
        while self.plain_bytes > PLAIN_BYTES
            && let Some(page) = self.plain.pop_front()
        {
            self.plain_bytes -= page.bytes();
            self.pack(page);
        }
        self.plain.push_back(page);
    }

    fn pack(&mut self, page: P) {
        let packed = Arc::new(Packed { plain: Mutex::new(Some(page)), bytes: OnceLock::new() });
        let meant = Arc::downgrade(&packed);
        rayon::spawn(move || {
            // If the run has ended, the page may have been dropped before this task starts.
            if let Some(packed) = meant.upgrade() {
                packed.pack();
            }
        });
        self.packed.push(packed);
        if let Some(oldest) = self.packed.iter().nth_back(WAITING) {
            oldest.pack();
        }
    }

    /// The page at index `place`, decompressed if necessary.
    pub fn get(&self, place: usize) -> Option<Opened<'_, P>> {
        match self.packed.get(place) {
            Some(packed) => Some(Opened::Unpacked(self.open(place, packed))),
            None => self.plain.get(place - self.packed.len()).map(Opened::Plain),
        }
    }

    fn open(&self, place: usize, packed: &Packed<P>) -> Arc<P> {
        let mut opened = self.opened.lock().unwrap_or_else(PoisonError::into_inner);
        let known = opened.iter().position(|(known, _)| *known == place);
        if known == Some(0) {
            return opened[0].1.clone();
        }
        let known = known.and_then(|at| opened.remove(at)).map(|(_, page)| page);
        let page = known.unwrap_or_else(|| packed.unpack());
        opened.push_front((place, page.clone()));
        opened.truncate(OPENED);
        page
    }

    /// Iterates over all pages in order, bypassing the cache. Prefer this to `get` for reading many pages.
    pub fn iter(&self) -> impl Iterator<Item = Opened<'_, P>> {
        let packed = self.packed.iter().map(|page| Opened::Unpacked(page.unpack()));
        packed.chain(self.plain.iter().map(Opened::Plain))
    }
}

#[cfg(test)]
mod tests {
    use super::super::column::take;
    use super::*;

    /// A test page that holds one number and reports a size of one megabyte.
    #[derive(Debug, PartialEq)]
    struct Numbered(u64);

    impl Page for Numbered {
        fn bytes(&self) -> usize {
            1 << 20
        }

        fn columns(&self) -> Column {
            let mut columns = Column::default();
            columns.push(self.0);
            columns
        }

        fn read(mut columns: &[u8]) -> Numbered {
            Numbered(take(&mut columns))
        }
    }

    #[test]
    fn only_the_last_pages_are_kept_as_they_are_and_all_can_be_read() {
        const COUNT: usize = 40;
        let mut pages = Pages::default();
        (0..COUNT as u64).for_each(|number| pages.push(Numbered(number)));
        assert!(
            pages.plain.len() <= PLAIN_BYTES / (1 << 20) + 1
                && pages.packed.len() + pages.plain.len() == COUNT
        );
        for place in [0, 39, 7, 7, 3, 0, 30, 31, 7] {
            assert_eq!(*pages.get(place).unwrap(), Numbered(place as u64));
        }
        assert!(pages.get(COUNT).is_none());
        assert!(pages.iter().map(|page| page.0).eq(0..COUNT as u64));
    }
}
