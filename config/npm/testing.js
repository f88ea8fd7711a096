// Real Gofka brokers for tests, on `gofka dev`. `testing.d.ts` describes this module.
'use strict'

const { spawn } = require('node:child_process')
const { once } = require('node:events')
const readline = require('node:readline')
const { text } = require('node:stream/consumers')

const { findBinary } = require('./binary.js')
const { connectFaults, TIMEOUT_MS } = require('./faults.js')

// No fault applies to this client ID, and its requests are not part of the activity.
const OWN_CLIENT = '-Xclient.id=gofka-dev'

const pairs = (flag, values = {}) => Object.entries(values).map(([k, v]) => `--${flag}=${k}=${v}`)
const toJson = (data) =>
  data instanceof Uint8Array ? { hex: Buffer.from(data).toString('hex') } : (data ?? null)
const fromJson = (data) =>
  data === null ? null : typeof data === 'string' ? Buffer.from(data) : Buffer.from(data.hex, 'hex')

function flagsOf({ nodes, seed, kafkaVersion, chaos, tls, autoCreate, settings, ...unknown }) {
  if (Object.keys(unknown).length > 0) {
    throw new TypeError(`startBroker has no option ${Object.keys(unknown).join(', ')}`)
  }
  const values = Object.entries({ nodes, seed, 'kafka-version': kafkaVersion, chaos })
  return [
    ...values.filter(([, value]) => value !== undefined).map(([name, it]) => `--${name}=${it}`),
    ...(tls ? ['--tls'] : []),
    ...(autoCreate === false ? ['--no-auto-create'] : []),
    ...pairs('set', settings),
  ]
}

/** The helpers that run `gofka` commands against a broker. */
function commands(binary, ready) {
  const user = ready.users[ready.client_config['sasl.username']]
  const connection = ['-b', ready.bootstrap_servers]
  connection.push(...(user ? ['--command-config', user.settings] : []))

  async function run(args, input = '') {
    const end = args.includes('--') ? args.indexOf('--') : args.length
    const variables = Object.entries(process.env).filter(([name]) => !name.startsWith('GOFKA_'))
    const words = [...args.slice(0, end), ...connection, ...args.slice(end)]
    const child = spawn(binary, words, { env: Object.fromEntries(variables) })
    // A command that fails does not read its input.
    child.stdin.on('error', () => {}).end(input)
    const ending = [text(child.stdout), text(child.stderr), once(child, 'close')]
    const [output, errors, [status]] = await Promise.all(ending)
    if (status !== 0) {
      throw new Error(errors.trim())
    }
    return output
  }

  return {
    run,
    async createTopic(name, { partitions = 1, config } = {}) {
      const flags = [`--partitions=${partitions}`, ...pairs('config', config)]
      await run(['topic', 'create', ...flags, '--', name])
    },
    async produce(topic, values, { key, partition } = {}) {
      const lines = values.map((it) => JSON.stringify({ key: toJson(key), value: toJson(it) }))
      const flags = partition === undefined ? [] : [`--partition=${partition}`]
      await run(['produce', '--input=json', OWN_CLIENT, ...flags, '--', topic], lines.join('\n'))
    },
    async records(topic) {
      const output = await run(['consume', '--to=end', '--output=json', OWN_CLIENT, '--', topic])
      const records = output.split('\n').filter(Boolean).map((line) => {
        const { partition, offset, timestamp, ...data } = JSON.parse(line)
        const headers = data.headers.map(([name, value]) => [name, fromJson(value)])
        const [key, value] = [data.key, data.value].map(fromJson)
        return { partition, offset, timestamp, key, value, headers }
      })
      return records.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
    },
    async waitForNoLag(group, { timeoutMs = TIMEOUT_MS } = {}) {
      await run(['group', 'lag', `--wait=${timeoutMs}ms`, '--', group])
    },
  }
}

async function startBroker(options = {}) {
  const binary = process.env.GOFKA_BIN || findBinary()
  // In its own session, it survives a kill of this process group long enough to clean up.
  const child = spawn(binary, ['dev', '--stop-on-eof', ...flagsOf(options)], { detached: true })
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
    child.kill()
    await closed
  }
  const users = Object.entries(ready.users)
  return {
    bootstrapServers: ready.bootstrap_servers,
    brokers: ready.nodes.map((node) => node.address),
    registryUrl: ready.registry,
    consoleUrl: ready.http,
    clientConfig: ready.client_config,
    passwords: Object.fromEntries(users.map(([name, user]) => [name, user.password])),
    faults: connectFaults(ready.faults),
    log: () => log,
    stop,
    ...commands(binary, ready),
  }
}

module.exports = { startBroker }
