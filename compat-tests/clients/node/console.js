// The web console in a real Chromium: what it shows of a shop's topics and groups, that records
// which would like to be code stay text, and that nothing is asked elsewhere.
//
// node console.js BOOTSTRAP HTTP PICTURES, where PICTURES is a folder; CHROMIUM names the browser,
// PYTHON an interpreter with confluent-kafka, and GOFKA the program.
'use strict'

const assert = require('assert/strict')
const { execFileSync, spawn } = require('child_process')
const { once } = require('events')
const net = require('net')
const path = require('path')
const { Cluster, until } = require('./cluster')
const { operates } = require('./console-operations')
const { usesSchemas } = require('./console-schemas')
const { Visitor, close, exitWith, launch, steps } = require('./console-visitor')

const [bootstrap, http, pictures] = process.argv.slice(2)
// Sets a variable of the page wherever it is taken for HTML.
const CODE = '<script>hacked = 1</script><img src=x onerror="hacked = 1">'
const LARGE = 'large '.repeat(170000)

const cluster = new Cluster(bootstrap, 'console')

async function produce(topic, partitions, messages) {
  await cluster.createReady(topic, partitions)
  await (await cluster.producer()).send({ topic, messages })
}

// A member that stays in its group, which has read up to these offsets.
async function member(groupId, clientId, topic, offsets) {
  const consumer = await cluster.connected(cluster.client({}, clientId).consumer({ groupId }))
  const joined = new Promise((done) => consumer.on(consumer.events.GROUP_JOIN, done))
  await consumer.subscribe({ topics: [topic] })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  await joined
  await consumer.commitOffsets(offsets.map((offset, partition) =>
    ({ topic, partition, offset: String(offset) })))
  return consumer
}

async function openShop() {
  const order = (i) => ({ order: 48213 + i, item: ['tea', 'cups', 'kettle'][i % 3],
    pieces: 1 + (i % 4), total: 4.5 * (1 + (i % 4)), currency: 'EUR' })
  for (const [topic, partitions] of [['orders', 3], ['payments', 3], ['shipments', 1]]) {
    await produce(topic, partitions, Array.from({ length: 240 }, (_, i) => ({
      key: `customer-${(i * 37) % 100}`,
      value: JSON.stringify(order(i)),
      partition: i % partitions,
      timestamp: String(Date.now() - (240 - i) * 7000),
      headers: { source: 'web' },
    })))
  }
  await member('billing', 'billing-1', 'orders', [80, 78, 71])
  await member('search', 'indexer', 'payments', [80, 80, 80])
  await (await member('mail', 'mailer', 'shipments', [120])).disconnect()
}

async function letStrangersIn() {
  await produce('strange', 1, [
    { key: CODE, value: CODE, headers: { [CODE]: CODE } },
    { key: 'binary', value: Buffer.from(Array.from({ length: 256 }, (_, i) => i)) },
    { key: 'json', value: '{"exact":12345678901234567890}' },
    { key: null, value: null },
  ])
  await produce('large', 1, [{ value: LARGE }])
  await member(CODE, CODE, 'strange', [1])
}

// A client that asks for more than its socket holds, and reads none of it.
async function deafReader(clientId, topic) {
  const int = (bytes, value) => Buffer.from(value.toString(16).padStart(2 * bytes, '0'), 'hex')
  const text = (value) => Buffer.concat([int(2, value.length), Buffer.from(value)])
  // Fetch 4, of a consumer: partition 0 from its beginning, without waiting.
  const fetch = Buffer.concat([int(2, 1), int(2, 4), int(4, 0), text(clientId), int(4, 0xffffffff),
    int(8, 0), int(4, 1 << 21), int(1, 0), int(4, 1), text(topic), int(4, 1), int(12, 0),
    int(4, 1 << 21)])
  const [host, port] = bootstrap.split(':')
  const socket = net.connect(port, host)
  socket.write(Buffer.concat(Array(64).fill([int(4, fetch.length), fetch]).flat()))
  await once(socket, 'readable')
  return socket
}

async function seesHowToBegin(visitor) {
  await visitor.page.goto(`${http}/`)
  await visitor.sees('No topics yet: echo hello | gofka produce greetings', 'all replicas in sync')
  await visitor.click('Groups', 'link', 'aside')
  await visitor.sees('No groups yet: gofka consume')
  await visitor.click('Schemas')
  await visitor.sees('No schemas yet', 'gofka schema register orders-value')
  await visitor.picture('no-schemas')
  await visitor.click('Security')
  await visitor.sees('No users yet')
  await visitor.click('ACLs')
  await visitor.sees('Authorization is disabled')
}

async function looksAround(visitor) {
  const { page } = visitor
  await visitor.click('Topics')
  await visitor.sees('orders', 'payments', 'shipments',
    /shipments\t1\t1\t240\t[\d.]+ KiB\t0\/s[^]*internal/)
  await visitor.picture('topics')
  await visitor.click('orders')
  await visitor.sees('50 messages, newest first', 'customer-43', '0/s')
  await page.locator('.value button').click()
  await visitor.sees('"order": 48452,', 'source')
  await visitor.picture('messages')
  await visitor.click('Partitions')
  await visitor.sees('3 partitions')
  await visitor.click('Settings')
  await visitor.sees('retention.ms', '7 d')
  await visitor.click('Groups', 'link', 'main')
  await visitor.sees('1 group', 'billing\tStable\tclassic\t11')
  await visitor.click('Groups', 'link', 'aside')
  await visitor.sees('billing', 'search', 'mail')
  await visitor.click('billing')
  await visitor.sees('Stable\nLag\n11\n', 'billing-1', 'orders-2', 'member joined')
  await visitor.picture('group')
  await visitor.click('Cluster')
  await visitor.sees('1 node', 'online', '1 disk', 'free of')
  await visitor.picture('cluster')
  await visitor.click('Node 0')
  await visitor.sees('Node 0', 'log.retention.hours', 'file or flag')
}

// Its member rejects one record, holds the last 40, and leaves when this process ends.
async function seesAShareGroup(visitor) {
  execFileSync(process.env.GOFKA, ['config', 'set', '-b', bootstrap, '--group', 'packers',
    'share.auto.offset.reset=earliest', 'share.record.lock.duration.ms=60000'])
  const worker = path.join(__dirname, '../queue/worker.py')
  spawn(process.env.PYTHON, [worker, bootstrap, 'packers', 'shipments', '7', '200'],
    { stdio: ['pipe', 'ignore', 'inherit'] })
  await visitor.click('Groups', 'link', 'aside')
  await visitor.sees('packers\tStable\tshare\t40')
  await visitor.click('packers')
  await visitor.sees('Stable\nLag\n40\n', 'shipments-0\t200\t240\t40\t40\t0\t0\t1\tworker',
    'member joined')
  await visitor.picture('queue')
  await visitor.click('Jobs and dead letters')
  await visitor.sees('40 jobs', /shipments\t0\t200\tlocked\t1/)
  await visitor.fillIn('Send dead letters back')
  await visitor.submit('Preview', 'has no errors.deadletterqueue.topic.name')
  await visitor.click('Cancel', 'button', 'dialog')
}

// One member of KIP-848 leaves 40 records, and the next stays until this process ends.
async function seesAGroupOfTheNewerProtocol(visitor) {
  const consume = ['consume', 'shipments', '-b', bootstrap, '-g', 'tracking',
    '-X', 'group.protocol=consumer', '-X', 'client.id=tracker']
  execFileSync(process.env.GOFKA, [...consume, '-n', '200'])
  await visitor.click('Groups', 'link', 'aside')
  await visitor.sees('tracking\tEmpty\tconsumer\t40')
  const reader = spawn(process.env.GOFKA, consume, { stdio: ['ignore', 'pipe', 'inherit'] })
  process.on('exit', () => reader.kill('SIGKILL'))
  await once(reader.stdout, 'data')
  await visitor.click('tracking')
  await visitor.sees('Stable\nLag', 'tracker\t127.0.0.1\tshipments-0', 'member left')
}

async function findsByKeyboard(visitor) {
  const { page } = visitor
  await visitor.click('Topics')
  await page.locator('input[name=filter]').fill('ship')
  await visitor.sees('1 of')
  // A button and the names of the columns come first.
  for (let i = 0; i < 9; i++) await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await visitor.sees('newest first')
  await page.focus('input[name=from]')
  await page.keyboard.type('beginning')
  await page.keyboard.press('Enter')
  await visitor.sees('oldest first', 'customer-37')
}

async function meetsStrangers(visitor) {
  const { page } = visitor
  await page.goto(`${http}/console/#/topics/strange`)
  await visitor.sees('4 messages', CODE, '256 bytes', 'null')
  await page.$$eval('.value button', (lines) => lines.forEach((line) => line.click()))
  await visitor.sees(`${CODE}\n${CODE}`, '000010  10 11 12', '"exact": 12345678901234567890')
  await page.goto(`${http}/console/#/topics/large`)
  await visitor.sees('1 message')
  await page.locator('.value button').click()
  await visitor.sees(LARGE.trim())
  await page.goto(`${http}/console/#/groups/${encodeURIComponent(CODE)}`)
  await visitor.sees(CODE, 'Stable\nLag\n3\n')
  assert.equal(await page.evaluate(() => typeof globalThis.hacked), 'undefined')
}

async function seesWhatWasSlow(visitor) {
  const { page } = visitor
  await visitor.click('Activity')
  await visitor.sees('Record throughput', 'B/s', 'p99 latency by stage', 'local',
    'mail 120, max 120', `${CODE} 3, max 3`)
  const isDeaf = (row) => ['Fetch v4', 'response send', CODE].every((part) => row.includes(part))
  await until('its fetch is listed', async () => (await visitor.text()).split('\n').some(isDeaf))
  const withLines = (figures) => figures.filter((figure) =>
    [...figure.querySelectorAll('path')].some((line) => line.getTotalLength() > 0)).length
  await until('each chart has a line', async () => (await page.$$eval('figure', withLines)) === 4)
  assert.equal(await page.evaluate(() => typeof globalThis.hacked), 'undefined')
  await visitor.picture('activity')
}

async function hearsWhatFails(visitor) {
  await visitor.page.goto(`${http}/console/#/topics/nothing`)
  await visitor.sees('nothing', 'Try again')
  await visitor.page.setOfflineMode(true)
  await visitor.click('Groups', 'link', 'aside')
  await visitor.sees('The broker does not respond')
  await visitor.page.setOfflineMode(false)
  await visitor.click('Try again', 'button')
  await visitor.sees('billing')
}

exitWith(async () => {
  const browser = await launch()
  const visitor = new Visitor(await browser.newPage(), http, pictures)
  await visitor.page.emulateTimezone('Europe/Berlin')
  // The strangers come early: the lag of their group is sampled meanwhile.
  await steps([seesHowToBegin, openShop, looksAround, letStrangersIn, seesAShareGroup,
    seesAGroupOfTheNewerProtocol, findsByKeyboard], visitor)
  const deaf = await deafReader(CODE, 'large')
  await steps([meetsStrangers], visitor)
  deaf.destroy()
  await steps([seesWhatWasSlow, usesSchemas, operates, hearsWhatFails], visitor, cluster)
  assert.deepEqual(visitor.complaints, [])
  await close(browser)
})
