//! Password-based decryption: PKCS#5 (PBES2), which is current, the PKCS#12 schemes used until
//! 2020, and the JKS scheme. AWS-LC, which TLS uses too, provides all ciphers except RC2.
//!
//! Called by the other files in `stores/`.

use std::num::NonZeroU32;

use aws_lc_rs::cipher::{self, DecryptionContext, PaddedBlockDecryptingKey, UnboundCipherKey};
use aws_lc_rs::iv::FixedLength;
use aws_lc_rs::{digest, pbkdf2};
use rc2::Rc2;
use rc2::cipher::{Block, BlockCipherDecrypt, KeyInit};

use super::Problem;
use super::der::{INTEGER, OBJECT, OCTETS, SEQUENCE, part};

// The object identifiers of algorithms, in DER.
const PBES2: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 5, 13];
const PBKDF2: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 5, 12];
const HMAC_SHA1: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 2, 7];
const HMAC_SHA256: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 2, 9];
const HMAC_SHA384: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 2, 10];
const HMAC_SHA512: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 2, 11];
const AES_128: &[u8] = &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 1, 2];
const AES_192: &[u8] = &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 1, 22];
const AES_256: &[u8] = &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 1, 42];
const TRIPLE_DES: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 3, 7];
const PKCS12_TRIPLE_DES: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 1, 3];
const PKCS12_RC2_128: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 1, 5];
const PKCS12_RC2_40: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 1, 6];
const JKS: &[u8] = &[0x2b, 6, 1, 4, 1, 0x2a, 2, 17, 1, 1];

/// The maximum number of password hash iterations for all parts of a store together. keytool and
/// openssl write parts with up to 100,000 iterations.
pub(super) const ROUNDS_MAX: u32 = 2_000_000;
const SHA1_BYTES: usize = digest::SHA1_OUTPUT_LEN;
/// The block size of triple DES and RC2.
const SMALL_BLOCK_BYTES: usize = 8;

/// Decrypts an `EncryptedPrivateKeyInfo`, and returns the key as PKCS#8.
pub(super) fn private_key(mut info: &[u8], password: &str) -> Result<Vec<u8>, Problem> {
    let mut info = part(&mut info, SEQUENCE)?;
    let algorithm = part(&mut info, SEQUENCE)?;
    let mut rounds_left = ROUNDS_MAX;
    let opened = open(algorithm, part(&mut info, OCTETS)?, password, &mut rounds_left)?;
    // Decryption with a wrong password can succeed by chance.
    part(&mut &opened[..], SEQUENCE).map_err(|_| Problem::Locked)?;
    Ok(opened)
}

/// Decrypts `sealed` with `algorithm`, which is an `AlgorithmIdentifier` without its tag.
pub(super) fn open(
    mut algorithm: &[u8],
    sealed: &[u8],
    password: &str,
    rounds_left: &mut u32,
) -> Result<Vec<u8>, Problem> {
    let name = part(&mut algorithm, OBJECT)?;
    if name == JKS {
        return open_jks(sealed, password);
    }
    let mut parameters = part(&mut algorithm, SEQUENCE)?;
    if name == PBES2 {
        return open_pbes2(parameters, sealed, password, rounds_left);
    }
    let salt = part(&mut parameters, OCTETS)?;
    let rounds = rounds(&mut parameters, rounds_left)?;
    let bytes = |purpose, length| {
        let hash = &digest::SHA1_FOR_LEGACY_USE_ONLY;
        pkcs12_bytes(hash, password, salt, rounds, purpose, length)
    };
    let iv = bytes(Purpose::Iv, SMALL_BLOCK_BYTES);
    match name {
        PKCS12_TRIPLE_DES => open_cbc(triple_des(), &bytes(Purpose::Key, 24), &iv, sealed),
        PKCS12_RC2_128 => open_rc2(&bytes(Purpose::Key, 16), &iv, sealed),
        PKCS12_RC2_40 => open_rc2(&bytes(Purpose::Key, 5), &iv, sealed),
        _ => Err(Problem::Unknown),
    }
}

/// Reads the iteration count and subtracts it from `left`. Fails if it exceeds `left`.
pub(super) fn rounds(parameters: &mut &[u8], left: &mut u32) -> Result<NonZeroU32, Problem> {
    let digits = part(parameters, INTEGER)?;
    let number = digits.iter().try_fold(0u32, |number, digit| {
        number.checked_mul(256).map(|number| number + u32::from(*digit))
    });
    let number = number.ok_or(Problem::Unknown)?;
    *left = left.checked_sub(number).ok_or(Problem::Unknown)?;
    NonZeroU32::new(number).ok_or(Problem::Damaged)
}

/// Decrypts with `PBES2-params` (RFC 8018), which name the key derivation and the cipher.
fn open_pbes2(
    mut parameters: &[u8],
    sealed: &[u8],
    password: &str,
    rounds_left: &mut u32,
) -> Result<Vec<u8>, Problem> {
    let mut derivation = part(&mut parameters, SEQUENCE)?;
    let mut encryption = part(&mut parameters, SEQUENCE)?;
    if part(&mut derivation, OBJECT)? != PBKDF2 {
        return Err(Problem::Unknown);
    }
    let mut derivation = part(&mut derivation, SEQUENCE)?;
    let salt = part(&mut derivation, OCTETS)?;
    let rounds = rounds(&mut derivation, rounds_left)?;
    let mut hash = HMAC_SHA1;
    // Skip the optional key length before the hash, because the cipher determines it.
    if derivation.first() == Some(&INTEGER) {
        part(&mut derivation, INTEGER)?;
    }
    if !derivation.is_empty() {
        hash = part(&mut part(&mut derivation, SEQUENCE)?, OBJECT)?;
    }
    let hash = match hash {
        HMAC_SHA1 => pbkdf2::PBKDF2_HMAC_SHA1,
        HMAC_SHA256 => pbkdf2::PBKDF2_HMAC_SHA256,
        HMAC_SHA384 => pbkdf2::PBKDF2_HMAC_SHA384,
        HMAC_SHA512 => pbkdf2::PBKDF2_HMAC_SHA512,
        _ => return Err(Problem::Unknown),
    };
    let (algorithm, key_bytes) = match part(&mut encryption, OBJECT)? {
        AES_128 => (&cipher::AES_128, 16),
        AES_192 => (&cipher::AES_192, 24),
        AES_256 => (&cipher::AES_256, 32),
        TRIPLE_DES => (triple_des(), 24),
        _ => return Err(Problem::Unknown),
    };
    let mut key = vec![0; key_bytes];
    pbkdf2::derive(hash, rounds, salt, password.as_bytes(), &mut key);
    open_cbc(algorithm, &key, part(&mut encryption, OCTETS)?, sealed)
}

#[expect(deprecated, reason = "old stores are encrypted with it")]
fn triple_des() -> &'static cipher::Algorithm {
    &cipher::DES_EDE3_FOR_LEGACY_USE_ONLY
}

/// Decrypts in CBC mode with the initialization vector `iv`.
fn open_cbc(
    algorithm: &'static cipher::Algorithm,
    key: &[u8],
    iv: &[u8],
    sealed: &[u8],
) -> Result<Vec<u8>, Problem> {
    let context = if algorithm.block_len() == SMALL_BLOCK_BYTES {
        FixedLength::<8>::try_from(iv).map(DecryptionContext::Iv64)
    } else {
        FixedLength::<16>::try_from(iv).map(DecryptionContext::Iv128)
    };
    let context = context.map_err(|_| Problem::Damaged)?;
    let key = UnboundCipherKey::new(algorithm, key).and_then(PaddedBlockDecryptingKey::cbc_pkcs7);
    let key = key.map_err(|_| Problem::Unknown)?;
    let mut opened = sealed.to_vec();
    let length = key.decrypt(&mut opened, context).map_err(|_| Problem::Locked)?.len();
    opened.truncate(length);
    Ok(opened)
}

/// Decrypts RC2 in CBC mode.
fn open_rc2(key: &[u8], iv: &[u8], sealed: &[u8]) -> Result<Vec<u8>, Problem> {
    let cipher = Rc2::new_from_slice(key).map_err(|_| Problem::Unknown)?;
    let mut opened: Vec<u8> = Vec::with_capacity(sealed.len());
    let mut before = iv;
    for sealed in sealed.chunks(SMALL_BLOCK_BYTES) {
        let mut block = Block::<Rc2>::try_from(sealed).map_err(|_| Problem::Damaged)?;
        cipher.decrypt_block(&mut block);
        opened.extend(block.iter().zip(before).map(|(byte, before)| byte ^ before));
        before = sealed;
    }
    // Each padding byte in the last block equals the length of the padding.
    let filling = opened.last().map_or(0, |last| usize::from(*last));
    let end = opened.len().checked_sub(filling).ok_or(Problem::Locked)?;
    let is_right = (1..=SMALL_BLOCK_BYTES).contains(&filling)
        && opened[end..].iter().all(|byte| usize::from(*byte) == filling);
    if !is_right {
        return Err(Problem::Locked);
    }
    opened.truncate(end);
    Ok(opened)
}

/// Decrypts a JKS key: a salt, the key XOR a stream of hashes, and a checksum.
fn open_jks(sealed: &[u8], password: &str) -> Result<Vec<u8>, Problem> {
    let parts = sealed.split_first_chunk::<SHA1_BYTES>();
    let parts = parts.and_then(|(salt, rest)| Some((salt, rest.split_last_chunk::<SHA1_BYTES>()?)));
    let (salt, (mixed, check)) = parts.ok_or(Problem::Damaged)?;
    let password = utf16(password);
    let mut opened: Vec<u8> = Vec::with_capacity(mixed.len());
    let mut hash = sha1(&[&password, salt]);
    for mixed in mixed.chunks(SHA1_BYTES) {
        let key: &[u8] = hash.as_ref();
        opened.extend(mixed.iter().zip(key).map(|(byte, key)| byte ^ key));
        hash = sha1(&[&password, key]);
    }
    if sha1(&[&password, &opened]).as_ref() == check { Ok(opened) } else { Err(Problem::Locked) }
}

pub(super) fn sha1(parts: &[&[u8]]) -> digest::Digest {
    let mut hash = digest::Context::new(&digest::SHA1_FOR_LEGACY_USE_ONLY);
    for part in parts {
        hash.update(part);
    }
    hash.finish()
}

/// Encodes a string as JKS and PKCS#12 do before they hash it.
pub(super) fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

/// The purpose of bytes derived from a password, numbered as in RFC 7292.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Key = 1,
    Iv = 2,
    Mac = 3,
}

/// Derives bytes from a password, as PKCS#12 does (RFC 7292, B.2).
pub(super) fn pkcs12_bytes(
    hash: &'static digest::Algorithm,
    password: &str,
    salt: &[u8],
    rounds: NonZeroU32,
    purpose: Purpose,
    length: usize,
) -> Vec<u8> {
    let block_bytes = hash.block_len();
    let mut password = utf16(password);
    password.extend([0, 0]);
    let mut input: Vec<u8> = Vec::new();
    for half in [salt, &password] {
        let filled = half.len().next_multiple_of(block_bytes);
        input.extend(half.iter().cycle().take(filled));
    }
    let mut derived: Vec<u8> = Vec::new();
    loop {
        let mut context = digest::Context::new(hash);
        context.update(&vec![purpose as u8; block_bytes]);
        context.update(&input);
        let mut sum = context.finish();
        for _ in 1..rounds.get() {
            sum = digest::digest(hash, sum.as_ref());
        }
        derived.extend_from_slice(sum.as_ref());
        if derived.len() >= length {
            derived.truncate(length);
            return derived;
        }
        // Add the hash plus one to each block, treating the block as one large integer.
        let added: Vec<u8> = sum.as_ref().iter().copied().cycle().take(block_bytes).collect();
        for block in input.chunks_mut(block_bytes) {
            let mut carry = 1;
            for (byte, more) in block.iter_mut().zip(&added).rev() {
                carry += u16::from(*byte) + u16::from(*more);
                *byte = carry as u8;
                carry >>= 8;
            }
        }
    }
}
