// Requests to the console's API.

const RESPONSE_MS_MAX = 45_000

/** An error response of the API. */
export class ApiError extends Error {
  constructor(message, status) {
    super(message)
    this.status = status
  }
}

async function request(path, options, signal) {
  const signals = [signal, AbortSignal.timeout(RESPONSE_MS_MAX)].filter(Boolean)
  const response = await fetch(`api/${path}`, { ...options, signal: AbortSignal.any(signals) })
  if (response.ok) return response.json()
  const { error } = await response.json().catch(() => ({}))
  const message = error ?? `the broker responded with HTTP status ${response.status}`
  throw new ApiError(message, response.status)
}

export const get = (path, signal) => request(path, {}, signal)

/** The two headers, and Origin, prove that the request comes from this page. */
export const post = (path, body, signal) => request(path, {
  method: 'POST',
  headers: { 'Content-Type': 'application/json', 'X-Gofka-Console': '1' },
  // With the page's own policy, some browsers send "Origin: null".
  referrerPolicy: 'same-origin',
  body: JSON.stringify(body),
}, signal)

/** The message that a person sees for an error. */
export function reason({ name, message }) {
  if (name === 'TypeError') return 'The broker does not respond. Is it running?'
  if (name === 'TimeoutError') return `No response within ${RESPONSE_MS_MAX / 1000} s.`
  return message
}

/** The browser's `user`, and the reason why the console is `read_only` for it, or null. */
export const session = await get('session').catch(() => ({ user: null, read_only: null }))
