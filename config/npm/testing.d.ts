// Real Gofka brokers for tests, with faults on demand. Works with any Kafka client library.
/// <reference types="node" />

/** Starts `gofka dev`. The broker and its data go away at `stop()`, or when this process ends. */
export function startBroker(options?: BrokerOptions): Promise<Broker>

export type Settings = { [name: string]: string | number | boolean }

/** The flags of `gofka dev`. */
export interface BrokerOptions {
  nodes?: number
  /** The path of a file with topics, schemas, users and records. */
  seed?: string
  autoCreate?: boolean
  tls?: boolean
  kafkaVersion?: string
  /** The seed of the faults to keep injecting. */
  chaos?: number
  settings?: Settings
}

export interface Broker {
  bootstrapServers: string
  /** The addresses of the nodes, from node 1 on. */
  brokers: string[]
  registryUrl: string
  consoleUrl: string
  /** Everything that a client needs to connect, by librdkafka's names. */
  clientConfig: { [name: string]: string }
  passwords: { [user: string]: string }
  faults: Faults
  /** The warnings and errors of the nodes so far, and the faults of `chaos`. */
  log(): string
  stop(): Promise<void>
  /** Runs a `gofka` command against this broker, and returns its output. */
  run(args: string[], input?: string): Promise<string>
  createTopic(name: string, options?: { partitions?: number; config?: Settings }): Promise<void>
  /** Writes a record for each value. No fault applies. */
  produce(topic: string, values: Data[], options?: { key?: Data; partition?: number }): Promise<void>
  /** The committed records, ordered by partition and offset. No fault applies. */
  records(topic: string): Promise<KafkaRecord[]>
  /** Waits until the group has committed all records of its topics. */
  waitForNoLag(group: string, options?: { timeoutMs?: number }): Promise<void>
}

export type Data = string | Uint8Array | null

export interface KafkaRecord {
  partition: number
  offset: number
  timestamp: number
  key: Buffer | null
  value: Buffer | null
  headers: [string, Buffer | null][]
}

/** The commands of `gofka fault`. An action returns what it has changed, a sentence each. */
export interface Faults {
  url: string
  /** Adds a rule with exactly one effect. It fires once, unless told otherwise. */
  add(rule: RuleSpec): Promise<Rule>
  /** Removes all rules. */
  clear(): Promise<void>
  activity(): Promise<Activity>
  clearActivity(): Promise<void>
  /** Starts a rebalance of one group, or of all groups. */
  rebalance(group?: string): Promise<string[]>
  /** Removes the members with this member ID or client ID, or all members. */
  expel(group: string, member?: string): Promise<string[]>
  /** Fences a transactional producer, and aborts its transaction. */
  fence(transactionalId: string): Promise<string[]>
  moveLeader(selection?: { topic?: string; partition?: number; to?: number }): Promise<string[]>
  moveCoordinator(
    selection: ({ group: string } | { transactionalId: string }) & { to?: number },
  ): Promise<string[]>
  kill(node: number): Promise<string[]>
  /** Shuts a node down cleanly. */
  stop(node: number): Promise<string[]>
  start(node: number): Promise<string[]>
  restart(node: number): Promise<string[]>
  /** Freezes a node: its connections stay open, but nothing responds. */
  pause(node: number): Promise<string[]>
  resume(node: number): Promise<string[]>
  runRetention(topic: string): Promise<string[]>
  compact(topic: string): Promise<string[]>
}

/** The flags of `gofka fault add`. */
export interface RuleSpec {
  api?: string
  topic?: string
  partition?: number
  group?: string
  transactionalId?: string
  clientId?: string
  node?: number
  error?: string
  delayMs?: number
  disconnect?: boolean
  loseResponse?: boolean
  throttleMs?: number
  times?: number
  always?: boolean
  rate?: number
  seed?: number
  skip?: number
}

export interface Rule {
  id: number
  /** How often the rule has fired so far. */
  hits(): Promise<number>
  /** Waits until the rule has fired this often. Clients retry most faults silently. */
  wait(options?: { hits?: number; timeoutMs?: number }): Promise<void>
  remove(): Promise<void>
}

/** What clients have done. The lists have the oldest entry first. */
export interface Activity {
  requests: { clientId: string; api: string; count: number }[]
  commits: {
    clientId: string
    group: string
    topic: string
    partition: number
    offset: number
    /** Set if the offset only counts when this producer commits its transaction. */
    transactionalId: string | null
  }[]
  errors: { clientId: string; api: string; node: number; error: string; rule: number | null }[]
  /** How many entries are missing because a list was full. */
  dropped: number
}
