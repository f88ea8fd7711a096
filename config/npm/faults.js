// A client for the fault API of `gofka dev`. `testing.d.ts` describes it.
'use strict'

const http = require('node:http')
const { text } = require('node:stream/consumers')

const TIMEOUT_MS = 30_000
// After this time, a command or a request counts as hung.
const HANG_LIMIT_MS = 300_000

/** A misspelled option must not be ignored. */
function refuseOptions(name, unknown) {
  if (Object.keys(unknown).length > 0) {
    throw new TypeError(`${name} has no option ${Object.keys(unknown).join(', ')}`)
  }
}

/** For the methods that accepted any option in release 0.4.0. */
function warnAboutOptions(name, unknown) {
  for (const option of Object.keys(unknown)) {
    process.emitWarning(`${name} has no option ${option}, and ignores it`)
  }
}

function renamed(object, rename) {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [rename(name), value]))
}

const snakeCase = (name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
const camelCase = (name) => name.replace(/_[a-z]/g, (pair) => pair[1].toUpperCase())

// Applications often mock `fetch` in their tests.
async function call(url, method, body, waitMs = 0) {
  const response = await new Promise((resolve, reject) => {
    const request = http.request(url, { method, agent: false }, resolve).on('error', reject)
    request.setTimeout(waitMs + HANG_LIMIT_MS, () => {
      request.destroy(new Error(`the fault API at ${url} does not respond`))
    })
    request.end(body && JSON.stringify(renamed(body, snakeCase)))
  })
  const result = JSON.parse(await text(response))
  if (response.statusCode >= 400) {
    throw new Error(result.error)
  }
  return result
}

function connectFaults(url) {
  const act = async (action, fields) =>
    (await call(`${url}/actions`, 'POST', { action, ...fields })).changes
  const onNode = (action) => (node) => act(action, { node })
  return {
    url,
    async add(spec) {
      const { id } = await call(`${url}/rules`, 'POST', spec)
      const rule = `${url}/rules/${id}`
      return {
        id,
        hits: async () => (await call(rule, 'GET')).hits,
        wait: async ({ hits = 1, timeoutMs = TIMEOUT_MS, ...unknown } = {}) => {
          warnAboutOptions('wait', unknown)
          await call(`${rule}?hits=${hits}&timeout_ms=${timeoutMs}`, 'GET', undefined, timeoutMs)
        },
        remove: async () => void (await call(rule, 'DELETE')),
      }
    },
    clear: async () => void (await call(`${url}/rules`, 'DELETE')),
    async activity() {
      const { dropped, ...lists } = await call(`${url}/activity`, 'GET')
      const converted = (name) => lists[name].map((entry) => renamed(entry, camelCase))
      const [requests, commits, errors] = ['requests', 'commits', 'errors'].map(converted)
      return { requests, commits, errors, dropped }
    },
    clearActivity: async () => void (await call(`${url}/activity`, 'DELETE')),
    async chaosHits() {
      const { faults, dropped } = await call(`${url}/chaos`, 'GET')
      return faults.length + dropped
    },
    pauseChaos: async () => void (await call(`${url}/chaos/pause`, 'POST')),
    resumeChaos: async () => void (await call(`${url}/chaos/resume`, 'POST')),
    resetChaos: async () => void (await call(`${url}/chaos/reset`, 'POST')),
    rebalance: (group) => act('rebalance', { group }),
    expel: (group, member) => act('expel', { group, member }),
    fence: (transactionalId) => act('fence', { transactionalId }),
    moveLeader: (selection) => act('move-leader', selection),
    moveCoordinator: (selection) => act('move-coordinator', selection),
    kill: onNode('kill'),
    stop: onNode('stop'),
    start: onNode('start'),
    restart: onNode('restart'),
    pause: onNode('pause'),
    resume: onNode('resume'),
    runRetention: (topic) => act('retention', { topic }),
    compact: (topic) => act('compact', { topic }),
  }
}

module.exports = { connectFaults, refuseOptions, warnAboutOptions, HANG_LIMIT_MS, TIMEOUT_MS }
