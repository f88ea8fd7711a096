// In a real Chromium, a visitor finds a record, reads it and deals with it.
//
// node console-finding.js BOOTSTRAP HTTP PICTURES, with the variables of console.js.
'use strict'

const assert = require('assert/strict')
const { execFileSync, spawn } = require('child_process')
const { until } = require('./cluster')
const { Visitor, close, exitWith, launch, steps } = require('./console-visitor')

const [bootstrap, http, pictures] = process.argv.slice(2)
const CODE = '<img src=x onerror="hacked = 1">'
const ORDERS = 2400

/** Runs a command. The words of `line` are separated by spaces. */
const gofka = (line, input = '') => execFileSync(process.env.GOFKA,
  [...line.split(' '), '-b', bootstrap], { input, encoding: 'utf8', timeout: 60000 })
const produce = (topic, records) => gofka(`produce ${topic} --input json`,
  records.map((record) => JSON.stringify(record)).join('\n'))
const lastRecord = (topic, flags = '') =>
  JSON.parse(gofka(`consume ${topic} -p 0 --from -1 --to end --output json${flags}`))

function writeOrders() {
  const order = (i) => `{"id":${9007199254740993n + BigInt(i)},"status":"${i % 2 ? 'paid' : 'failed'
  }","total":${i},"to":{"city":"\\u5c71","a-b":${JSON.stringify(CODE)}},"items":[{"n":${i % 3}}]}`
  gofka('topic create orders -p 1')
  produce('orders', Array.from({ length: ORDERS }, (_, i) =>
    ({ key: `cust-${i % 100}`, value: order(i), headers: { source: 'web' } })))
}

async function show(visitor, fields) {
  for (const [name, value] of Object.entries(fields)) {
    await visitor.page.locator(`main [name=${name}]`).fill(value)
  }
  await visitor.click('Show', 'button')
}

const expandFirst = ({ page }) => page.locator('.value button').click()
const clickField = ({ page }, path) => page.locator(`.json-field[title*='by ${path},']`).click()
const choose = ({ page }, index) => page.locator(`dialog .choice:nth-child(${index})`).click()

async function searchesDisplayedText(visitor) {
  await visitor.open('topics/orders')
  await visitor.sees('"city":"山"')
  await show(visitor, { text: '"status": "failed",    "total": 18,' })
  await visitor.sees('Finished', '1 match in 2,400')
  const marked = await visitor.page.$eval('mark', (mark) => mark.textContent)
  assert.equal(marked, '"status":"failed","total":18,')
}

async function filtersByExpression(visitor) {
  await visitor.open('topics/orders')
  await visitor.sees('newest first')
  await show(visitor, { where: 'value.total = 18' })
  await visitor.sees('mistake at character 13: write == to compare')
  await show(visitor, { where: `value[${JSON.stringify(CODE)}] == 1` })
  await visitor.sees('2,400 messages did not match, because the field or header "<img')
  await show(visitor, { where: 'key == "cust-4" && value.total > 1000' })
  await visitor.sees('Finished', '14 matches in 2,400')
}

async function clicksFields(visitor) {
  const { page } = visitor
  await visitor.open('topics/orders')
  await visitor.sees('newest first')
  await expandFirst(visitor)
  await clickField(visitor, 'value.status')
  await visitor.picture('field')
  await choose(visitor, 2)
  await visitor.sees('50 matches in')

  for (const path of ['value.total', 'value.to["a-b"]', 'headers.source']) {
    await expandFirst(visitor)
    await clickField(visitor, path)
    await visitor.click('Show as a column', 'link', 'dialog')
    await page.waitForSelector(`td[data-label='${path}']`)
  }
  await visitor.click('Remove the column headers.source')
  await until('the column is gone', async () => await page.$('[data-label^=headers]') === null)

  // The address has the whole view.
  await page.reload()
  await visitor.sees('50 matches in', `cust-2\t2\t${CODE}\t`)
  await expandFirst(visitor)
  await visitor.picture('columns')
  await clickField(visitor, 'value.id')
  await choose(visitor, 1)
  await visitor.sees('1 match in 2,400')
  assert.equal(await page.$eval('[name=where]', (input) => input.value),
    'value.status != "paid" && value.id == 9007199254740993')
}

async function downloadsAllMatches(visitor) {
  const { page } = visitor
  await visitor.open(`topics/orders?where=${encodeURIComponent('value.status == "failed"')}`)
  await visitor.sees('50 matches in')
  await page.evaluate(() => {
    URL.createObjectURL = (blob) => {
      globalThis.saved = blob
      return 'data:,'
    }
  })
  await visitor.click('Download all matches', 'button')
  await visitor.sees('Saved 1,200 matches.')
  assert.equal(await page.evaluate(() => globalThis.saved.text()),
    gofka('consume orders --to end --output json --where value.status=="failed"'))
}

async function decodesNumbers(visitor) {
  produce('prices', [{ key: { hex: '0000000000001267' }, value: { hex: '3ff8000000000000' } },
    { key: { hex: '0000000000000001' }, value: 'odd' }])
  await visitor.open('topics/prices?text=3f+f8')
  await visitor.sees('1 match in')
  await visitor.open('topics/prices')
  await visitor.sees('2 messages, newest first')
  await show(visitor, { key_as: 'int', value_as: 'double' })
  await visitor.sees(/4711\s+1\.5/)
  await show(visitor, { where: 'value > 1' })
  await visitor.sees('1 match in', '1 message did not match, because the value cannot be decoded')
  await expandFirst(visitor)
  await visitor.picture('decoders')
}

async function editsAndSendsAgain(visitor) {
  const headers = [['trace', { hex: 'ff' }], ['by', 'ann'], ['none', null]]
  gofka('topic create mails -p 1')
  produce('mails', [{ key: { hex: 'ff00' }, value: 'a\r\nb', headers },
    { key: '', value: '{"to":"ann@"}', headers }])

  await visitor.open('topics/mails?from=0')
  await expandFirst(visitor)
  await visitor.fillIn('Edit and send again')
  await visitor.submit('Send', 'at offset 2')
  const copy = lastRecord('mails')
  assert.deepEqual([copy.key, copy.value, copy.headers], [{ hex: 'ff00' }, 'a\r\nb', headers])

  await visitor.open('topics/mails?from=1')
  await visitor.sees('2 messages')
  await expandFirst(visitor)
  await visitor.fillIn('Edit and send again', { value: '{"to":"ann@x"}', headers: 'by=bob' })
  await visitor.picture('edit')
  await visitor.submit('Send', 'at offset 3', '3 messages, oldest first')
  const edited = lastRecord('mails')
  assert.deepEqual([edited.key, edited.value, edited.headers],
    ['', '{"to":"ann@x"}', [['by', 'bob'], headers[0], headers[2]]])

  // Another key may belong to another partition.
  await expandFirst(visitor)
  await visitor.fillIn('Edit and send again', { key: 'other' })
  assert.equal(await visitor.page.$eval('dialog [name=partition]', (input) => input.value), '')
  await visitor.submit('Cancel')
}

/** The subject is not named after the topic, and the message is not the first of its schema. */
async function editsWithItsSchema(visitor) {
  const schema = (more) => `syntax = "proto3"; message A { int32 n = 1; }
    message B { string n = 1; ${more} }`
  gofka('schema register shop.B - --format protobuf', schema(''))
  gofka('topic create events -p 1')
  gofka('produce events --schema shop.B --message B', '{"n":"1"}')
  gofka('schema register shop.B - --format protobuf', schema('bool b = 2;'))
  // The same message with its schema ID and its index in a header.
  const hex = gofka('consume events --to end --output hex').trim()
  const headers = [['__value_schema_id', { hex: hex.slice(0, 14) }]]
  produce('events', [{ value: { hex: hex.slice(14) }, headers }])
  const inHeader = lastRecord('events')
  gofka('schema delete shop.B --version 1 --yes')

  for (const from of [0, 1]) {
    await visitor.open(`topics/events?from=${from}&count=1`)
    await visitor.sees(new RegExp(`\\t0\\t${from}\\t`))
    await expandFirst(visitor)
    await visitor.fillIn('Edit and send again', { value: '{"n":"2"}' })
    await visitor.submit('Send', `at offset ${from + 2}, encoded with version 1 of shop.B`)
    assert.deepEqual(lastRecord('events', ' --decode').value, { n: '2' })
  }
  assert.deepEqual(lastRecord('events').headers, inHeader.headers)
}

async function changesASubject(visitor) {
  await visitor.open('schemas/shop.B')
  await visitor.fillIn('Change compatibility', { level: 'FULL' })
  await visitor.submit('Change', 'Compatibility\nFULL')
  await visitor.picture('subject-changes')
  await visitor.fillIn('Delete version 2')
  await visitor.submit('Soft-delete', 'This version is soft-deleted')
  await visitor.fillIn('Delete version 2')
  await visitor.submit('Permanently delete', 'Version\n1\n')
  assert.equal(gofka('schema compatibility shop.B'), 'shop.B\tFULL\n')
}

async function skipsOneRecord(visitor) {
  gofka('topic create bills -p 2')
  for (const partition of [0, 1]) gofka(`produce bills -p ${partition}`, 'a\nb\nc\n')
  gofka('group reset billing --topic bills --to 1')

  await visitor.open('groups/billing')
  await visitor.fillIn('Reset offsets', { to: '+1' })
  await visitor.submit('Preview', '+1 is no position')
  await visitor.submit('Cancel')
  await visitor.fillIn('Skip bills-1')
  await visitor.picture('skip')
  await visitor.submit('Preview', 'bills-1\t1\t2')
  await visitor.submit('Reset', 'Lag\n3\n')
}

async function emptiesATopic(visitor) {
  await visitor.open('topics/bills')
  await visitor.fillIn('Empty topic')
  await visitor.submit('Preview', 'Delete 6 messages from bills?')
  gofka('produce bills', 'later\n')
  await visitor.enter({ name: 'bills' })
  await visitor.picture('empty')
  await visitor.submit('Delete messages', 'Deleted 6 messages', '1 message, newest first')
  assert.equal(gofka('consume bills --to end'), 'later\n')

  gofka('topic alter bills -c cleanup.policy=compact')
  await visitor.fillIn('Empty topic')
  await visitor.submit('Preview', 'is only compacted')
  await visitor.submit('Cancel')
}

async function retriesADeadLetter(visitor) {
  gofka('queue create mailers jobs -p 1')
  gofka('produce jobs -K :', `ann:{"to":"ann@"}\nbob:${CODE}\n`)
  const worker = spawn(process.env.GOFKA,
    ['queue', 'work', 'mailers', 'jobs', '-b', bootstrap, '--', 'sh', '-c', 'exit 65'])
  process.on('exit', () => worker.kill('SIGKILL'))
  gofka('consume dlq.mailers -n 2')
  worker.kill()
  await until('the worker has ended', () => worker.exitCode !== null || worker.signalCode !== null)

  await visitor.open('groups/mailers/jobs')
  await visitor.sees('2 dead letters', /jobs-0:0\t.*\t1\t.*65.*\s+ann\s+{"to":"ann@"}/, CODE)
  await visitor.picture('dead-letters')
  await visitor.fillIn('Retry jobs-0:1')
  await visitor.submit('Retry', 'older dead letters are not sent yet')
  await visitor.submit('Retry', 'jobs-0:1 retried')
  await visitor.fillIn('Retry jobs-0:0')
  await visitor.submit('Retry', 'Job jobs-0:0 was sent back', '1 dead letter')
  assert.equal(gofka('consume jobs --from 2 --to end -f %k'), 'bobann')
}

exitWith(async () => {
  const browser = await launch()
  const visitor = new Visitor(await browser.newPage(), http, pictures)
  await steps([writeOrders, searchesDisplayedText, filtersByExpression, clicksFields,
    downloadsAllMatches, decodesNumbers, editsAndSendsAgain, editsWithItsSchema, changesASubject,
    skipsOneRecord, emptiesATopic, retriesADeadLetter], visitor)

  assert.equal(await visitor.page.evaluate(() => typeof globalThis.hacked), 'undefined')
  assert.deepEqual(visitor.complaints, [])
  await close(browser)
})
