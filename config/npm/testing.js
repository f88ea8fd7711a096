// Real Gofka brokers for tests, on `gofka dev`. `testing.d.ts` describes this module.
'use strict'

const { spawn } = require('node:child_process')
const { once } = require('node:events')
const net = require('node:net')
const readline = require('node:readline')
const { text } = require('node:stream/consumers')
const { setTimeout: sleep } = require('node:timers/promises')

const { findBinary } = require('./binary.js')
const {
  connectFaults,
  refuseOptions,
  warnAboutOptions,
  HANG_LIMIT_MS,
  TIMEOUT_MS,
} = require('./faults.js')

// No fault applies to this client ID, and its requests are not part of the activity.
const OWN_CLIENT = '-Xclient.id=gofka-dev'

const pairs = (flag, values = {}) => Object.entries(values).map(([k, v]) => `--${flag}=${k}=${v}`)
const toJson = (data) =>
  data instanceof Uint8Array ? { hex: Buffer.from(data).toString('hex') } : (data ?? null)
const fromJson = (data) =>
  data === null ? null : typeof data === 'string' ? Buffer.from(data) : Buffer.from(data.hex, 'hex')

const hasChaos = (flags) => flags.some((flag) => flag.startsWith('--chaos'))

function flagsOf({ nodes, seed, kafkaVersion, chaos, tls, autoCreate, settings, ...others }) {
  const { chaosKinds = [], chaosTopics = [], chaosGroups = [], ...unknown } = others
  refuseOptions('startBroker', unknown)
  const limits = Object.entries({ kinds: chaosKinds, topics: chaosTopics, groups: chaosGroups })
  const values = Object.entries({ nodes, seed, 'kafka-version': kafkaVersion, chaos })
  const given = values.filter(([, value]) => (value ?? false) !== false)
  return [
    ...given.map(([name, value]) => (value === true ? `--${name}` : `--${name}=${value}`)),
    ...limits.flatMap(([name, words]) => [words].flat().map((word) => `--chaos-${name}=${word}`)),
    ...(tls ? ['--tls'] : []),
    ...(autoCreate === false ? ['--no-auto-create'] : []),
    ...pairs('set', settings),
  ]
}

function toRecord({ partition, offset, timestamp, ...data }) {
  const headers = data.headers.map(([name, value]) => [name, fromJson(value)])
  const [key, value] = [data.key, data.value].map(fromJson)
  return { partition, offset, timestamp, key, value, headers }
}

/** Like `JSON.parse`, but an integer that a number cannot hold exactly becomes a string. */
function parseJson(json) {
  const isUnsafe = (token) => /^-?[1-9]\d*$/.test(token) && !Number.isSafeInteger(Number(token))
  const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
  const parsed = JSON.parse(json)
  return /\d{16}/.test(json)
    ? JSON.parse(json.replace(stringOrNumber, (token) => (isUnsafe(token) ? `"${token}"` : token)))
    : parsed
}

function decoded(row) {
  if ('value_schema_id' in row || row.value === null) {
    return row.value
  }
  try {
    return parseJson(row.value)
  } catch {
    const value = `the value at offset ${row.offset} of ${row.topic}-${row.partition}`
    throw new Error(`${value} has no schema and is not JSON; records() returns its bytes`)
  }
}

/** The milliseconds that are left before each attempt. The last attempt has none. */
async function* attempts(timeoutMs) {
  // Fake timers leave this clock alone.
  const end = process.uptime() * 1000 + timeoutMs
  for (let left = timeoutMs; left > 0; left = end - process.uptime() * 1000) {
    yield Math.round(left)
    await sleep(100)
  }
  yield 0
}

/** Runs `gofka` commands against the broker that `dev.ready` describes. */
function commandLine(binary, dev) {
  async function run(args, input = '', { timeoutMs = HANG_LIMIT_MS, ...unknown } = {}) {
    refuseOptions('run', unknown)
    const user = dev.ready.users[dev.ready.client_config['sasl.username']]
    const connection = ['-b', dev.ready.bootstrap_servers]
    connection.push(...(user ? ['--command-config', user.settings] : []))
    const end = args.includes('--') ? args.indexOf('--') : args.length
    const variables = Object.entries(process.env).filter(([name]) => !name.startsWith('GOFKA_'))
    const words = [...args.slice(0, end), ...connection, ...args.slice(end)]
    const env = { ...Object.fromEntries(variables), GOFKA_TEST_HELPER: 'node' }
    const child = spawn(binary, words, { env, timeout: timeoutMs, killSignal: 'SIGKILL' })
    // A command that fails does not read its input.
    child.stdin.on('error', () => {}).end(input)
    const ending = [text(child.stdout), text(child.stderr), once(child, 'close')]
    const [output, errors, [status]] = await Promise.all(ending)
    if (status !== 0) {
      const late = child.killed ? `gofka ${args[0]} has not ended after ${timeoutMs} ms. ` : ''
      throw new Error(`${late}${errors}`.trim())
    }
    return output
  }

  /** Runs a command of the helper itself, which prints lines of JSON or nothing. */
  async function rows(args, input, options) {
    return (await run(args, input, options)).split('\n').filter(Boolean).map(parseJson)
  }

  return { run, rows }
}

/** Reads topics as a `read_committed` consumer sees them now. */
function topicReader(rows) {
  async function exists(topic) {
    const topics = await rows(['topic', 'list', '--internal', '--output=json'])
    return topics.some((row) => row.topic === topic)
  }

  /** Leaves out those that have ended and only lack their markers, which follow soon. */
  async function openTransactions(topic) {
    const listed = await rows(['transaction', 'list', '--output=json'])
    const ongoing = listed.filter((row) => row.state === 'Ongoing').map((row) => row.producer_id)
    const found = await rows(['transaction', 'describe-producers', '--output=json', '--', topic])
    return found.filter((row) => row.start_offset !== null && ongoing.includes(row.producer_id))
  }

  async function readableEnds(topic) {
    if (!(await exists(topic))) {
      return []
    }
    // The ends come first: a transaction that begins later lies behind them.
    const partitions = await rows(['topic', 'describe', '--output=json', '--', topic])
    if (partitions.some((row) => row.high_watermark === null)) {
      throw new Error(`a partition of ${topic} has no leader; start its node`)
    }
    const ends = new Map(partitions.map((row) => [row.partition, row.high_watermark]))
    for (const row of await openTransactions(topic)) {
      ends.set(row.partition, Math.min(ends.get(row.partition), row.start_offset))
    }
    return [...ends].filter(([, end]) => end !== 0)
  }

  async function read(topic, ...flags) {
    const consume = (...limits) =>
      rows(['consume', '--output=json', OWN_CLIENT, ...flags, ...limits, '--', topic])
    let found = []
    try {
      found = await consume('--to=end', '--wait=0s')
    } catch {
      // A missing topic or a transaction may be the cause. Any other error occurs again.
      for (const [partition, end] of await readableEnds(topic)) {
        found = found.concat(await consume(`--partition=${partition}`, `--to=${end}`))
      }
    }
    return found.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
  }

  return { exists, openTransactions, read }
}

function topicHelpers(rows, producedTopics) {
  const { exists, openTransactions, read } = topicReader(rows)
  return {
    async createTopic(name, { partitions = 1, config, ...unknown } = {}) {
      warnAboutOptions('createTopic', unknown)
      const flags = [`--partitions=${partitions}`, ...pairs('config', config)]
      await rows(['topic', 'create', ...flags, '--', name])
    },
    async produce(topic, values, { key, partition, headers = [], ...unknown } = {}) {
      warnAboutOptions('produce', unknown)
      const entries = Symbol.iterator in headers ? [...headers] : Object.entries(headers)
      const shared = { key: toJson(key), headers: entries.map(([name, it]) => [name, toJson(it)]) }
      const lines = values.map((value) => JSON.stringify({ ...shared, value: toJson(value) }))
      const flags = partition === undefined ? [] : [`--partition=${partition}`]
      await rows(['produce', '--input=json', OWN_CLIENT, ...flags, '--', topic], lines.join('\n'))
      producedTopics.add(topic)
    },
    records: async (topic) => (await read(topic)).map(toRecord),
    decodedValues: async (topic) => (await read(topic, '--decode')).map(decoded),
    async waitForRecords(topic, count = 1, { timeoutMs = TIMEOUT_MS, ...unknown } = {}) {
      refuseOptions('waitForRecords', unknown)
      let found = []
      for await (const left of attempts(timeoutMs)) {
        try {
          found = await read(topic)
        } catch (cause) {
          if (left > 0) {
            continue // A node may be restarting.
          }
          throw new Error(`after ${timeoutMs} ms, cannot read ${topic}: ${cause.message}`, { cause })
        }
        if (found.length >= count) {
          return found.map(toRecord)
        }
      }
      let why = `has ${found.length} of ${count} records`
      if (!(await exists(topic))) {
        why = 'does not exist'
      } else if ((await openTransactions(topic)).length > 0) {
        why += ', and an open transaction hides later ones'
      }
      throw new Error(`after ${timeoutMs} ms, topic ${topic} ${why}`)
    },
  }
}

function groupHelpers(rows, producedTopics) {
  const { exists, read } = topicReader(rows)

  async function unread(group, topics) {
    for (const topic of topics) {
      if (!(await exists(topic))) {
        return `topic ${topic} does not exist`
      }
      if ((await read(topic, '--count=1')).length > 0) {
        return `group ${group} has not committed any offset in ${topic}`
      }
    }
    return null
  }

  async function waitForNoLag(group, { topics, timeoutMs = TIMEOUT_MS, ...unknown } = {}) {
    warnAboutOptions('waitForNoLag', unknown)
    const end = process.uptime() * 1000 + timeoutMs
    let why
    for await (const left of attempts(timeoutMs)) {
      const args = ['group', 'lag', `--wait=${left}ms`, '--output=json', '--', group]
      let lag
      try {
        lag = await rows(args, '', { timeoutMs: left + HANG_LIMIT_MS })
      } catch (error) {
        if (process.uptime() * 1000 < end) {
          continue // The command does not wait for its first connection.
        }
        throw error
      }
      const isUnknown = (topic) => !lag.some((row) => row.topic === topic)
      const others = (topics ?? [...producedTopics]).filter(isUnknown)
      why = topics ? await unread(group, others) : null
      if (why === null) {
        if (!topics && others.length > 0) {
          const advice = 'pass the topics that it must read to waitForNoLag as { topics: [...] }'
          process.emitWarning(`group ${group} has never read ${others.join(', ')}; ${advice}`)
        }
        return
      }
    }
    throw new Error(`after ${timeoutMs} ms, ${why}`)
  }

  return { waitForNoLag }
}

async function startDev(binary, flags) {
  const env = { ...process.env, GOFKA_TEST_HELPER: 'node' }
  // In its own session, it survives a kill of this process group long enough to clean up.
  const child = spawn(binary, ['dev', '--stop-on-eof', ...flags], { detached: true, env })
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (chunk) => (log += chunk))
  const closed = once(child, 'close')
  const [line] = await Promise.race([once(readline.createInterface(child.stdout), 'line'), closed])
  if (typeof line !== 'string') {
    throw new Error(`gofka dev did not start: ${log.trim()}`)
  }
  // A broker that a test has not stopped must not keep the test runner alive.
  const handles = [child, child.stdin, child.stdout, child.stderr]
  handles.forEach((handle) => handle.unref())
  const ready = JSON.parse(line)
  const stop = async () => {
    handles.forEach((handle) => handle.ref())
    const wasRunning = child.kill()
    await closed
    // A failed test can only be repeated with the seed.
    if (wasRunning && hasChaos(flags)) {
      process.stderr.write(log)
    }
  }
  const hasEnded = () => child.exitCode !== null || child.signalCode !== null
  // It may have requests that created the seed's users.
  await connectFaults(ready.faults).clearActivity()
  return { ready, stop, hasEnded, log: () => log }
}

function addressesOf(ready) {
  const users = Object.entries(ready.users)
  return {
    bootstrapServers: ready.bootstrap_servers,
    brokers: ready.nodes.map((node) => node.address),
    registryUrl: ready.registry,
    consoleUrl: ready.http,
    clientConfig: ready.client_config,
    passwords: Object.fromEntries(users.map(([name, user]) => [name, user.password])),
    faults: connectFaults(ready.faults),
  }
}

async function listens(address) {
  const [host, port] = address.split(':')
  const socket = net.connect(Number(port), host)
  const isConnected = await once(socket, 'connect').then(() => true, () => false)
  socket.destroy()
  return isConnected
}

async function reviveNodes(faults, nodes) {
  for (const { id } of nodes) {
    await faults.resume(id).catch(() => {}) // It is not paused.
  }
  for (const { id, address } of nodes) {
    try {
      await faults.start(id)
    } catch (error) {
      if (!(await listens(address))) {
        throw error
      }
    }
  }
}

async function startBroker(options = {}) {
  const binary = process.env.GOFKA_BIN || findBinary()
  const flags = flagsOf(options)
  const dev = await startDev(binary, flags)
  const { run, rows } = commandLine(binary, dev)
  const producedTopics = new Set()
  const broker = {
    ...addressesOf(dev.ready),
    ...topicHelpers(rows, producedTopics),
    ...groupHelpers(rows, producedTopics),
    run,
    log: () => dev.log(),
    stop: () => dev.stop(),
    async reset() {
      if (dev.hasEnded()) {
        Object.assign(dev, await startDev(binary, flags))
        Object.assign(broker, addressesOf(dev.ready))
      }
      await broker.faults.clear()
      if (hasChaos(flags)) {
        await broker.faults.resetChaos()
      }
      await reviveNodes(broker.faults, dev.ready.nodes)
      await broker.faults.clearActivity()
      producedTopics.clear()
    },
  }
  return broker
}

module.exports = { startBroker }
