// Formats numbers, sizes and times. Times use the time zone that the visitor has chosen.

import { h } from './dom.js'

const ZONE_KEY = 'gofka.timeZone'
const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
const MINUTE_MS = 60_000

/** `10,000`; undefined for null. */
export const number = (value) => value?.toLocaleString('en')

/** `1 topic`, `10,000 topics`. */
export const count = (value, thing, things = `${thing}s`) =>
  `${number(value)} ${value === 1 ? thing : things}`

/** The first of many names. */
export function some(names, most = 10) {
  const rest = names.length - most
  return names.slice(0, most).join(', ') + (rest > 0 ? ` and ${number(rest)} more` : '')
}

/** `1.5 MiB`; undefined for null. */
export function size(bytes) {
  if (bytes === null) return undefined
  const power = Math.max(0, SIZE_UNITS.findLastIndex((_, power) => bytes >= 1024 ** power))
  const value = bytes / 1024 ** power
  return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${SIZE_UNITS[power]}`
}

/** The sum of a field over rows; null if the field is null in any row. */
export const total = (rows, name) =>
  rows.some((row) => row[name] === null) ? null : rows.reduce((sum, row) => sum + row[name], 0)

export const localZone = new Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC'

/** The time zones that a visitor can choose, the browser's own first. */
export const ZONES = [...new Set([localZone, 'UTC', ...Intl.supportedValuesOf('timeZone')])]

function storedZone() {
  try {
    return ZONES.find((name) => name === localStorage.getItem(ZONE_KEY))
  } catch {
    // The browser forbids storage.
    return undefined
  }
}

// Sweden writes 2026-01-31 12:00:00.
const formatter = (timeZone) =>
  new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'medium' })

export let zone = storedZone() ?? localZone
let format = formatter(zone)

/** Changes the time zone, also of the times that are on the page. */
export function setZone(name) {
  zone = name
  format = formatter(name)
  for (const shown of document.querySelectorAll('time')) {
    shown.textContent = format.format(new Date(shown.dateTime))
  }
  try {
    localStorage.setItem(ZONE_KEY, name)
  } catch {
    // The choice then lasts until the page is reloaded.
  }
}

/** A time element. Its tooltip has the exact time in UTC and in milliseconds. */
export function time(ms) {
  const date = new Date(ms ?? NaN)
  // Producers may send any number.
  if (isNaN(date)) return String(ms ?? '-')
  const utc = date.toISOString()
  return h('time', { datetime: utc, title: `${utc} (${ms})` }, format.format(date))
}

/** `12:00`. */
export const clock = (ms) => format.format(ms).slice(-8, -3)

/** How far the chosen zone is ahead of UTC at this time, in whole minutes, as milliseconds. */
export function zoneOffset(ms) {
  const asUtc = Date.parse(`${format.format(ms).replace(' ', 'T')}Z`)
  return Math.round((asUtc - ms) / MINUTE_MS) * MINUTE_MS
}

/** Adds the chosen zone's offset to a time that has none. Returns other texts unchanged. */
export function withZone(text) {
  const found = text.trim().match(/^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d)(:\d\d(?:\.\d+)?)?)?$/i)
  if (!found) return text
  const [, date, minutes = '00:00', seconds = ':00'] = found
  const local = `${date}T${minutes}${seconds}`
  const asUtc = Date.parse(`${local}Z`)
  if (isNaN(asUtc)) return text
  // The second lookup corrects the offset near a change to or from daylight saving time.
  const offset = zoneOffset(asUtc - (zoneOffset(asUtc) || 0))
  if (isNaN(offset)) return text
  const hoursAndMinutes = new Date(Math.abs(offset)).toISOString().slice(11, 16)
  return `${local}${offset < 0 ? '-' : '+'}${hoursAndMinutes}`
}
