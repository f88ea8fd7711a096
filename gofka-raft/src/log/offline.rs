//! Reads the metadata of a stopped node without changing its files, for `gofka log export`.

use std::fs;
use std::path::Path;

use gofka_core::record::{records, split};

use super::durable::COMMITTED;
use super::log_file::segment_path;
use super::{partition_dir, recover, snapshot};
use crate::image::MetadataImage;
use crate::record::MetadataRecord;
use crate::start_error::StartError;

/// The metadata in the log directory `dir`, including the entries that are not known to be
/// committed. `None` if the directory has no metadata log, or that of Apache Kafka.
pub fn read_stopped(dir: &Path) -> Result<Option<MetadataImage>, StartError> {
    let dir = partition_dir(dir);
    if !dir.join(COMMITTED).exists() {
        return Ok(None);
    }
    let mut image = snapshot::load(&dir, &"".into())?.map(|(_, image)| image).unwrap_or_default();
    for base in recover::segment_bases(&dir)? {
        let path = segment_path(&dir, base);
        match fs::read(&path) {
            Ok(bytes) => replay(&mut image, bytes)
                .map_err(|why| StartError::Corrupt { path, what: why.to_string() })?,
            Err(source) => return Err(StartError::Io { path, source }),
        }
    }
    Ok(Some(image))
}

/// Applies the batches of one segment that `image` lacks.
fn replay(image: &mut MetadataImage, segment: Vec<u8>) -> Result<(), Box<dyn std::error::Error>> {
    for batch in split(segment.into())? {
        if batch.header.base_offset < image.offset || batch.header.attributes.is_control() {
            continue;
        }
        batch.check_crc()?;
        for record in records(&batch, 0)? {
            image.replay(&MetadataRecord::decode(record.value.as_deref().unwrap_or_default())?)?;
        }
        image.offset = batch.header.next_offset();
    }
    Ok(())
}
