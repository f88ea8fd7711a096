//! Steps through the DER elements of a key store, with the ASN.1 parser of `x509-parser`.

use x509_parser::asn1_rs::{Any, FromBer};

use super::Problem;

// The first byte of an element: its class, its form and its tag.
pub(super) const INTEGER: u8 = 0x02;
pub(super) const OCTETS: u8 = 0x04;
pub(super) const OBJECT: u8 = 0x06;
pub(super) const SEQUENCE: u8 = 0x30;
pub(super) const SET: u8 = 0x31;

/// A length byte that only BER permits. NSS writes its key stores this way.
pub(super) const INDEFINITE_LENGTH: u8 = 0x80;

/// Removes the next element from `bytes` and returns its content. The element must have this tag.
pub(super) fn part<'a>(bytes: &mut &'a [u8], tag: u8) -> Result<&'a [u8], Problem> {
    match bytes {
        [_, INDEFINITE_LENGTH, ..] => Err(Problem::Unknown),
        [first, ..] if *first == tag => {
            let (rest, element) = Any::from_ber(bytes).map_err(|_| Problem::Damaged)?;
            *bytes = rest;
            Ok(element.data)
        }
        _ => Err(Problem::Damaged),
    }
}
