//! A record as filters, decoders and output formats see it, whoever has fetched it.

use std::ffi::CStr;
use std::{ptr, slice};

use gofka_core::record::HeaderRef;
use rdkafka::Timestamp;
use rdkafka::bindings::{rd_kafka_header_get_all, rd_kafka_message_headers};
use rdkafka::message::{BorrowedMessage, Message as _};
use rdkafka::types::RDKafkaRespErr::RD_KAFKA_RESP_ERR_NO_ERROR as NO_ERROR;

#[derive(Clone)]
pub(crate) struct Consumed<'a> {
    pub(crate) topic: &'a str,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: Timestamp,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) headers: Vec<HeaderRef<'a>>,
}

impl<'a> Consumed<'a> {
    pub(crate) fn of(message: &'a BorrowedMessage<'_>) -> Self {
        Self {
            topic: message.topic(),
            partition: message.partition(),
            offset: message.offset(),
            timestamp: message.timestamp(),
            key: message.key(),
            value: message.payload(),
            headers: headers(message),
        }
    }

    /// Such as `offset 5 of orders-0`.
    pub(crate) fn place(&self) -> String {
        format!("offset {} of {}-{}", self.offset, self.topic, self.partition)
    }
}

#[expect(unsafe_code, reason = "the safe function panics if a header's name is not UTF-8")]
fn headers<'a>(message: &'a BorrowedMessage<'_>) -> Vec<HeaderRef<'a>> {
    let mut list = ptr::null_mut();
    // SAFETY: The message is alive, and owns the list that this call returns.
    if unsafe { rd_kafka_message_headers(message.ptr(), &raw mut list) } != NO_ERROR {
        return Vec::new();
    }

    let header_at = |index| {
        let (mut name, mut value, mut size) = (ptr::null(), ptr::null(), 0);
        // SAFETY: Nothing changes the list while the message is borrowed. After a success, the name
        // ends with a zero byte, and the value is null or has `size` bytes.
        unsafe {
            let code =
                rd_kafka_header_get_all(list, index, &raw mut name, &raw mut value, &raw mut size);
            (code == NO_ERROR).then(|| {
                let value = (!value.is_null()).then(|| slice::from_raw_parts(value.cast(), size));
                (CStr::from_ptr(name).to_bytes(), value)
            })
        }
    };
    (0..).map_while(header_at).collect()
}
