// The test helper of the npm package. tests/clients/dev.rs runs this file and checks its types.
'use strict'

const assert = require('node:assert/strict')
const { spawnSync } = require('node:child_process')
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
