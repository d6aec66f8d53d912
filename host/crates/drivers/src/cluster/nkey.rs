//! NKeys, the Ed25519 keys of NATS, in their text form: base32 of a role, the key and a checksum. The NATS client uses
//! them only for credentials that never change, and does not export its implementation.

use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use async_nats::rustls::SignatureScheme;
use async_nats::rustls::pki_types::PrivatePkcs8KeyDer;
use async_nats::rustls::sign::SigningKey;

const ALPHABET: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

const KEY_BYTES: usize = 32;

/// The bytes that precede an Ed25519 seed in PKCS #8.
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// A private key.
pub struct NKey {
    /// The first base32 digit of the public key, such as that of `U` for a user.
    role: u8,
    key: Arc<dyn SigningKey>,
}

impl NKey {
    /// Parses a seed. No error quotes it.
    pub fn from_seed(seed: &str) -> Result<NKey> {
        let digit = |letter| ALPHABET.iter().position(|it| *it == letter).map(|digit| digit as u8);
        let digits: Vec<u8> = seed.bytes().map(digit).collect::<Option<_>>().unwrap_or_default();
        ensure!(
            seed.starts_with('S') && digits.len() == 58,
            "an NKey seed is 58 characters, starting with S"
        );
        let bytes = regroup(&digits, 5, 8);
        let (payload, sum) = bytes.split_at(2 + KEY_BYTES);
        ensure!(sum == checksum(payload), "the NKey seed has a wrong checksum");
        let der = PrivatePkcs8KeyDer::from([PKCS8_PREFIX, &payload[2..]].concat());
        Ok(NKey { role: digits[1], key: super::tls::provider().key_provider.load_private_key(der.into())? })
    }

    /// The public key, as a server's configuration spells it.
    pub fn public_key(&self) -> Result<String> {
        let der = self.key.public_key().context("cannot derive the public NKey")?;
        let mut bytes = [&[self.role << 3], &der[der.len() - KEY_BYTES..]].concat();
        bytes.extend(checksum(&bytes));
        Ok(regroup(&bytes, 8, 5).into_iter().map(|digit| char::from(ALPHABET[usize::from(digit)])).collect())
    }

    /// The signature of a message.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>> {
        let signer =
            self.key.choose_scheme(&[SignatureScheme::ED25519]).context("cannot sign with the NKey")?;
        Ok(signer.sign(message)?)
    }
}

/// Converts digits of `from` bits to digits of `to` bits, and drops an incomplete last one.
fn regroup(digits: &[u8], from: usize, to: usize) -> Vec<u8> {
    let bits: Vec<u8> =
        digits.iter().flat_map(|digit| (0..from).rev().map(move |bit| (digit >> bit) & 1)).collect();
    bits.chunks_exact(to).map(|bits| bits.iter().fold(0, |digit, bit| (digit << 1) | bit)).collect()
}

/// CRC-16/XMODEM, in little-endian order.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let shift = |crc: u16, _| if crc & 0x8000 == 0 { crc << 1 } else { (crc << 1) ^ 0x1021 };
    bytes.iter().fold(0, |crc, byte| (0..8).fold(crc ^ (u16::from(*byte) << 8), shift)).to_le_bytes()
}
