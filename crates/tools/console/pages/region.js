// A part of the page that shows a response of the API, and refreshes it while the page is visible.

import { get, reason } from './api.js'
import { fill, h } from './dom.js'

const REFRESH_MS = 5000
/** The number of responses that are kept for the browser's back button. */
const KNOWN_MAX = 4

const loading = () => h('p', { class: 'loading' }, 'Loading…')

export class Region {
  #element
  #failed
  #view = {}
  #known = new Map()
  #loading = new AbortController()
  #error = null
  #timer

  /** `failed(reason, nodes)` draws a failure. `nodes` show the last successful response. */
  constructor(element, failed) {
    this.#element = element
    this.#failed = failed
    document.addEventListener('visibilitychange', () => this.#refresh())
  }

  /**
   * Shows `view`, or nothing if it is empty. With `again`, it is reloaded at once. A view has:
   * - `ask`: the API path, which also identifies the view;
   * - `draw(response)`: returns the nodes;
   * - `placeholder()`: the node that is shown until the first response, if not "Loading";
   * - `once`: true if the view is not refreshed;
   * - `refreshMs()`: the pause until the next refresh, if it is not the usual one;
   * - instead of `draw`, `run(element, signal)`: loads and draws by itself until `signal` aborts.
   */
  show(view = {}, again = false) {
    const isSame = view.ask === this.#view.ask
    this.#view = view
    if (!isSame) {
      this.#error = null
      this.#element.replaceChildren()
    }
    if (view.draw && !(isSame && view.once)) this.#draw()
    if (!isSame || again) this.#load()
  }

  /** Drops the kept responses after a change, and reloads unless the view runs by itself. */
  invalidate() {
    for (const ask of this.#known.keys()) if (ask !== this.#view.ask) this.#known.delete(ask)
    if (this.#view.draw) this.#load()
  }

  #refresh() {
    if (!document.hidden && this.#view.draw && (this.#error || !this.#view.once)) this.#load()
  }

  async #load() {
    this.#loading.abort()
    clearTimeout(this.#timer)
    const { signal } = this.#loading = new AbortController()
    const { ask, draw, run } = this.#view
    if (!draw) return run?.(this.#element, signal)
    const begin = performance.now()
    let failure = null
    try {
      const response = await get(ask, signal)
      if (this.#known.size === KNOWN_MAX) this.#known.clear()
      this.#known.set(ask, response)
    } catch (error) {
      failure = error
    }
    // The visitor has moved on.
    if (signal.aborted) return
    this.#error = failure
    this.#draw()
    // A slow response is requested less often.
    const pause = Math.max(this.#view.refreshMs?.() ?? REFRESH_MS, 10 * (performance.now() - begin))
    this.#timer = setTimeout(() => this.#refresh(), pause)
  }

  #draw() {
    const { ask, draw, once, placeholder } = this.#view
    let nodes = this.#known.has(ask) ? draw(this.#known.get(ask)).flat().filter(Boolean) : []
    if (this.#error) nodes = this.#failed(reason(this.#error), nodes)
    else if (!this.#known.has(ask)) nodes = [(placeholder ?? loading)()]
    if (once) this.#element.replaceChildren(...nodes)
    else fill(this.#element, nodes)
  }
}
