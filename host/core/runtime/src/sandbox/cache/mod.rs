//! An on-disk cache of compiled plugins, so that only the first start compiles. It also stores components
//! that are expensive to build.
//!
//! An entry is `<key>/<checksum>.cwasm`. The key hashes the plugin's bytes and the engine's configuration,
//! and the checksum covers the artefact. An entry is published by an atomic rename and verified before use; a
//! damaged one is recompiled. One process compiles under a file lock while the others wait for its result.
//! One size limit covers these entries, the [records](record) and the toolchains' [build
//! directories](build_directory).
//!
//! For a component that was built but not compiled, the toolchain chooses a key that starts with the
//! language's name. Its `.cwasm` file holds the plain component.

mod artefact;
pub(super) mod counter;
mod eviction;
mod lease;
pub mod record;
mod template;

use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::SystemTime;

use bytesize::ByteSize;
#[cfg(feature = "go-optimizer")]
use glomers_go_optimizer as go;
use wasmtime::component::Component;
use wasmtime::{Engine, Module, Strategy};

use self::artefact::Artefact;
pub(crate) use self::counter::Counter;
pub use self::eviction::{Deferral, build_directory, size_and_limit, tree_bytes, trim};
use self::eviction::{is_artefact, is_key};
pub use self::lease::{hold, release};
use super::file_lock::FileLock;
use super::functions::Functions;
use super::{async_abi, engine, interpreter, segments};

/// Without the optimizer, Go's code is compiled as it is, and has other cache keys.
#[cfg(not(feature = "go-optimizer"))]
mod go {
    pub const VERSION: u32 = 0;

    pub fn optimize(_wasm: &[u8], _is_for_baseline: bool) -> Option<Vec<u8>> {
        None
    }
}

/// The default size limit, enough for a few thousand Rust plugins or ten Python plugins.
const DEFAULT_MAX_BYTES: u64 = 1 << 30;

/// The environment variable that overrides the cache's size limit.
pub const LIMIT_VARIABLE: &str = "GLOMERS_CACHE_LIMIT";

/// A component of at least this size is assumed to embed its language's runtime.
const RUNTIME_BYTES: usize = 1 << 20;

/// A cache of compiled plugins. Without a directory, it stores nothing.
#[derive(Clone, Debug)]
pub struct Cache {
    dir: Option<PathBuf>,
    max_bytes: u64,
    /// Whether this is the user's shared cache, where a process locks the entries that it uses against
    /// eviction.
    is_shared: bool,
}

impl Cache {
    /// The user's cache: `$GLOMERS_CACHE`, or `glomers` in the platform's cache directory. If that is not
    /// writable, every start compiles instead of failing.
    pub fn for_user() -> Cache {
        let dir = std::env::var_os("GLOMERS_CACHE")
            .map(PathBuf::from)
            .or_else(|| dirs::cache_dir().map(|dir| dir.join("glomers")));
        Cache { dir, max_bytes: user_limit().unwrap_or(DEFAULT_MAX_BYTES), is_shared: true }
    }

    /// A cache in a given directory with a given bound in bytes.
    pub fn at(dir: impl Into<PathBuf>, max_bytes: u64) -> Cache {
        Cache { dir: Some(dir.into()), max_bytes, is_shared: false }
    }

    /// The cache's directory, which may not exist yet. `None` if the platform has no cache directory.
    pub fn directory(&self) -> Option<&Path> {
        self.dir.as_deref()
    }

    /// Returns the component stored under `key`, or builds it with `make` and stores it. Only one process
    /// builds it, because builds are slow and may not be reproducible.
    pub fn component_once(
        &self,
        key: &str,
        make: impl FnOnce() -> anyhow::Result<Vec<u8>>,
    ) -> anyhow::Result<Vec<u8>> {
        let Some(dir) = &self.dir else { return make() };
        let name = if is_key(key) { key.to_owned() } else { blake3::hash(key.as_bytes()).to_string() };
        let entry = self.entry(dir.join(name));
        let Ok(_lock) = entry.lock() else { return make() };
        if let Some(wasm) = entry.load_bytes() {
            return Ok(wasm);
        }
        let wasm = make()?;
        self.store_and_trim(&entry, &wasm);
        Ok(wasm)
    }

    /// Loads a compiled component from the cache, or compiles and stores it.
    pub fn component(&self, engine: &Engine, wasm: &[u8]) -> wasmtime::Result<Component> {
        self.compiled(engine, wasm)
    }

    /// Loads a compiled core module from the cache, or compiles and stores it.
    pub fn module(&self, engine: &Engine, wasm: &[u8]) -> wasmtime::Result<Module> {
        self.compiled(engine, wasm)
    }

    /// Whether `wasm` has been compiled for this engine. The entry may still turn out to be damaged.
    pub fn contains(&self, engine: &Engine, wasm: &[u8]) -> bool {
        let found = self.dir.as_ref().and_then(|dir| artefacts(&dir.join(key(engine, wasm))).ok()?.next());
        found.is_some()
    }

    fn compiled<A: Artefact>(&self, engine: &Engine, wasm: &[u8]) -> wasmtime::Result<A> {
        let uncached = || compile(engine, wasm, |wasm| A::compile(engine, wasm));
        let Some(dir) = &self.dir else { return uncached() };
        let entry = self.entry(dir.join(key(engine, wasm)));
        if let Some(compiled) = entry.load(engine) {
            return Ok(compiled);
        }
        // A full disk or a read-only home directory must not prevent startup, so compile without the cache.
        let Ok(_lock) = entry.lock() else { return uncached() };
        if let Some(compiled) = entry.load(engine) {
            return Ok(compiled);
        }
        let artefact = compile(engine, wasm, |wasm| {
            if wasm.len() < RUNTIME_BYTES {
                return A::precompile(engine, wasm);
            }
            template::fill(self, engine, wasm)
                .map_or_else(|| self.compile_incrementally::<A>(dir, engine, wasm), Ok)
        })?;
        self.store_and_trim(&entry, &artefact);
        if !is_baseline(engine) {
            interpreter::note_optimized(self, engine, wasm);
        }
        // SAFETY: the artefact comes from this very engine. In a template, only the guest's initial memory
        // was replaced.
        unsafe { A::from_bytes(engine, &artefact) }
    }

    /// Compiles `wasm`, reusing the cached machine code of functions that earlier components also contained.
    fn compile_incrementally<A: Artefact>(
        &self,
        dir: &Path,
        engine: &Engine,
        wasm: &[u8],
    ) -> wasmtime::Result<Vec<u8>> {
        // Winch has no cache of functions.
        if is_baseline(engine) {
            return A::precompile(engine, wasm);
        }
        let functions = Arc::new(Functions::open(dir));
        let artefact = A::precompile(&engine::compiler(engine, functions.clone())?, wasm)?;
        if let Some(functions) = Arc::into_inner(functions) {
            let _ = functions.save(self.max_bytes / 4);
        }
        Ok(artefact)
    }

    /// Returns the entry in `dir`. In the shared cache, also protects it from eviction.
    fn entry(&self, dir: PathBuf) -> Entry {
        if self.is_shared {
            hold(&dir);
        }
        Entry { dir }
    }

    fn store_and_trim(&self, entry: &Entry, artefact: &[u8]) {
        if entry.store(artefact).is_ok() {
            trim(self, &entry.dir);
        }
    }
}

/// The size limit of the user's cache, in bytes. Fails if [`LIMIT_VARIABLE`] is not a valid size.
pub fn user_limit() -> anyhow::Result<u64> {
    let Some(text) = std::env::var_os(LIMIT_VARIABLE).filter(|text| !text.is_empty()) else {
        return Ok(DEFAULT_MAX_BYTES);
    };
    let size = text.to_str().and_then(|text| text.trim().parse::<ByteSize>().ok());
    size.map(|size| size.as_u64()).ok_or_else(|| {
        anyhow::anyhow!(
            "{LIMIT_VARIABLE} is {text:?}, which is not a size; set it to one such as 4GiB, or unset it"
        )
    })
}

/// Calls `compiler` with the optimized form of `wasm`, if it has one, and without the async ABI. An error
/// refers to the original.
///
/// The call has its own thread pool. The caller holds locks, for which the workers of a shared pool may be
/// waiting.
fn compile<T: Send>(
    engine: &Engine,
    wasm: &[u8],
    compiler: impl Fn(&[u8]) -> wasmtime::Result<T> + Sync,
) -> wasmtime::Result<T> {
    let optimized = |wasm: &[u8]| {
        let merged = if engine.get_memory_init_cow() { None } else { segments::merge(wasm) };
        let faster = go::optimize(merged.as_deref().unwrap_or(wasm), is_baseline(engine)).or(merged);
        faster.and_then(|faster| compiler(&faster).ok()).map_or_else(|| compiler(wasm), Ok)
    };
    let attempts = || {
        optimized(wasm).or_else(|error| match async_abi::remove(wasm, engine.get_wasm_features()) {
            Ok(synchronous) => optimized(&synchronous),
            Err(_) => Err(error),
        })
    };
    let threads = rayon::current_num_threads();
    let in_pool = || rayon::ThreadPoolBuilder::new().num_threads(threads).build()?.install(attempts);
    thread::scope(|scope| {
        let thread = thread::Builder::new().name("compiler".into()).spawn_scoped(scope, in_pool)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

fn is_baseline(engine: &Engine) -> bool {
    engine.get_strategy() == Some(Strategy::Winch)
}

fn key(engine: &Engine, wasm: &[u8]) -> String {
    let mut hasher = Blake3(blake3::Hasher::new());
    engine.precompile_compatibility_hash().hash(&mut hasher);
    env!("CARGO_PKG_VERSION").hash(&mut hasher);
    go::VERSION.hash(&mut hasher);
    hasher.0.update(wasm);
    hasher.0.finalize().to_hex().to_string()
}

struct Blake3(blake3::Hasher);

impl Hasher for Blake3 {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        unreachable!("the digest is taken from the inner hasher")
    }
}

/// A cache entry: the directory that holds one key's artefact.
struct Entry {
    dir: PathBuf,
}

impl Entry {
    /// Loads the entry's artefact. One that is damaged or incompatible with the engine is deleted.
    fn load<A: Artefact>(&self, engine: &Engine) -> Option<A> {
        let path = self.undamaged()?;
        // SAFETY: the checksum shows that these are the bytes a host wrote after compiling for an engine of
        // this key; only someone who can write to the user's own cache directory can forge that, and could
        // replace the host too.
        let component = unsafe { A::from_file(engine, &path) }.ok();
        if component.is_none() {
            let _ = fs::remove_file(&path);
        }
        component
    }

    /// The bytes of an undamaged artefact.
    fn load_bytes(&self) -> Option<Vec<u8>> {
        fs::read(self.undamaged()?).ok()
    }

    /// The artefact, if it is undamaged. A damaged one is removed.
    fn undamaged(&self) -> Option<PathBuf> {
        let path = artefacts(&self.dir).ok()?.next()?;
        let checked = Entry::check(&path);
        if checked.is_none() {
            let _ = fs::remove_file(&path);
        }
        checked.map(|()| path)
    }

    fn check(path: &Path) -> Option<()> {
        let file = File::open(path).ok()?;
        let expected = path.file_stem()?.to_str()?;
        let mut hasher = blake3::Hasher::new();
        hasher.update_reader(&file).ok()?;
        if hasher.finalize().to_hex().as_str() != expected {
            return None;
        }
        // Eviction uses the modification time to find the least recently used entries.
        let _ = file.set_modified(SystemTime::now());
        Some(())
    }

    /// Waits until no other process compiles this entry.
    fn lock(&self) -> io::Result<FileLock> {
        fs::create_dir_all(&self.dir)?;
        FileLock::acquire(&self.dir.join("lock"), "to compile the same code")
    }

    /// Deletes the entry's artefacts, so that a counter or a record can store a new value.
    fn clear(&self) {
        for path in artefacts(&self.dir).into_iter().flatten() {
            let _ = fs::remove_file(path);
        }
    }

    fn store(&self, artefact: &[u8]) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(&self.dir)?;
        file.write_all(artefact)?;
        let name = format!("{}.cwasm", blake3::hash(artefact).to_hex());
        file.persist(self.dir.join(name))?;
        Ok(())
    }
}

fn artefacts(dir: &Path) -> io::Result<impl Iterator<Item = PathBuf>> {
    let paths = fs::read_dir(dir)?.filter_map(|entry| Some(entry.ok()?.path()));
    Ok(paths.filter(|path| is_artefact(path)))
}

#[cfg(test)]
mod tests {
    use super::super::Sandbox;
    use super::*;

    const A: &[u8] = b"(component)";
    const B: &[u8] = b"(component (component))";

    fn wasm(text: &[u8]) -> Vec<u8> {
        wat::parse_bytes(text).unwrap().into_owned()
    }

    fn entries(dir: &Path) -> Vec<PathBuf> {
        let dirs = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        dirs.flat_map(|dir| artefacts(&dir).unwrap().collect::<Vec<_>>()).collect()
    }

    #[test]
    fn a_second_start_finds_the_first_one_s_work() {
        let (dir, sandbox) = (tempfile::tempdir().unwrap(), Sandbox::new().unwrap());
        let cache = Cache::at(dir.path(), u64::MAX);
        let wasm = wasm(A);
        cache.component(sandbox.engine(), &wasm).unwrap();
        let entry = Entry { dir: dir.path().join(key(sandbox.engine(), &wasm)) };
        assert!(entry.load::<Component>(sandbox.engine()).is_some());
    }

    #[test]
    fn a_damaged_entry_is_recompiled() {
        let (dir, sandbox) = (tempfile::tempdir().unwrap(), Sandbox::new().unwrap());
        let cache = Cache::at(dir.path(), u64::MAX);
        for damage in [&b""[..], b"garbage", &[0x7f; 4096]] {
            cache.component(sandbox.engine(), &wasm(A)).unwrap();
            let [path] = entries(dir.path()).try_into().unwrap();
            let good = fs::read(&path).unwrap();
            fs::write(&path, damage).unwrap();
            cache.component(sandbox.engine(), &wasm(A)).unwrap();
            assert_eq!(fs::read(&entries(dir.path())[0]).unwrap(), good);
        }
    }

    #[test]
    fn what_was_made_once_is_not_made_again_unless_it_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::at(dir.path(), u64::MAX);
        let made = |bytes: &'static [u8]| cache.component_once("key", || Ok(bytes.to_vec())).unwrap();
        assert_eq!(made(b"first"), b"first");
        assert_eq!(made(b"second"), b"first");
        fs::write(&entries(dir.path())[0], "fir").unwrap();
        assert_eq!(made(b"third"), b"third");
        let error = cache.component_once("other", || anyhow::bail!("no compiler"));
        assert_eq!(error.unwrap_err().to_string(), "no compiler");
    }

    #[test]
    fn the_directory_stays_within_its_bound() {
        let (dir, sandbox) = (tempfile::tempdir().unwrap(), Sandbox::new().unwrap());
        let cache = Cache::at(dir.path(), 1);
        cache.component(sandbox.engine(), &wasm(A)).unwrap();
        cache.component(sandbox.engine(), &wasm(B)).unwrap();
        assert_eq!(entries(dir.path()).len(), 1, "the older entry is gone, the newest stays");
    }

    #[test]
    fn records_outlast_newer_builds_but_cannot_fill_the_cache() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::at(dir.path(), 100 << 10);
        let build = |kib: usize| cache.component_once(&kib.to_string(), || Ok(vec![0; kib << 10])).unwrap();
        let key = |number: u8| blake3::hash(&[number]);
        record::store(&cache, &key(0), Some(b"pass"));
        // One of these builds exceeds the limit by itself.
        for kib in [30, 31, 32, 200, 33] {
            build(kib);
            assert_eq!(record::load(&cache, &key(0)).unwrap(), b"pass");
        }
        (1..30).for_each(|number| record::store(&cache, &key(number), Some(b"pass")));
        assert!(size_and_limit(&cache).0 <= 100 << 10);
        assert!(record::load(&cache, &key(29)).is_some());
        cache.component_once("33", || anyhow::bail!("the build was evicted")).unwrap();
    }

    #[test]
    fn eviction_spares_files_that_the_cache_did_not_write() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::at(dir.path(), 1);
        let (hash, other) = (blake3::hash(b"old").to_string(), "0".repeat(64));
        cache.component_once(&hash, || Ok(b"old".to_vec())).unwrap();
        let foreign = [
            "notes.txt".to_owned(),
            "films/a.bin".to_owned(),
            "functions/code".to_owned(),
            format!("backup/{hash}.cwasm"),
            format!("{other}/layer.tar"),
            format!("{hash}/mine.cwasm"),
            format!("{hash}/nested/lock"),
            format!("plugin-{other}/mine.wasm"),
        ]
        .map(|name| dir.path().join(name));
        for path in &foreign {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "mine").unwrap();
        }
        #[cfg(unix)]
        std::os::unix::fs::symlink("backup", dir.path().join(format!("js-{other}"))).unwrap();
        cache.component_once("new", || Ok(b"new".to_vec())).unwrap();
        assert_eq!(cache.component_once(&hash, || Ok(b"rebuilt".to_vec())).unwrap(), b"rebuilt");
        assert_eq!(foreign.iter().find(|path| !path.exists()), None);
    }

    #[test]
    fn no_place_to_write_means_no_cache_but_no_error() {
        let sandbox = Sandbox::new().unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        Cache::at(file.path(), u64::MAX).component(sandbox.engine(), &wasm(A)).unwrap();
    }
}
