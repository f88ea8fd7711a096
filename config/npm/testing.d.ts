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
  /** Injects faults, from this seed or from a random one. `stop()` prints them and the seed. */
  chaos?: number | boolean
  /** Limits `chaos` to these kinds of faults, such as `['lost-ack', 'rebalance']`. */
  chaosKinds?: string[]
  chaosTopics?: string[]
  chaosGroups?: string[]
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
  /**
   * Starts the nodes that are down or paused, and clears the rules and the activity.
   * Chaos starts again with its seed.
   * After `stop()`, it starts a new broker, with other addresses and without the old data.
   */
  reset(): Promise<void>
  /** Runs a `gofka` command against this broker, and returns its output. */
  run(args: string[], input?: string, options?: { timeoutMs?: number }): Promise<string>
  createTopic(name: string, options?: { partitions?: number; config?: Settings }): Promise<void>
  /** Writes a record for each value, each with this key and these headers. */
  produce(topic: string, values: Data[], options?: ProduceOptions): Promise<void>
  /**
   * What a `read_committed` consumer can read now, ordered by partition and offset.
   * A partition ends at its first open transaction. A topic that does not exist has no records.
   */
  records(topic: string): Promise<KafkaRecord[]>
  /**
   * The values of `records`, decoded with their schemas in the registry, or else as JSON.
   * An integer beyond `Number.MAX_SAFE_INTEGER` becomes a string.
   */
  decodedValues(topic: string): Promise<unknown[]>
  /** Waits until `records` has at least `count` records (by default 1), and returns all of them. */
  waitForRecords(
    topic: string,
    count?: number,
    options?: { timeoutMs?: number },
  ): Promise<KafkaRecord[]>
  /**
   * Waits until the group has committed all records of `topics`, of those in which it has offsets,
   * and of those that its members subscribe to. Without `topics`, it warns if `produce` has written
   * to any other topic.
   */
  waitForNoLag(group: string, options?: { topics?: string[]; timeoutMs?: number }): Promise<void>
}

export interface ProduceOptions {
  key?: Data
  partition?: number
  /** A list of pairs can repeat a name. */
  headers?: { [name: string]: Data } | [string, Data][]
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
  /** How many faults `chaos` has injected since its start or its last reset. */
  chaosHits(): Promise<number>
  /** Stops the faults of `chaos`, and waits until a node that it has stopped is back. */
  pauseChaos(): Promise<void>
  resumeChaos(): Promise<void>
  /** Starts `chaos` again with its seed, as if no client had sent a request. */
  resetChaos(): Promise<void>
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
  subject?: string
  clientId?: string
  node?: number
  error?: string | number
  delayMs?: number
  disconnect?: boolean
  loseResponse?: boolean
  throttleMs?: number
  rebalance?: boolean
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
