//! Tests of each format, through the public functions of `Schema`.

mod avro;
mod json;
mod protobuf;
