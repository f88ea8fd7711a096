// Searches a topic or follows it, by requesting one step after another.

import { ApiError, get, post, reason } from './api.js'
import { badge, bar, button, fill, h, notice } from './dom.js'
import { count, number, size } from './format.js'
import { jsonLine, MessageList, partitionNotices, saveFile } from './message-list.js'

/** A search pauses after this time, until the visitor continues it. */
const SEARCH_MS_MAX = 30_000
const FOLLOW_PAUSE_MS = 1000
const RETRY_PAUSE_MS = 3000
/** A download ends after this size, because the browser holds the whole file. */
const DOWNLOAD_BYTES_MAX = 200 * 2 ** 20
const MATCHES_PER_STEP = 1000
const REASONS_MAX = 5

const pause = (ms) => new Promise((done) => setTimeout(done, ms))

/** A status line, notices and a message list, and a task that can be stopped and started again. */
class Reader {
  #status = h('div', {})
  #left
  #running = null
  error = null
  /** The number of searched messages that could not be decoded, and the first reason. */
  #undecoded = { count: 0, reason: null }
  /** The number of messages for which the expression had no result, by reason. */
  #unevaluated = new Map()

  /** `left` aborts when the visitor leaves the view. */
  constructor(element, left, list) {
    this.#left = left
    this.list = list
    element.replaceChildren(this.#status, list.element)
  }

  get isRunning() {
    return this.#running !== null
  }

  /** Runs `this.task(signal)` until it ends, fails or is stopped. */
  async start() {
    const running = this.#running = new AbortController()
    const signal = AbortSignal.any([this.#left, running.signal])
    this.error = null
    this.draw()
    try {
      await this.task(signal)
    } catch (error) {
      if (!signal.aborted) this.error = error
    }
    if (!signal.aborted) this.stop()
  }

  stop() {
    this.#running?.abort()
    this.#running = null
    this.draw()
  }

  /** The button that stops the task, or starts it again. It stays in place, and keeps the focus. */
  toggle(stopLabel, startLabel) {
    if (this.isRunning) return button(stopLabel, () => this.stop())
    return button(startLabel, () => this.start())
  }

  /** Adds the records of a step to the list. */
  addStep({ records, undecoded, unevaluated }) {
    this.list.add(records)
    this.#undecoded.count += undecoded.count
    this.#undecoded.reason ??= undecoded.reason
    for (const { reason: why, count: more } of unevaluated) {
      const isListed = this.#unevaluated.has(why) || this.#unevaluated.size < REASONS_MAX
      const key = isListed ? why : 'of other problems'
      this.#unevaluated.set(key, (this.#unevaluated.get(key) ?? 0) + more)
    }
  }

  show(state, details, control, notices) {
    const undecoded = this.#undecoded
    fill(this.#status, [
      h('div', { class: 'card progress' }, h('span', { role: 'status' }, state), details, control),
      this.error && h('p', { class: 'notice bad', role: 'alert' }, reason(this.error)),
      notices,
      undecoded.count > 0 && notice('plain', `${count(undecoded.count, 'message')} could not be `,
        `decoded, so the search saw only the bytes. The first reason: ${undecoded.reason}`),
      ...[...this.#unevaluated].map(([why, messages]) =>
        notice('plain', `${count(messages, 'message')} did not match, because ${why}.`)),
    ])
  }
}

class Search extends Reader {
  matches = 0
  scanned = 0
  bytes = 0
  /** The last response. */
  last = null
  /** The first response, which decides which offsets of which partitions are searched. */
  first = null

  async task(signal) {
    const [wanted, begin] = [this.matches + this.count, performance.now()]
    do {
      const step = { ...this.query, count: wanted - this.matches, cursor: this.last?.cursor }
      this.last = await post('records/search', step, signal)
      this.first ??= this.last
      this.matches += this.last.records.length
      this.scanned += this.last.scanned
      this.bytes += this.last.scanned_bytes
      this.addStep(this.last)
      this.draw()
    } while (this.last.cursor && this.matches < wanted && performance.now() - begin < SEARCH_MS_MAX)
  }

  draw() {
    const { remaining = 0, cursor } = this.last ?? {}
    // A partition that was unreadable at the start is not searched, even if it has come back.
    const missed = Object.entries(this.first?.unreadable ?? {})
      .filter(([partition]) => !this.first.cursor?.[partition])
    const unreadable = { ...Object.fromEntries(missed), ...this.last?.unreadable }
    const isFinished = cursor === null
    const isPartial = Object.keys(unreadable).length > 0
    let state = this.isRunning ? badge('Searching', 'busy') : badge('Stopped')
    if (isFinished) state = isPartial ? badge('Incomplete', 'bad') : badge('Finished', 'good')
    const all = this.scanned + remaining
    const text = `${count(this.matches, 'match', 'matches')} in ${number(this.scanned)} of ` +
      `${count(all, 'message')} (${size(this.bytes)})`
    this.show(state, this.last ? bar(this.scanned, all, text) : h('span', { class: 'bar' }),
      !isFinished && this.error?.status !== 400 && this.toggle('Cancel', 'Continue'),
      partitionNotices({ open: this.first?.open ?? [], unreadable }))
    this.list.caption = this.list.length < this.matches
      ? `The last ${number(this.list.length)} of ${number(this.matches)} matches`
      : `${count(this.matches, 'match', 'matches')}, in the order found`
  }
}

class Follow extends Reader {
  received = 0
  skipped = 0
  turn = 0
  /** The last response. */
  last = null

  get #selects() {
    return this.query.filter !== null || this.query.where !== null
  }

  async task(signal) {
    while (!signal.aborted) {
      try {
        if (!document.hidden) await this.#step(signal)
        this.error = null
      } catch (error) {
        // A node that is down or busy may come back. Other errors do not pass by themselves.
        if (signal.aborted || (error instanceof ApiError && error.status < 500)) throw error
        this.error = error
      }
      this.draw()
      await pause(this.error ? RETRY_PAUSE_MS : FOLLOW_PAUSE_MS)
    }
  }

  async #step(signal) {
    const asked = { ...this.query, cursor: this.last?.cursor, turn: this.turn++ }
    const step = await post('records/follow', asked, signal)
    if (this.last === null && !this.#selects) await this.#addRecent(step.cursor, signal)
    this.last = step
    this.received += step.records.length
    this.skipped += step.skipped
    this.addStep(step)
  }

  /** Shows the newest messages before `cursor`, at which the live ones begin. */
  async #addRecent(cursor, signal) {
    const query = new URLSearchParams(Object.entries(this.query).filter(([, it]) => it !== null))
    const { records } = await get(`records?${query}`, signal)
    this.list.add(records.filter(({ partition, offset }) => offset < cursor[partition]))
  }

  draw() {
    const { remaining = 0, open = [], unreadable = {} } = this.last ?? {}
    let state = this.last && !this.error ? badge('Live', 'good') : badge('Connecting', 'busy')
    if (!this.isRunning) state = badge('Paused')
    const text = [
      this.#selects ? count(this.received, 'new match', 'new matches')
        : count(this.received, 'new message'),
      this.skipped > 0 && `${number(this.skipped)} skipped because they arrived too fast`,
      remaining > 0 && `${number(remaining)} not read yet`,
    ].filter(Boolean).join(', ')
    this.show(state, h('span', { class: 'bar' }, text), this.toggle('Pause', 'Resume'),
      partitionNotices({ open, unreadable }))
    this.list.caption = `${count(this.list.length, 'message')}, newest first`
  }
}

/** A button that searches to the end, and saves all matches. It stops when `signal` aborts. */
function downloadButton(query, signal) {
  const status = h('span', { role: 'status' })
  const start = button('Download all matches', async () => {
    start.disabled = true
    try {
      status.textContent = await download(query, signal, (text) => status.replaceChildren(text))
    } catch (error) {
      status.textContent = `Nothing was saved: ${reason(error)}`
    }
    start.disabled = false
  })
  return h('span', { class: 'actions' }, start, status)
}

/** Returns the message for the visitor. */
async function download(query, signal, showProgress) {
  const parts = []
  const unreadable = new Set()
  let [matches, bytes, cursor] = [0, 0, undefined]

  do {
    const step = await post('records/search', { ...query, count: MATCHES_PER_STEP, cursor }, signal)
    parts.push(new Blob(step.records.map(jsonLine)))
    for (const partition of Object.keys(step.unreadable)) unreadable.add(partition)
    matches += step.records.length
    bytes += parts.at(-1).size
    cursor = step.cursor
    showProgress(`${count(matches, 'match', 'matches')}, ${count(step.remaining, 'message')} left`)
  } while (cursor && bytes < DOWNLOAD_BYTES_MAX)

  saveFile(query.topic, parts)
  const saved = `Saved ${count(matches, 'match', 'matches')}.`
  if (cursor) return `${saved} The file is incomplete. For more, use gofka consume --where.`
  if (unreadable.size === 0) return saved
  return `${saved} The file is incomplete: ${count(unreadable.size, 'partition')} could not be read.`
}

/** The `run` of a view that searches, and stops after each `count` matches. */
export const search = (page, query, count) => (element, signal) => {
  const download = downloadButton(query, signal)
  const list = new MessageList({ page, filter: query.filter, download })
  return Object.assign(new Search(element, signal, list), { query, count }).start()
}

/** The `run` of a view that shows new messages as they arrive. */
export const follow = (page, query) => (element, signal) => {
  const list = new MessageList({ page, filter: query.filter, isNewestFirst: true })
  return Object.assign(new Follow(element, signal, list), { query }).start()
}
