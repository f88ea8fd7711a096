//! The producer of `gofka produce` and `kafka-console-producer`, from its start to its last record.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use gofka_admin::{ConnectionSettings, Result, fail};
use gofka_core::user_messages;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::producer::{BaseRecord, Producer as _};

use super::delivery::{Deliveries, Producer, cause, finish};
use crate::stop::INTERRUPTED;
use crate::{Interrupt, Stop, librdkafka, progress};

/// The backoff before a record is retried when librdkafka's queue is full.
const QUEUE_FULL_PAUSE: Duration = Duration::from_millis(5);
/// How long to wait for metadata before the input is read.
const METADATA_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs `send_all` with a producer that has these librdkafka `settings`, and awaits the deliveries.
pub(crate) fn with_producer(
    access: &ConnectionSettings,
    topic: &str,
    settings: &[(String, String)],
    send_all: impl FnOnce(&Producer, &Interrupt) -> Result<()>,
) -> Result<(), Stop> {
    librdkafka::check_access(access, &[])?;
    let producer = Arc::new(producer(access, topic, settings)?);
    for _ in 0..2 {
        // Each response makes librdkafka request its producer ID. Otherwise it waits 500 ms,
        // because it drops its only connection when it learns the broker's name.
        let _ = producer.client().fetch_metadata(Some(topic), METADATA_TIMEOUT);
    }
    let last = producer.clone();
    let interrupt = Interrupt::listen_then(move || {
        // Deliver the records that were already read.
        let finished = finish(&last, "press Ctrl-C again to discard them");
        progress::end();
        if let Err(Stop::Failed(why)) = finished {
            user_messages::fail(&[why.message]);
        }
        std::process::exit(i32::from(INTERRUPTED));
    });
    let read = send_all(&producer, &interrupt);
    while interrupt.is_received() {
        // The signal handler above ends the process.
        std::thread::park();
    }
    // The records before a bad line are still written.
    let finished = finish(&producer, "still trying");
    let Err(why) = read else { return finished };
    match finished {
        // Both have the same cause.
        Err(Stop::Failed(more)) if producer.client().fatal_error().is_some() => Err(more.into()),
        Err(Stop::Failed(more)) => fail!("{why}; {more}"),
        _ if producer.context().sent.load(Ordering::Relaxed) == 0 => Err(why.into()),
        _ => fail!("{why}; the earlier records were written"),
    }
}

fn producer(
    access: &ConnectionSettings,
    topic: &str,
    settings: &[(String, String)],
) -> Result<Producer> {
    let mut config = librdkafka::config(access, "gofka");
    config.set("enable.idempotence", "true");
    config.set("partitioner", "murmur2_random");
    config.set("message.timeout.ms", "60000");
    // Allows for topic auto-creation. By default, a missing topic causes a 30 s wait.
    config.set("topic.metadata.propagation.max.ms", "5000");
    // Limits buffering, so a long input is read only as fast as the brokers accept it.
    config.set("queue.buffering.max.kbytes", "65536");
    for (key, value) in settings {
        config.set(key, value);
    }
    config
        .create_with_context(Deliveries::new(access, topic))
        .map_err(|error| librdkafka::plain(&error).into())
}

/// Hands a record to the producer, and waits while the producer has too many.
pub(crate) fn send(
    producer: &Producer,
    mut out: BaseRecord<'_, [u8], [u8]>,
    number: u64,
) -> Result<()> {
    loop {
        let is_alone = producer.in_flight_count() == 0;
        match producer.send(out) {
            Ok(()) => {
                producer.context().sent.fetch_add(1, Ordering::Relaxed);
                return Ok(());
            }
            Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), again))
                if !is_alone =>
            {
                out = again;
                std::thread::park_timeout(QUEUE_FULL_PAUSE);
            }
            Err((why, _)) => return fail!("record {number}: {}", cause(producer, &why)),
        }
    }
}
