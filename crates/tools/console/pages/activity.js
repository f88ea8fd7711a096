// What the cluster, or one node, has done in the last hour, and its slowest requests.

import { chart, inUnits, SCALES } from './chart.js'
import { address, empty, h, notice, warning } from './dom.js'
import { number, time } from './format.js'
import { filterField, table } from './table.js'

const HOUR_MS = 3_600_000
/** The least that a chart covers: a node that has just started has no hour. */
const SHORTEST_MS = 300_000

const spaced = (name) => name.replaceAll('_', ' ')

function figures({ bytes_in: bytesIn, bytes_out: bytesOut, requests, p99_us: stages, lags }) {
  const part = (values, isPartial) => values.map((it) => it?.[1] === isPartial ? it[0] : null)
  return [{
    title: 'Record throughput',
    format: inUnits(' B/s', ' kB/s', ' MB/s', ' GB/s'),
    scale: SCALES.linear,
    lines: [{ name: 'in', values: bytesIn }, { name: 'out', values: bytesOut }],
  }, {
    title: 'Requests',
    format: inUnits('/s', ' k/s', ' M/s'),
    scale: SCALES.linear,
    lines: [{ name: 'from clients', values: requests }],
  }, {
    title: 'p99 latency by stage',
    format: inUnits(' µs', ' ms', ' s'),
    scale: SCALES.logarithmic,
    lines: stages.map(([stage, values]) => ({ name: spaced(stage), values })),
  }, {
    title: 'Lag by group, in records',
    format: inUnits('', ' k', ' M', ' G'),
    scale: SCALES.linear,
    lines: lags.map(([name, values]) =>
      ({ name, values: part(values, false), least: part(values, true) })),
  }]
}

/** The charts, from when the first node has something to tell. */
function drawn(charts) {
  const { end_ms: endMs, step_ms: stepMs, requests } = charts
  const first = requests.findIndex((value) => value !== null)
  const knownMs = first < 0 ? 0 : (requests.length - first) * stepMs
  const steps = Math.min(HOUR_MS, Math.ceil(knownMs / SHORTEST_MS || 1) * SHORTEST_MS) / stepMs
  const cut = ({ name, values, least }) =>
    ({ name, values: values.slice(-steps), least: least?.slice(-steps) })
  return h('div', { class: 'charts' }, figures(charts).map((figure) =>
    chart({ ...figure, lines: figure.lines.map(cut) }, { endMs, stepMs, steps })))
}

function nodeLinks(ids, shown) {
  const link = (text, node) =>
    h('a', {
      href: address(['activity'], node === null ? {} : { node }),
      'aria-current': node === shown && 'page',
    }, text)
  return h('nav', { class: 'tabs', 'aria-label': 'Nodes' },
    link('All nodes', null), ids.map((id) => link(`Node ${id}`, String(id))))
}

const slowest = (page, rows) => rows.length === 0
  ? empty('Every request in the last ten minutes took less than a millisecond.')
  : table(page, 'slow request', {
    time: (row) => time(Date.parse(row.time)),
    node: null,
    api: ({ api, version }) => [api, h('small', {}, ` v${version}`)],
    total_ms: (row) => row.total_ms.toFixed(1),
    spent_in: (row) => spaced(row.spent_in),
    client_id: null,
    principal: null,
    peer: null,
    request_bytes: (row) => number(row.request_bytes),
    response_bytes: (row) => number(row.response_bytes),
    error: ({ error }) => error !== null && warning(error),
  }, rows.map((row) => ({ ...row, total_ms: Number(row.total_ms.toFixed(1)) })))

export function activity(page) {
  const node = page.params.get('node')
  return {
    title: 'Activity',
    actions: [filterField(page)],
    ask: node === null ? 'activity' : `activity?${new URLSearchParams({ node })}`,
    draw: ({ nodes, problems, charts, slow }) => [
      nodes.length > 1 && nodeLinks(nodes, node),
      ...problems.map((problem) => notice('bad', problem)),
      drawn(charts),
      charts.lags.some(([, values]) => values.some((value) => value?.[1])) && h('p', {},
        h('small', {}, 'A dotted line shows the lag of only some partitions. Partitions on ' +
          'other nodes are counted only while this page is open or the metrics are being read.')),
      h('div', { class: 'slow' }, slowest(page, slow)),
    ],
  }
}
