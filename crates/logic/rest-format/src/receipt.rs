//! A receipt names one delivery of one job, so that any broker can find its lock.
//!
//! It needs no signature: the lease's ID is random, and ACLs apply to each use.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use gofka_core::ids::{TopicId, Uuid};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::body::parse_object;
use crate::{Error, Result};

/// The most jobs in a lease, and the most receipts in a request.
pub const JOBS_MAX: usize = 500;
const VERSION: u8 = 1;

type Encoded = (u8, [u8; 16], [u8; 16], i32, i64);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Receipt {
    /// The member ID that holds the lock.
    pub lease: Uuid,
    pub topic: TopicId,
    pub partition: i32,
    pub offset: i64,
}

impl Receipt {
    pub fn encode(&self) -> String {
        let encoded: Encoded = (
            VERSION,
            self.lease.into_bytes(),
            self.topic.0.into_bytes(),
            self.partition,
            self.offset,
        );
        BASE64_URL_SAFE_NO_PAD.encode(postcard::to_stdvec(&encoded).expect("its length is known"))
    }

    pub fn decode(text: &str) -> Option<Self> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        match postcard::take_from_bytes::<Encoded>(&bytes) {
            Ok(((VERSION, lease, topic, partition @ 0.., offset @ 0..), []))
                if offset < i64::MAX =>
            {
                let topic = TopicId(Uuid::from_bytes(topic));
                Some(Self { lease: Uuid::from_bytes(lease), topic, partition, offset })
            }
            _ => None,
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body<'a> {
    #[serde(borrow)]
    receipts: Vec<&'a RawValue>,
}

/// The receipts of a query and of a body, sorted, and each once.
pub fn parse_all(mut texts: Vec<String>, body: &[u8]) -> Result<Vec<Receipt>> {
    if !body.is_empty() {
        let given = parse_object::<Body<'_>>(body)?.receipts.into_iter().take(JOBS_MAX + 1);
        texts.extend(
            given.map(|json| serde_json::from_str::<String>(json.get()).unwrap_or_default()),
        );
    }
    if !(1..=JOBS_MAX).contains(&texts.len()) {
        let why = format!(r#"send 1 to {JOBS_MAX} receipts, as {{"receipts": ["..."]}}"#);
        return Err(Error::new(400, why));
    }
    let mut receipts = Vec::with_capacity(texts.len());
    for (index, text) in texts.iter().enumerate() {
        receipts.push(Receipt::decode(text).ok_or_else(|| {
            Error::new(400, format!("receipt {index} is not one that a lease has returned"))
        })?);
    }
    receipts.sort_unstable();
    receipts.dedup();
    Ok(receipts)
}
