//! What a run has to remember, however long it is: the last pages as they are, since they are needed most, those before packed
//! beside the run, where a processor is free.

use std::collections::VecDeque;
use std::ops::Deref;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::column::Column;

/// A stretch of something long.
pub trait Page: Send + Sync + 'static {
    /// How much memory it takes.
    fn bytes(&self) -> usize;
    /// All of it in columns: equal things beside each other are compressed best.
    fn columns(&self) -> Column;
    /// The page that has these columns.
    fn read(columns: &[u8]) -> Self;
}

/// So much is kept as it is before the oldest page is packed: more than most runs have to say.
const PLAIN_BYTES: usize = 8 << 20;

/// So many packed pages are kept open: what is looked at together was mostly said at about the same time.
const OPENED: usize = 4;

/// So many pages may wait to be packed. If there are more, the run is too fast for the others, and packs itself.
const WAITING: usize = 8;

/// Pages in order, of which the last one is written.
#[derive(Debug)]
pub struct Pages<P> {
    packed: Vec<Arc<Packed<P>>>,
    plain: VecDeque<P>,
    plain_bytes: usize,
    /// The packed pages that were needed last, by their places.
    opened: Mutex<VecDeque<(usize, Arc<P>)>>,
}

/// A page in a few bytes, now or soon.
#[derive(Debug)]
struct Packed<P> {
    plain: Mutex<Option<P>>,
    /// What is left of its columns, and how many bytes they have.
    bytes: OnceLock<(Vec<u8>, usize)>,
}

/// A page to be read.
#[derive(Debug)]
pub enum Opened<'p, P> {
    /// It was there.
    Plain(&'p P),
    /// It had to be unpacked.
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
    /// The page's bytes. Whoever needs them first packs it.
    fn pack(&self) -> &(Vec<u8>, usize) {
        self.bytes.get_or_init(|| {
            let plain = self.plain.lock().unwrap_or_else(PoisonError::into_inner).take();
            let Column(columns) = plain.expect("it is packed once").columns();
            let packed = zstd::bulk::compress(&columns, 1).expect("memory takes everything");
            // Shrinking the buffer in place would leave a hole in the heap that is too small for the next page.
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
    /// The one that is written.
    pub fn last(&self) -> Option<&P> {
        self.plain.back()
    }

    /// The one that is written.
    pub fn last_mut(&mut self) -> Option<&mut P> {
        self.plain.back_mut()
    }

    /// Turns over to a new page, and packs the first ones if they take too much.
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
            // The run may be over, and its pages gone.
            if let Some(packed) = meant.upgrade() {
                packed.pack();
            }
        });
        self.packed.push(packed);
        if let Some(oldest) = self.packed.iter().nth_back(WAITING) {
            oldest.pack();
        }
    }

    /// A page by its place.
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

    /// All in order: the way to go over many.
    pub fn iter(&self) -> impl Iterator<Item = Opened<'_, P>> {
        let packed = self.packed.iter().map(|page| Opened::Unpacked(page.unpack()));
        packed.chain(self.plain.iter().map(Opened::Plain))
    }
}

#[cfg(test)]
mod tests {
    use super::super::column::take;
    use super::*;

    /// A page with a number on it, which takes a megabyte.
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
