// Lines over time as SVG, with axes and a legend. Names become text nodes, never markup.

import { h } from './dom.js'
import { clock, zoneOffset } from './format.js'

const [WIDTH, HEIGHT] = [480, 180]
const PLOT = { left: 66, right: WIDTH - 16, top: 8, bottom: HEIGHT - 22 }
const MINUTE_MS = 60_000

function svg(tag, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag)
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value)
  element.append(...children.flat())
  return element
}

/** Writes values in the greatest of `units` that they reach, each a thousand times the last. */
export const inUnits = (...units) => (value) => {
  const rounded = Number(value.toPrecision(3))
  const power = Math.max(0, units.findLastIndex((_, power) => rounded >= 1000 ** power))
  return `${Number((rounded / 1000 ** power).toPrecision(3))}${units[power]}`
}

/** From 0 to `most` or above, by steps of 1, 2 or 5 times a power of ten. */
function linear(most) {
  const power = 10 ** Math.floor(Math.log10(most / 4))
  const step = [1, 2, 5, 10].map((times) => times * power).find((step) => step * 4 >= most)
  const steps = Math.ceil(most / step)
  const ticks = Array.from({ length: steps + 1 }, (_, index) => index * step)
  return { ticks, share: (value) => value / (steps * step) }
}

/** From 10 to `most` or above, by powers of ten. */
function logarithmic(most) {
  const steps = Math.ceil(Math.log10(most)) - 1
  const ticks = Array.from({ length: steps + 1 }, (_, index) => 10 ** (index + 1))
  return { ticks, share: (value) => (Math.log10(Math.max(value, 10)) - 1) / steps }
}

/** Each scale has a least top: an idle broker's nothing is not blown up. */
export const SCALES = {
  linear: (most) => linear(Math.max(most, 4)),
  logarithmic: (most) => logarithmic(Math.max(most, 1000)),
}

/** A path through the points that are known; one that stands alone is a dot. */
function path(values, point) {
  return values.map((value, index) => {
    if (value === null) return ''
    const at = point(value, index)
    return (values[index - 1] ?? null) === null ? `M${at}h0` : `L${at}`
  }).join('')
}

/** Round times in the chosen time zone between two moments. */
function clockTicks(begin, end) {
  const every = [1, 2, 5, 10].map((minutes) => minutes * MINUTE_MS)
    .find((every) => (end - begin) / every <= 6)
  const shift = -zoneOffset(end)
  const ticks = []
  for (let at = Math.ceil((begin - shift) / every) * every + shift; at <= end; at += every) {
    ticks.push(at)
  }
  return ticks
}

function legend(lines, format) {
  return h('ul', {}, lines.map(({ name, colour, values, least = [] }) => {
    const [now, atLeast] = [values.at(-1) ?? null, least.at(-1) ?? null]
    const last = now !== null ? format(now) : atLeast !== null ? `≥ ${format(atLeast)}` : '-'
    const most = format(Math.max(...values, ...least))
    return h('li', { class: `line-${colour}` }, `${name} `, h('small', {}, `${last}, max ${most}`))
  }))
}

/**
 * A figure of `lines`. Each has a `name`, and `values` for the last `steps` steps of `stepMs` up to
 * `endMs`, null where there is none; `least` has those that are only lower bounds. Lines without
 * any are left out, and leave their colour unused.
 */
export function chart({ title, format, scale, lines: all }, { endMs, stepMs, steps }) {
  const isKnown = ({ values, least = [] }) => [...values, ...least].some((it) => it !== null)
  const lines = all.map((line, colour) => ({ ...line, colour })).filter(isKnown)
  const most = Math.max(0, ...lines.flatMap(({ values, least = [] }) => [...values, ...least]))
  const { ticks, share } = scale(most)
  const beginMs = endMs - (steps - 1) * stepMs
  const x = (ms) => PLOT.left + (PLOT.right - PLOT.left) * (ms - beginMs) / (endMs - beginMs)
  const y = (value) => PLOT.bottom - (PLOT.bottom - PLOT.top) * share(value)
  const point = (value, index) => `${x(beginMs + index * stepMs).toFixed(1)} ${y(value).toFixed(1)}`
  const image = svg('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: 'img', 'aria-label': title },
    ticks.flatMap((tick) => [
      svg('line', { x1: PLOT.left, x2: PLOT.right, y1: y(tick), y2: y(tick) }),
      svg('text', { x: PLOT.left - 6, y: y(tick) + 4, 'text-anchor': 'end' }, format(tick)),
    ]),
    clockTicks(beginMs, endMs).flatMap((at) => [
      svg('line', { x1: x(at), x2: x(at), y1: PLOT.bottom, y2: PLOT.bottom + 4 }),
      svg('text', { x: x(at), y: HEIGHT - 5, 'text-anchor': 'middle' }, clock(at)),
    ]),
    lines.flatMap(({ colour, values, least = [] }) => [
      svg('path', { class: `line-${colour}`, d: path(values, point) }),
      svg('path', { class: `line-${colour} least`, d: path(least, point) }),
    ]))
  return h('figure', { class: 'card' }, h('figcaption', {}, title), image, legend(lines, format))
}
