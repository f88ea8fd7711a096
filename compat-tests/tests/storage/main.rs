//! Tests of the data on disk: file formats, retention, crashes, damaged files and failing disks.

mod between_disks;
mod crashes;
mod directories;
mod file_systems;
mod files;
mod fixtures;
mod flipped_bits;
mod foreign_files;
mod full_disk;
mod journal;
mod life_of_a_log;
mod many_partitions;
mod one_disk_fails;
mod open_files;
mod other_stores;
mod power_loss;
mod restore;
mod schema_store;
mod there_and_back;
mod tiering;
