// The part of `console.js` in which the visitor searches and makes changes: with the mouse, by
// keyboard and at phone width. It deletes the topics that it creates.
'use strict'

const assert = require('assert/strict')
const { once } = require('events')
const { createServer } = require('http')
const { until } = require('./cluster')
const { DESKTOP, steps } = require('./console-visitor')

const PHONE = { width: 375, height: 720, deviceScaleFactor: 2, isMobile: true }

async function search(visitor, text, field = '') {
  await visitor.page.locator('input[name=text]').fill(text)
  await visitor.page.select('select[name=in]', field)
  await visitor.click('Show', 'button')
}

/** Runs `steps` while `handle(request)` may take over requests to the API by returning true. */
async function intercepting({ page }, handle, steps) {
  // The page refreshes by itself, also while interception is being turned on or off.
  const isIntercepted = (request) => request.interceptResolutionState().action !== 'disabled'
  const listener = (request) => isIntercepted(request) && (handle(request) || request.continue())
  page.on('request', listener)
  await page.setRequestInterception(true)
  await steps()
  await page.setRequestInterception(false)
  page.off('request', listener)
}

async function searches(visitor) {
  await visitor.open('topics/orders')
  await search(visitor, 'KETTLE', 'value')
  await visitor.sees('Stopped', '50 matches in')
  await visitor.picture('search')
  // The step never ends, so that there is something to cancel.
  await intercepting(visitor, (request) => request.url().endsWith('/search'), async () => {
    await visitor.click('Continue', 'button')
    await visitor.sees('Searching')
    await visitor.click('Cancel', 'button')
    await visitor.sees('Stopped', '50 matches in')
  })
  await visitor.click('Continue', 'button')
  await visitor.sees('Finished', '80 matches in 240 of 240 messages')
  assert.equal(await visitor.page.$$eval('mark', (marks) => marks.length), 80)
}

async function seesOnlyCommittedMessages(visitor, cluster) {
  await cluster.createReady('ledger', 1)
  const producer = await cluster.producer({ transactionalId: 'ledger', idempotent: true })
  const entries = [['entry aborted', 'abort'], ['entry paid', 'commit'], ['entry open']]
  for (const [value, end] of entries) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'ledger', messages: [{ value }] })
    if (end) await transaction[end]()
  }
  await visitor.open('topics/ledger?text=entry')
  await visitor.sees('1 match in', 'entry paid', 'Partition 0: a transaction is open')
  await visitor.open('topics')
  await (await cluster.admin()).deleteTopics({ topics: ['ledger'] })
}

async function changesATopic(visitor) {
  await visitor.click('Topics')
  await visitor.fillIn('Create topic', { name: 'refunds', partitions: '2', settings: 'oops' })
  await visitor.submit('Create', 'Settings, line 1: expected NAME=VALUE')
  await visitor.enter({ settings: '\n retention.ms = 1d \n' })
  await visitor.submit('Create', 'Topic refunds was created')
  await visitor.click('refunds')
  await visitor.click('Follow live', 'button')
  await visitor.sees('Live', '0 new messages')
  const message = { key: 'order-1', value: '{"sum": 4.5', valueFormat: 'json', headers: 'by=ann' }
  await visitor.fillIn('Produce message', message)
  await visitor.submit('Produce', /Value: .*JSON/)
  await visitor.picture('produce')
  await visitor.enter({ value: '{"sum": 4.5}' })
  // The notice disappears after some seconds, which may be before the next refresh.
  await visitor.submit('Produce', 'at offset 0')
  await visitor.sees('1 new message', '{"sum": 4.5}')
  await visitor.picture('live')

  await visitor.click('Settings')
  await visitor.sees('86400000 1 d')
  await visitor.fillIn('Edit retention.ms', { value: '2h' })
  await visitor.submit('Save', 'Change retention.ms to 2h?')
  await visitor.submit('Change', '7200000 2 h')
  await visitor.picture('settings')
  await visitor.click('Partitions')
  await visitor.fillIn('Add partitions', { partitions: '3' })
  await visitor.submit('Add partitions', 'now has 3 partitions')
}

async function changesASettingOfAllNodes(visitor) {
  await visitor.open('cluster/0?filter=message.max.bytes')
  await visitor.fillIn('Edit message.max.bytes', { value: '2MiB', owner: '1' })
  await visitor.picture('edit-setting')
  await visitor.submit('Save', '2097152 2 MiB\tall brokers')
  await visitor.fillIn('Edit message.max.bytes', { reset: true })
  await visitor.submit('Save', 'was reset for the whole cluster')
  await visitor.stopsSeeing('2 MiB')
}

async function resetsOffsets(visitor) {
  await visitor.open('topics/shipments/groups')
  await visitor.click('mail')
  await visitor.sees('Lag\n120')
  await visitor.fillIn('Reset offsets', { to: '-10' })
  await visitor.submit('Preview', 'shipments-0\t120\t230')
  await visitor.picture('reset')
  await visitor.submit('Reset', 'Lag\n10\n')
}

/** Presses Tab until the element with this text has the focus, and then Enter. */
async function tabTo({ page }, text) {
  const focused = () => page.$eval(':focus', (element) => element.innerText).catch(() => '')
  for (let presses = 0; await focused() !== text; presses++) {
    assert.ok(presses < 60, `Tab does not reach ${text}`)
    await page.keyboard.press('Tab')
  }
  await page.keyboard.press('Enter')
}

async function deletesByKeyboard(visitor) {
  const { keyboard } = visitor.page
  await visitor.open('topics')
  await visitor.sees('refunds')
  await tabTo(visitor, 'refunds')
  await visitor.sees('1 message, newest first')
  await tabTo(visitor, 'Delete topic')
  await keyboard.press('Escape')
  await visitor.stopsSeeing('Delete topic refunds?')
  // The focus is back on the button.
  await keyboard.press('Enter')
  await keyboard.type('refund\n')
  await visitor.sees('The name does not match')
  await keyboard.type('s\n')
  await visitor.sees('Topic refunds was deleted')
  await visitor.sees('orders')
}

async function choosesATimeZone(visitor) {
  await visitor.open('topics/orders')
  await visitor.sees('newest first')
  const utc = await visitor.page.$eval('time', (time) => time.dateTime)
  const shifted = new Date(Date.parse(utc) + 5.5 * 3600000).toISOString()
  const inIndia = shifted.slice(0, 19).replace('T', ' ')
  const zones = await visitor.page.$$eval('#zone option', (all) => all.map(({ value }) => value))
  await visitor.page.select('#zone', zones.find((zone) => /Kolkata|Calcutta/.test(zone)))
  await visitor.sees(inIndia)
  await visitor.page.locator('input[name=from]').fill(inIndia)
  await visitor.click('Show', 'button')
  await visitor.sees('1 message, oldest first')
  assert.match(decodeURIComponent(visitor.page.url()), /\+05:30$/)
}

async function anotherSiteDeletesNothing(visitor) {
  const target = `${visitor.site}/console/api/topic/delete`
  const server = createServer((_, response) => response.setHeader('Content-Type', 'text/html')
    .end(`<form method="post" enctype="text/plain" action="${target}">
      <input name='{"name": "orders' value='"}'></form>`)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const page = await visitor.page.browser().newPage()
  await page.goto(`http://127.0.0.1:${server.address().port}/`)
  await page.evaluate(async (url) => {
    const request = { method: 'POST', body: '{"name": "orders"}' }
    await fetch(url, { ...request, mode: 'no-cors' })
    await fetch(url, { ...request, headers: { 'X-Gofka-Console': '1' } }).catch(() => {})
  }, target)
  const [response] =
    await Promise.all([page.waitForNavigation(), page.$eval('form', (form) => form.submit())])
  assert.equal(response.status(), 403)
  await page.close()
  server.close()
  await visitor.open('topics/orders/partitions')
  await visitor.sees('3 partitions')
}

/** The responses of a larger cluster with problems. Tests in Rust check them on a real one. */
const node = (id, copies, bytes) =>
  ({ node: id, state: 'in service', copies, leads: copies / 3, bytes })
const RESPONSES = {
  session: { user: null, read_only: 'the console is read-only, because of a setting' },
  records: { records: [], cut: false, open: [], unreadable: { 1: 'there is no leader' } },
  balancing: {
    nodes: [node(0, 30, 9e9), node(1, 27, 8e9), node(2, 24, 7e9), node(3, 9, 2e9)],
    moves: [{ topic: 'orders', partition: 2, adding: [3], removing: [0], copied_bytes: 2 ** 28,
      total_bytes: 2 ** 30 }],
    balancer: { mode: 'on-join', state: 'running', draining: [2], planned_moves: 12,
      planned_bytes: 2 ** 32, blocked: ['payments-1 cannot move, because node 3 is full'] },
  },
  storage: {
    nodes: [{ node: 0, url: 's3://history/gofka', backup_interval_ms: 60_000, ownership: 'owner',
      last_backup: '2026-01-31T12:00:00Z', restored_from: null, error: null }],
    partitions: [{ topic: 'orders', partition: 2, kind: 'tiered', log_start_offset: 0,
      local_start_offset: 900, next_upload_offset: 950, local_bytes: 2 ** 29, stored_bytes: 2 ** 33,
      lag_bytes: 2 ** 28, lag_seconds: 75, error: 'the store responded with <b>503</b>' }],
    problems: ['Node 1 is not shown: it does not respond'],
    stored_bytes: 2 ** 33, lag_bytes: 2 ** 28, lag_seconds: 75,
  },
}

async function seesATroubledCluster(visitor) {
  const respond = (request) => {
    const body = RESPONSES[new URL(request.url()).pathname.replace('/console/api/', '')]
    return body && request.respond({ contentType: 'application/json', body: JSON.stringify(body) })
  }
  await intercepting(visitor, respond, async () => {
    await visitor.open('cluster/balancing')
    await visitor.page.reload()
    await visitor.sees('running', 'draining', '12 moves, 4 GiB', 'from node 0 to node 3',
      '256 MiB of 1 GiB', 'node 3 is full')
    await visitor.picture('balancing')
    await visitor.open('cluster/storage')
    await visitor.sees('s3://history/gofka', 'orders-2', '512 MiB', '8 GiB', '256 MiB, 75 s',
      'responded with <b>503</b>', 'Node 1 is not shown')
    await visitor.picture('storage')
    await visitor.open('topics/orders')
    await visitor.sees('Partition 1 cannot be read: there is no leader', 'Read-only')
    assert.doesNotMatch(await visitor.text(), /Delete topic|Produce message/)
  })
  await visitor.page.reload()
}

async function usesAPhone(visitor) {
  const { page } = visitor
  await page.setViewport(PHONE)
  await page.emulateMediaFeatures([{ name: 'prefers-color-scheme', value: 'dark' }])
  for (const [place, words] of [
    ['topics', 'payments'],
    ['groups/billing', 'member joined'],
    ['schemas', 'invoices-value'],
    ['schemas/invoices-value?compare=2', 'changes from version 2'],
    ['cluster', 'free of'],
    ['cluster/balancing', 'No replicas are moving'],
    ['cluster/storage', 'No broker has an object store'],
    ['activity', 'Record throughput'],
    ['topics/orders?text=tea', '50 matches in'],
  ]) {
    await visitor.open(place)
    await visitor.sees(words)
    assert.equal(await page.$eval('html', (html) => html.scrollWidth), PHONE.width, place)
    await visitor.picture(`phone-${place.replace(/\W+/g, '-')}`)
  }
  await page.locator('.value button').click()
  await visitor.sees('"item": "tea"')
  await visitor.picture('phone-message')
  await visitor.fillIn('Produce message')
  await visitor.picture('phone-produce')
  await visitor.submit('Cancel')
  await page.emulateMediaFeatures([])
  await page.setViewport(DESKTOP)
}

async function pagesAndSaves(visitor) {
  const { page } = visitor
  const offsets = () => page.$$eval('td.offset', (all) => all.map((it) => it.innerText).join())
  const shows = (wanted) => until(`${wanted} are shown`, async () => await offsets() === wanted)
  await visitor.open('topics/shipments?count=2')
  await shows('239,238')
  await visitor.click('Older messages')
  await shows('237,236')
  await page.evaluate(() => {
    URL.createObjectURL = (blob) => {
      globalThis.saved = blob
      return 'data:,'
    }
  })
  await visitor.click('Save to a file', 'button')
  const lines = (await page.evaluate(() => globalThis.saved.text())).trim().split('\n')
  assert.deepEqual(lines.map((line) => JSON.parse(line).offset), [236, 237])
  await visitor.click('Newer messages')
  await shows('239,238')
}

async function pausesTheBalancer(visitor) {
  await visitor.open('cluster/balancing')
  await visitor.fillIn('Pause the balancer')
  await visitor.submit('Pause', 'Balancer\npaused')
  await visitor.fillIn('Resume the balancer')
  await visitor.submit('Resume', 'Balancer\nidle')
}

const operates = (visitor, cluster) => steps([
  searches, seesOnlyCommittedMessages, changesATopic, changesASettingOfAllNodes, resetsOffsets,
  deletesByKeyboard, choosesATimeZone, anotherSiteDeletesNothing, pagesAndSaves,
  pausesTheBalancer, seesATroubledCluster, usesAPhone,
], visitor, cluster)

module.exports = { operates }
