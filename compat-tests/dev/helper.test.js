// The test helper of the npm package. tests/clients/dev.rs runs this file and checks its types.
'use strict'

const assert = require('node:assert/strict')
const { spawn, spawnSync } = require('node:child_process')
const { once } = require('node:events')
const path = require('node:path')
const readline = require('node:readline')
const { test } = require('node:test')

const { startBroker } = require('../../config/npm/testing.js')

test('records, rules and the activity', async (t) => {
  const broker = await startBroker({ autoCreate: false, settings: { 'num.partitions': 2 } })
  t.after(broker.stop)
  await broker.createTopic('orders', { config: { 'cleanup.policy': 'compact,delete' } })
  await broker.produce('orders', ['a', Uint8Array.of(255)], { key: 'k', partition: 0 })
  const values = async () => (await broker.records('orders')).map((record) => record.value)
  assert.deepEqual(await values(), [Buffer.from('a'), Buffer.of(255)])

  const rule = await broker.faults.add({ api: 'Fetch', clientId: 'gofka', delayMs: 1, times: 1 })
  await assert.rejects(rule.wait({ timeoutMs: 1 }), /has 0 of 1 hits/)
  await broker.run(['consume', 'orders', '--group=billing', '--count=2'])
  await broker.waitForNoLag('billing')
  assert.equal(await rule.hits(), 1)
  await rule.remove()
  const { commits } = await broker.faults.activity()
  assert.deepEqual([commits[0].clientId, commits.at(-1)?.offset], ['gofka', 2])
  await Promise.all([broker.faults.clear(), broker.faults.clearActivity()])

  await broker.faults.compact('orders')
  await broker.faults.runRetention('orders')
  assert.deepEqual(await values(), [Buffer.of(255)])
  await assert.rejects(broker.faults.expel('billing', 'x'), /has no member with/)
  await assert.rejects(broker.faults.fence('payments'), /no producer has used/)
  assert.deepEqual(await broker.faults.rebalance(), [])
})

test('a cluster with TLS', async (t) => {
  const { faults, ...cluster } = await startBroker({ nodes: 3, tls: true })
  t.after(cluster.stop)
  assert.equal(cluster.clientConfig['sasl.password'], cluster.passwords.dev)
  await cluster.createTopic('orders')
  await cluster.produce('orders', ['a'])
  await faults.moveLeader({ topic: 'orders', to: 2 })
  assert.match((await faults.moveCoordinator({ transactionalId: 'payments' }))[0], /__transaction/)
  const { pause, resume, kill, start, stop, restart } = faults
  for (const action of [pause, resume, kill, start, stop, restart]) {
    assert.match((await action(2))[0], /^node 2 /)
  }
  assert.equal((await cluster.records('orders')).length, 1)
})

test('a failed start says why', async () => {
  await assert.rejects(startBroker({ kafkaVersion: '1.0' }), /give a Kafka release/)
})

test('a broker that was not stopped does not keep Node.js running', () => {
  const helper = JSON.stringify(require.resolve('../../config/npm/testing.js'))
  const script = `require(${helper}).startBroker().then((it) => console.log(it.brokers[0]))`
  const done = spawnSync(process.execPath, ['-e', script], { encoding: 'utf8', timeout: 120_000 })
  assert.deepEqual([done.status, done.stdout.startsWith('127.0.0.1:')], [0, true])
})

const timeoutMs = 120_000
const seed = path.join(__dirname, 'helper_seed.toml')
// test_helpers.py runs the same commands with each option by itself.
const OPTIONS = [
  { kafkaVersion: '2.1', autoCreate: false, chaos: true },
  { nodes: 3, tls: true, settings: { 'num.partitions': 1 }, chaos: false },
]

for (const options of OPTIONS) {
  test(`the helpers with ${JSON.stringify(options)}`, async (t) => {
    const broker = await startBroker({ seed, ...options })
    t.after(broker.stop)
    assert.deepEqual((await broker.faults.activity()).requests, [])
    assert.deepEqual(await broker.records('missing'), [])
    await assert.rejects(broker.waitForRecords('missing', 1, { timeoutMs: 0 }), /does not exist/)

    const waiting = broker.waitForRecords('seeded', 3, { timeoutMs })
    const numbers = '[9007199254740993, 0.12345678901234568, "\\" 9007199254740993"]'
    await broker.produce('seeded', [numbers], { headers: { a: Uint8Array.of(255) } })
    await broker.produce('seeded', [null], { headers: [['b', 'x'], ['b', null]] })
    const headers = (await waiting).flatMap((record) => record.headers)
    assert.deepEqual(headers, [['a', Buffer.of(255)], ['b', Buffer.from('x')], ['b', null]])

    await broker.run(['group', 'reset', 'billing', '--topic=seeded', '--to=end'])
    await broker.createTopic('unread')
    const topics = ['seeded', 'unread']
    await broker.waitForNoLag('billing', { topics, timeoutMs })
    await broker.produce('unread', ['tea'])
    const refused = broker.waitForNoLag('billing', { topics, timeoutMs: 0 })
    await assert.rejects(refused, /has not committed any offset in unread/)
    const warn = t.mock.method(process, 'emitWarning', () => {})
    await broker.waitForNoLag('billing', { timeoutMs })
    assert.match(String(warn.mock.calls[0].arguments[0]), /has never read unread; /)

    await (options.tls ? broker.faults.pause(2) : broker.faults.kill(1))
    await broker.reset()
    const exact = ['9007199254740993', 0.12345678901234568, '" 9007199254740993']
    assert.deepEqual(await broker.decodedValues('seeded'), [{ hex: 7 }, exact, null])
    assert.equal(/--chaos \d+/.test(broker.log()), options.chaos)
  })
}

test('an open transaction, wrong calls, and a reset after a stop', async (t) => {
  const broker = await startBroker()
  t.after(broker.stop)
  assert.ok(process.env.PYTHON, 'set PYTHON to an interpreter that has confluent-kafka')
  const agent = spawn(process.env.PYTHON, [path.join(__dirname, 'agent.py')])
  t.after(() => agent.kill())
  const responses = readline.createInterface(agent.stdout)
  const tell = async (/** @type {string[]} */ ...lines) => {
    for (const line of lines) {
      agent.stdin.write(`${line}\n`)
      const signal = AbortSignal.timeout(timeoutMs)
      assert.match((await once(responses, 'line', { signal }))[0], /^ok/)
    }
  }
  const values = async () => (await broker.records('orders')).map((record) => String(record.value))
  await broker.produce('orders', ['a'])
  await tell(`producer ${broker.bootstrapServers} transactional`, 'begin', 'send orders b', 'flush')
  assert.deepEqual(await values(), ['a'])
  const waiting = broker.waitForRecords('orders', 2, { timeoutMs: 0 })
  await assert.rejects(waiting, /has 1 of 2 records, and an open transaction hides later ones/)
  await tell('commit-transaction')
  assert.deepEqual(await values(), ['a', 'b'])

  await assert.rejects(broker.decodedValues('orders'), /offset 0 of orders-0 has no schema/)
  await assert.rejects(broker.run(['consume', 'orders'], '', { timeoutMs: 100 }), /has not ended/)
  const ignored = new Promise((resolve) => process.once('warning', resolve))
  // @ts-expect-error: the name is misspelled.
  await broker.createTopic('misspelled', { partition: 2 })
  assert.match((await ignored).message, /has no option partition/)

  await broker.stop()
  await broker.reset()
  assert.deepEqual(await values(), [])
})
