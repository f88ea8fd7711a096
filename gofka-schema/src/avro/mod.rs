//! PLACEHOLDER
#![allow(warnings, clippy::all, clippy::pedantic)]
use crate::types::*;
#[derive(Debug)]
pub(crate) struct AvroSchema(String);
impl AvroSchema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema> {
        if text.starts_with('!') {
            return Err(InvalidSchema::Malformed(String::new()));
        }
        Ok(Self(text.to_owned()))
    }
    pub(crate) fn text(&self) -> String {
        self.0.clone()
    }
    pub(crate) fn normalized(&self) -> String {
        self.0.clone()
    }
    pub(crate) fn readable(&self) -> String {
        self.0.clone()
    }
    pub(crate) fn incompatibilities(
        &self,
        old: &Self,
        direction: Direction,
    ) -> Vec<Incompatibility> {
        Vec::new()
    }
    pub(crate) fn decode(&self, data: &[u8]) -> Result<String, DataError> {
        Err(DataError(String::new()))
    }
    pub(crate) fn encode(&self, json: &str) -> Result<Vec<u8>, DataError> {
        Err(DataError(String::new()))
    }
}
