//! The second headline table: applications that wait for each write or transaction.

use compat_tests::broker::{Broker, Kind, SHIPPED_JVM};

use super::measure::Add;
use super::postgresql::Postgresql;
use super::table::{Figures, Row};
use crate::load::Load;
use crate::waiting::{Loads, SETTINGS, Spawn};
use crate::{process, warm};

const RUNS: usize = 2;
const SECONDS: u64 = 2;
/// A run of the 40 topics with fewer deliveries a second has fallen behind.
const DELIVERIES_MIN: f64 = 1_960.0;

const GOFKA: &str = "Gofka, default";
const GOFKA_PAGE_CACHE: &str = "Gofka, page-cache";
const KAFKA: &str = "Apache Kafka 4.4.0";
const KAFKA_SYNCED: &str = "Kafka, `flush.messages=1`";
const POSTGRESQL: &str = "PostgreSQL 18";

pub(super) const ROWS: &[(Row, &str, &str)] = &[
    (Row::Transactions("franz-go", 1), "Transactions of 1 franz-go client", "/s"),
    (Row::Transactions("franz-go", 16), "Transactions of 16 franz-go clients", "/s"),
    (Row::Transactions("Java", 1), "Transactions of 1 Java client", "/s"),
    (Row::Transactions("Java", 16), "Transactions of 16 Java clients", "/s"),
    (Row::Transactions("librdkafka", 1), "Transactions of 1 librdkafka client", "/s"),
    (Row::Relay, "Median time through a consume-transform-produce loop", "ms"),
    (Row::SingleRate(1), "Single writes of 1 client", "/s"),
    (Row::SingleCpu(1), "Single writes of 1 client: CPU time for each", "µs"),
    (Row::SingleRate(32), "Single writes of 32 clients", "/s"),
    (Row::SingleCpu(32), "Single writes of 32 clients: CPU time for each", "µs"),
    (Row::DeliveryCpu, "40 topics: CPU time for each delivery", "µs"),
];

pub(super) fn measure(rounds: u32) -> Result<Figures, String> {
    let mut figures = Figures::new(vec![GOFKA, GOFKA_PAGE_CACHE, KAFKA, KAFKA_SYNCED, POSTGRESQL]);
    let mut systems = [POSTGRESQL, GOFKA, GOFKA_PAGE_CACHE, KAFKA];
    for _ in 0..rounds {
        for system in systems {
            process::write_dirty_pages();
            measure_system(system, &mut figures).map_err(|cause| format!("{system}: {cause}"))?;
        }
        systems.reverse();
    }
    Ok(figures)
}

fn measure_system(system: &'static str, figures: &mut Figures) -> Result<(), String> {
    let mut add = |row, value| figures.add(system, row, value);
    let mut broker = match system {
        POSTGRESQL => return inserts(&mut add),
        KAFKA => Broker::prepare(Kind::Kafka, &SETTINGS).in_jvm(SHIPPED_JVM),
        GOFKA => Broker::prepare(Kind::Gofka, &SETTINGS),
        _ => Broker::prepare(Kind::Gofka, &[SETTINGS[0], ("durability", "page-cache")]),
    };
    let loads = Loads::start(&mut broker, SECONDS)?;
    all_loads(&loads, &mut add)?;
    if system == KAFKA {
        // The same process serves for both columns, because its warm-up takes minutes.
        let setting = ["--set", "log.flush.interval.messages=1"];
        Load::spawn("configure", &loads.bootstrap, &setting)?.seen()?;
        all_loads(&loads, &mut |row, value| figures.add(KAFKA_SYNCED, row, value))?;
    }
    broker.kill();
    Ok(())
}

/// The busier load of each kind comes first, because it warms a JVM faster.
fn all_loads(loads: &Loads, add: Add<'_>) -> Result<(), String> {
    for clients in [32, 1] {
        for run in loads.measure(Load::spawn_go, "single-writes", clients, RUNS)? {
            add(Row::SingleRate(clients), run.per_second);
            add(Row::SingleCpu(clients), run.cpu_micros);
        }
    }
    let producers: [(&str, Spawn, u32); 3] = [
        ("franz-go", Load::spawn_go, 16),
        ("franz-go", Load::spawn_go, 1),
        ("librdkafka", Load::spawn, 1),
    ];
    for (library, spawn, clients) in producers {
        for run in loads.measure(spawn, "transactions", clients, RUNS)? {
            add(Row::Transactions(library, clients), run.per_second);
        }
    }
    for clients in [16, 1] {
        let mut java = loads.spawn(Load::spawn_java, "transactions", clients)?;
        for run in warm::settled(&loads.pids, RUNS, || loads.next_result(&mut java).map(Some))? {
            add(Row::Transactions("Java", clients), run.per_second);
        }
    }
    let mut services = loads.spawn(Load::spawn_go, "services", 1)?;
    // The first period includes the records from before the groups had formed.
    services.line()?;
    let period = || {
        let run = loads.next_result(&mut services)?;
        Ok((run.per_second >= DELIVERIES_MIN).then_some(run.cpu_micros))
    };
    // Together, they cover a trim of the journal.
    let periods = warm::settled(&loads.pids, 8, period)?;
    add(Row::DeliveryCpu, periods.iter().sum::<f64>() / periods.len() as f64);
    drop(services);
    for run in loads.measure(Load::spawn_go, "relay", 1, RUNS)? {
        add(Row::Relay, run.seen.number("p50_ms")?);
    }
    Ok(())
}

fn inserts(add: Add<'_>) -> Result<(), String> {
    let server = Postgresql::start().map_err(|cause| format!("cannot start it: {cause}"))?;
    for clients in [32, 1] {
        for _ in 0..RUNS {
            let (rate, cpu_micros) = server.insert(clients, SECONDS)?;
            add(Row::SingleRate(clients), rate);
            add(Row::SingleCpu(clients), cpu_micros);
        }
    }
    Ok(())
}
