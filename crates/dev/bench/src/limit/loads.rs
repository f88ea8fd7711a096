//! The rows of `cargo xtask limit`: which load runs on which nodes, and what is reported.

use compat_tests::recovery::drive::FileSystem;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setup {
    OneNode,
    /// With three replicas, all on the brokers' one core.
    ThreeNodes,
    /// One node on a drive with the limits of a usual cloud disk.
    CloudDisk(FileSystem),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    Small,
    Spread,
    Usual,
    /// The usual requests from one connection.
    OneProducer,
    Large,
    /// The usual load, from idempotent producers with JSON records.
    Json,
    /// The same in compressed batches.
    Zstd,
    /// Of ordinary clients, which wait for each commit.
    Transactions,
    Fetch,
    FetchFromDisk,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Metric {
    Records,
    Bytes,
    Commits,
    /// The bytes that the device gets for each byte of a batch.
    Written,
    Cpu,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) setup: Setup,
    pub(super) load: Load,
    pub(super) metric: Metric,
}

/// What the producers of a load send.
pub(super) struct Shape {
    pub(super) connections: u32,
    pub(super) partitions: u32,
    /// In the batch of each partition.
    pub(super) records: u32,
}

impl Setup {
    pub(super) const ALL: [Self; 4] = [
        Self::OneNode,
        Self::ThreeNodes,
        Self::CloudDisk(FileSystem::Ext4),
        Self::CloudDisk(FileSystem::Xfs),
    ];

    fn name(self) -> &'static str {
        match self {
            Self::OneNode => "One node",
            Self::ThreeNodes => "Three nodes",
            Self::CloudDisk(FileSystem::Ext4) => "Cloud disk with ext4",
            Self::CloudDisk(FileSystem::Xfs) => "Cloud disk with XFS",
        }
    }

    fn rows(self) -> Vec<(Load, Metric)> {
        let mut rows = vec![
            (Load::Small, Metric::Records),
            (Load::Spread, Metric::Bytes),
            (Load::Large, Metric::Bytes),
            (Load::Usual, Metric::Bytes),
        ];

        match self {
            Self::OneNode => rows.extend([
                (Load::Usual, Metric::Written),
                (Load::OneProducer, Metric::Bytes),
                (Load::Json, Metric::Records),
                (Load::Zstd, Metric::Records),
                (Load::Transactions, Metric::Commits),
                (Load::Fetch, Metric::Cpu),
                (Load::FetchFromDisk, Metric::Cpu),
            ]),
            Self::CloudDisk(_) => {
                rows.extend([(Load::Usual, Metric::Written), (Load::OneProducer, Metric::Bytes)]);
            }
            Self::ThreeNodes => {}
        }
        rows
    }
}

impl Load {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Small => "small",
            Self::Spread => "spread",
            Self::Usual => "usual",
            Self::OneProducer => "one producer",
            Self::Large => "large",
            Self::Json => "idempotent JSON",
            Self::Zstd => "idempotent JSON with zstd",
            Self::Transactions => "transactions",
            Self::Fetch => "Fetch from the page cache",
            Self::FetchFromDisk => "Fetch from disk",
        }
    }

    pub(super) fn shape(self) -> Shape {
        let (connections, partitions, records) = match self {
            Self::Small => (16, 1, 1),
            Self::Spread => (8, 100, 1),
            Self::Transactions => (16, 6, 1),
            Self::Large => (2, 1, 3_800),
            Self::OneProducer => (1, 12, 62),
            Self::Usual | Self::Json | Self::Zstd | Self::Fetch | Self::FetchFromDisk => {
                (4, 12, 62)
            }
        };
        Shape { connections, partitions, records }
    }
}

impl Row {
    pub(super) fn all() -> Vec<Self> {
        let of_setup = |setup: Setup| {
            setup.rows().into_iter().map(move |(load, metric)| Self { setup, load, metric })
        };
        Setup::ALL.into_iter().flat_map(of_setup).collect()
    }

    pub(super) fn label(self) -> String {
        let metric = match self.metric {
            Metric::Records => ": records",
            Metric::Bytes | Metric::Commits => "",
            Metric::Written => ": written for each byte",
            Metric::Cpu => ": CPU time per GB",
        };
        format!("{}, {}{metric}", self.setup.name(), self.load.name())
    }

    pub(super) fn unit(self) -> &'static str {
        match self.metric {
            Metric::Records => "k/s",
            Metric::Bytes => "MB/s",
            Metric::Commits => "/s",
            Metric::Written => "B",
            Metric::Cpu => "s",
        }
    }
}
