//! Begins and ends the faults of a scenario.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use super::World;
use crate::damage::damage_files;
use crate::files;
use crate::links::NODES;
use crate::scenario::{Change, Fault, Restart};

/// The latency of a sync on a slow disk.
const SLOW_SYNC: Duration = Duration::from_millis(30);

impl World<'_> {
    pub(super) fn apply(&mut self, change: Change) -> Result<()> {
        self.trace.add(self.now, format_args!("{change:?}"), change);
        let Change { node, fault, begins, .. } = change;
        let links = &mut self.network.links;
        let host = &mut self.hosts[node];

        match fault {
            Fault::Restart(Restart::Stop) if begins => {
                host.process.as_mut().expect("it has no other fault").stop(self.now);
            }
            Fault::Restart(_) if begins => self.kill(node)?,
            Fault::Restart(restart) => self.restart(node, restart)?,
            Fault::Rollback | Fault::Damage if begins => files::save_copy(node)?,
            Fault::DamageAfterStop if begins => {
                host.process.as_mut().expect("it has no other fault").stop(self.now);
                files::save_copy(node)?;
            }
            Fault::Damage | Fault::DamageAfterStop => {
                self.kill(node)?;
                self.damage(node)?;
                self.start(node)?;
            }
            Fault::Rollback => {
                self.kill(node)?;
                files::restore_copy(node, self.now)?;
                self.start(node)?;
            }
            Fault::Pause => host.is_paused = begins,
            Fault::Isolation => {
                for other in (0..NODES).filter(|other| *other != node) {
                    links.change_cut(node, other, begins);
                    links.change_cut(other, node, begins);
                }
            }
            Fault::OneWayCut(other) => links.change_cut(node, other, begins),
            Fault::LateBytes(odds) => links.delay_some(node, begins.then_some(odds)),
            Fault::StuckConnections(until) if begins => {
                self.network.hold_some(node, until, &mut self.random);
            }
            Fault::StuckConnections(_) => {}
            Fault::SlowLink(rate) => links.limit(node, begins.then_some(rate)),
            Fault::FullDisk(free) => files::limit_space(node, begins.then_some(free))?,
            Fault::StoreOutage => files::set_store_read_only(begins)?,
            Fault::SlowDisk(rate) if begins => {
                host.speed.sync_time = SLOW_SYNC;
                host.speed.byte_time = Duration::from_nanos(1_000_000_000 / rate);
            }
            Fault::HungDisk(until) if begins => host.speed.disk_hangs_until = until,
            Fault::SlowCpu(step_time) if begins => host.speed.step_time = step_time,
            Fault::SlowDisk(_) | Fault::HungDisk(_) | Fault::SlowCpu(_) => host.speed = self.speed,
        }
        Ok(())
    }

    fn kill(&mut self, node: usize) -> Result<()> {
        self.hosts[node].process = None;
        self.collect(node)
    }

    fn damage(&mut self, node: usize) -> Result<()> {
        let (log_dir, older) = (files::log_dir(node), files::copy_path(node));
        for harm in damage_files(Path::new(&log_dir), Path::new(&older), &mut self.random)? {
            self.trace.add(self.now, format_args!("{harm}"), &harm);
        }

        self.hosts[node].is_damaged = true;
        Ok(fs::remove_dir_all(older)?)
    }

    fn restart(&mut self, node: usize, restart: Restart) -> Result<()> {
        match restart {
            Restart::Stop => self.kill(node)?,
            Restart::Kill => {}
            Restart::PowerCut => files::cut_power(node, self.now, &mut self.random)?,
            Restart::NewAddress => self.hosts[node].subnet += 1,
        }

        self.start(node)
    }
}
