//! Identifies the format of a file without a `#!` line, to explain why the system cannot execute it.
#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "ELF headers are checked only on Linux"))]

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

use object::read::elf::{FileHeader, ProgramHeader};
use object::{Endianness, elf};

/// A file that the system cannot run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Foreign {
    /// An executable for another CPU architecture or byte order.
    Processor,
    /// An object file, a static library or a core dump.
    NotLinked,
    /// An ELF file that is truncated or has an invalid header.
    Damaged,
    Windows,
    MacOs,
    Java,
    WebAssembly,
    Archive,
    Utf16,
    Unknown,
}

/// Why a file cannot be run.
#[derive(Debug)]
pub(super) enum Refused {
    Foreign(Foreign),
    /// An executable whose dynamic loader does not exist.
    NoLoader(PathBuf),
}

impl fmt::Display for Foreign {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Foreign::Processor => "it was built for another CPU architecture; rebuild it for this one",
            Foreign::NotLinked => "it is an object file, not an executable; link it first",
            Foreign::Damaged => "it is a damaged or truncated executable; build or copy it again",
            Foreign::Windows => "it is a Windows executable; rebuild it for this system",
            Foreign::MacOs => "it is a macOS executable; rebuild it for this system",
            Foreign::Java => "it is a Java class; pass a script that runs java instead",
            Foreign::WebAssembly => {
                "it is WebAssembly; pass a WASI command to --program, or a plugin to --plugin"
            }
            Foreign::Archive => "it is an archive; unpack it, or pass a script that runs java -jar instead",
            Foreign::Utf16 => "it is UTF-16 text; save it as UTF-8 without a byte-order mark",
            Foreign::Unknown => "it is neither a script nor an executable for this system",
        })
    }
}

/// The magic numbers of formats that Linux cannot execute.
const SIGNATURES: &[(&[u8], Foreign)] = &[
    (b"MZ", Foreign::Windows),
    (b"\xcf\xfa\xed\xfe", Foreign::MacOs),
    (b"\xce\xfa\xed\xfe", Foreign::MacOs),
    (b"\xca\xfe\xba\xbe\0\0\0\x02", Foreign::MacOs),
    (b"\xca\xfe\xba\xbe", Foreign::Java),
    (b"\0asm", Foreign::WebAssembly),
    (b"PK\x03\x04", Foreign::Archive),
    (b"\x1f\x8b", Foreign::Archive),
    (b"!<arch>\n", Foreign::NotLinked),
    (b"\xff\xfe", Foreign::Utf16),
    (b"\xfe\xff", Foreign::Utf16),
];

/// Whether a file starts with the ELF magic number or one of [`SIGNATURES`].
pub(super) fn is_native(head: &[u8]) -> bool {
    head.starts_with(ELF) || SIGNATURES.iter().any(|(signature, _)| head.starts_with(signature))
}

/// Checks that the system can execute a file that starts with `head`. Plain text passes, because the system
/// runs it with `/bin/sh`.
#[cfg(target_os = "linux")]
pub(super) fn check(head: &[u8], file: &Path) -> Result<(), Refused> {
    let refused = if head.starts_with(ELF) {
        let length = fs::metadata(file).map_or(u64::MAX, |metadata| metadata.len());
        check_elf(head, length, &fs::read("/proc/self/exe").unwrap_or_default()).err()
    } else {
        let signature = SIGNATURES.iter().find(|(signature, _)| head.starts_with(signature));
        let is_binary = head.split(|&byte| byte == b'\n').next().is_some_and(|line| line.contains(&0));
        let unknown = is_binary.then_some(Foreign::Unknown);
        signature.map(|(_, foreign)| *foreign).or(unknown).map(Refused::Foreign)
    };
    match refused {
        Some(refused) if !has_handler(head, file) => Err(refused),
        _ => Ok(()),
    }
}

/// Refuses the formats that no Unix executes. A Java class passes, because it has the magic number of a
/// universal macOS executable.
#[cfg(not(target_os = "linux"))]
pub(super) fn check(head: &[u8], _file: &Path) -> Result<(), Refused> {
    match SIGNATURES.iter().find(|(signature, _)| head.starts_with(signature)) {
        None | Some((_, Foreign::MacOs | Foreign::Java)) => Ok(()),
        Some((_, foreign)) => Err(Refused::Foreign(*foreign)),
    }
}

const ELF: &[u8] = &elf::ELFMAG;

/// Checks that an ELF file of `length` bytes can run here, by comparing its headers with those of `own`, the
/// running executable (elf(5)).
fn check_elf(head: &[u8], length: u64, own: &[u8]) -> Result<(), Refused> {
    let damaged = || Refused::Foreign(Foreign::Damaged);
    let (elf, own) = (Elf::of(head).ok_or_else(damaged)?, Elf::of(own));
    if matches!(elf.kind, elf::ET_REL | elf::ET_CORE) {
        return Err(Refused::Foreign(Foreign::NotLinked));
    }
    if own.is_some_and(|own| !own.runs(&elf)) {
        return Err(Refused::Foreign(Foreign::Processor));
    }
    if elf.min_length > length {
        return Err(damaged());
    }
    match elf.loader {
        Some(loader) if !loader.exists() => Err(Refused::NoLoader(loader)),
        _ => Ok(()),
    }
}

/// The headers of a native program.
struct Elf {
    endian: Endianness,
    kind: u16,
    machine: u16,
    /// The file length that the headers require.
    min_length: u64,
    /// The dynamic loader named by `PT_INTERP`.
    loader: Option<PathBuf>,
}

impl Elf {
    fn of(head: &[u8]) -> Option<Elf> {
        Elf::parse::<elf::FileHeader64<_>>(head).or_else(|| Elf::parse::<elf::FileHeader32<_>>(head))
    }

    /// `head` is only the start of the file, so a segment table or loader name beyond it is not an error.
    fn parse<H: FileHeader<Endian = Endianness>>(head: &[u8]) -> Option<Elf> {
        let header = H::parse(head).ok()?;
        let endian = header.endian().ok()?;
        let segments = header.program_headers(endian, head).unwrap_or_default();
        let table_length = u64::from(header.e_phnum(endian)) * u64::from(header.e_phentsize(endian));
        let table = (header.e_phoff(endian).into(), table_length);
        let ranges = segments.iter().map(|segment| segment.file_range(endian)).chain([table]);
        let loader = segments.iter().find_map(|segment| segment.interpreter(endian, head).ok()?);
        Some(Elf {
            endian,
            kind: header.e_type(endian),
            machine: header.e_machine(endian),
            min_length: ranges.map(|(offset, length)| offset.saturating_add(length)).max()?,
            loader: loader.and_then(|name| str::from_utf8(name).ok()).map(PathBuf::from),
        })
    }

    /// Whether a system that runs `self` can also run `other`.
    fn runs(&self, other: &Elf) -> bool {
        let is_smaller = matches!(
            (self.machine, other.machine),
            (elf::EM_X86_64, elf::EM_386) | (elf::EM_AARCH64, elf::EM_ARM)
        );
        self.endian == other.endian && (self.machine == other.machine || is_smaller)
    }
}

/// Whether a `binfmt_misc` handler, such as an emulator, is registered for the file.
fn has_handler(head: &[u8], file: &Path) -> bool {
    let Ok(entries) = fs::read_dir("/proc/sys/fs/binfmt_misc") else { return false };
    entries.flatten().any(|entry| {
        let entry = fs::read_to_string(entry.path()).unwrap_or_default();
        handles(&entry, head, file.extension().and_then(|extension| extension.to_str()))
    })
}

fn handles(entry: &str, head: &[u8], extension: Option<&str>) -> bool {
    let mut lines = entry.lines();
    if lines.next() != Some("enabled") {
        return false;
    }
    let field = |name: &str| entry.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    if let Some(known) = field("extension") {
        return extension.is_some_and(|extension| known.strip_prefix('.') == Some(extension));
    }
    let Some(magic) = field("magic").and_then(|text| hex::decode(text).ok()) else { return false };
    let offset = field("offset").and_then(|offset| offset.parse().ok()).unwrap_or(0);
    let mask =
        field("mask").and_then(|text| hex::decode(text).ok()).unwrap_or_else(|| vec![0xff; magic.len()]);
    let Some(found) = head.get(offset..).and_then(|head| head.get(..magic.len())) else { return false };
    magic.iter().zip(&mask).zip(found).all(|((magic, mask), found)| magic & mask == found & mask)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a minimal 64-bit ELF file that names `loader` as its dynamic loader.
    fn elf(kind: u8, machine: u8, loader: &str) -> Vec<u8> {
        let mut elf = vec![0; 64 + 56];
        elf[..7].copy_from_slice(b"\x7fELF\x02\x01\x01");
        (elf[16], elf[18], elf[32], elf[54], elf[56]) = (kind, machine, 64, 56, 1);
        (elf[64], elf[64 + 8], elf[64 + 32]) = (3, 120, u8::try_from(loader.len()).unwrap() + 1);
        elf.extend_from_slice(loader.as_bytes());
        elf.push(0);
        elf
    }

    fn refused(head: &[u8]) -> String {
        refused_of(head, head.len())
    }

    fn refused_of(head: &[u8], length: usize) -> String {
        match check_elf(head, length as u64, &elf(2, 62, "")) {
            Ok(()) => "good".to_owned(),
            Err(Refused::Foreign(foreign)) => format!("{foreign:?}"),
            Err(Refused::NoLoader(loader)) => format!("no {}", loader.display()),
        }
    }

    #[test]
    fn a_native_program_must_fit_processor_and_loader() {
        assert_eq!(refused(&elf(2, 62, "/")), "good");
        assert_eq!(refused(&elf(3, 3, "/")), "good");
        assert_eq!(refused(&elf(2, 183, "/")), "Processor");
        assert_eq!(refused(&elf(1, 62, "/")), "NotLinked");
        assert_eq!(refused(&elf(2, 62, "/lib/no-such-loader")), "no /lib/no-such-loader");
        assert_eq!(refused(&elf(2, 62, "/")[..40]), "Damaged");
        assert_eq!(refused(b"\x7fELF"), "Damaged");
        assert_eq!(refused(&elf(2, 62, "/")[..100]), "Damaged");
        assert_eq!(refused_of(&elf(2, 62, "/"), 121), "Damaged");
    }

    #[test]
    fn a_segment_table_beyond_the_head_is_accepted() {
        let mut moved = elf(2, 62, "/");
        moved[32..40].copy_from_slice(&5_000u64.to_le_bytes());
        assert_eq!([refused_of(&moved, 6_000), refused_of(&moved, 4_999)], ["good", "Damaged"]);
    }

    #[test]
    fn a_header_that_points_anywhere_does_no_harm() {
        let mut broken = elf(2, 62, "/");
        for at in 32..64 + 56 {
            broken[at] = 0xff;
            refused(&broken);
        }
    }

    #[test]
    fn a_registered_handler_is_known_by_magic_and_mask() {
        let qemu = "enabled\ninterpreter /usr/bin/qemu\nflags: F\noffset 0\nmagic 7f454c46\nmask ffffff00\n";
        assert!(handles(qemu, b"\x7fELX and more", None));
        assert!(!handles(qemu, b"\x7fEL", None));
        assert!(!handles(&qemu.replace("enabled", "disabled"), b"\x7fELF", None));
        assert!(handles("enabled\ninterpreter /x\nflags: \nextension .jar\n", b"", Some("jar")));
    }
}
