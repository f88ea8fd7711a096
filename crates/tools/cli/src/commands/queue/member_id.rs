//! Random member IDs.

use openssl::{base64, rand};

/// A member ID of a share group, in the form of Kafka's own: 16 bytes in URL-safe Base64.
pub(crate) fn member_id() -> Result<String, String> {
    let mut random = [0; 16];
    rand::rand_bytes(&mut random).map_err(|error| error.to_string())?;
    Ok(base64::encode_block(&random).replace('+', "-").replace('/', "_").replace('=', ""))
}
