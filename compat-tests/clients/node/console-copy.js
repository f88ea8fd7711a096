// Visits the paused copy `orders` and the ordinary topic `local`, for mirror/test_limits.py.
'use strict'

const assert = require('assert/strict')
const { Visitor, exitWith, launch } = require('./console-visitor')

exitWith(async () => {
  const browser = await launch()
  const visitor = new Visitor(await browser.newPage(), process.argv[2])
  await visitor.open('topics')
  await visitor.sees(/local.*in sync/, /orders.*mirror paused/)
  await visitor.open('topics/orders')
  await visitor.sees('mirror paused', 'read-only copy of mirror old', 'Delete topic')
  assert.doesNotMatch(await visitor.text(), /Produce message|^in sync/m)
  await visitor.open('topics/local')
  await visitor.sees('Produce message', 'No messages yet: echo hello | gofka produce local')
  assert.deepEqual(visitor.complaints, [])
  await browser.close()
})
