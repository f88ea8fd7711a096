// The health line above every page, and the nodes with their disks.

import { badge, bar, h, link, notice, stats, tabs } from './dom.js'
import { count, number, size, some, total } from './format.js'
import { table } from './table.js'

/** A disk is marked when more than this share of it is in use. */
const NEARLY_FULL = 0.9
/** Kafka's terms for the quorum roles of the API, as in `commands/output.rs`. */
const ROLES = { follows: 'observer', 'leads, votes': 'leader', votes: 'follower' }

const isOffline = ({ state }) => state === 'gone'
export const isBroker = ({ state }) => state !== 'controller'

export function nodeBadge(node) {
  if (!isBroker(node)) return badge('controller')
  return isOffline(node) ? badge('offline', 'bad') : badge('online', 'good')
}

/** Says on every page that requests fail on purpose. */
function faultBadges(faults) {
  const active = faults?.rules.filter(({ remaining }) => remaining !== 0) ?? []
  const parts = [
    faults?.chaos?.paused === false && 'chaos',
    active.length > 0 && count(active.length, 'fault rule'),
  ].filter(Boolean)
  if (parts.length === 0) return []
  return [h('a', { href: '#/cluster' }, badge(parts.join(', '), 'busy')), ' ']
}

const faultDetails = (page, { rules, chaos }) => [
  chaos !== null && notice('plain', `Chaos with seed ${chaos.seed} is `,
    chaos.paused ? 'paused' : 'running', `, and has injected ${count(chaos.hits, 'fault')}.`),
  rules.length > 0 && table(page, 'fault rule', {
    id: null,
    rule: null,
    hits: ({ hits }) => number(hits),
    remaining: ({ remaining }) => remaining === null ? 'no limit' : number(remaining),
  }, rules),
]

export const health = {
  ask: 'cluster',
  placeholder: () => '',
  draw({ nodes, leaderless, lacking, warning: risk, faults }) {
    const offline = nodes.filter(isOffline).length
    const problems = [
      leaderless.length > 0 && `${count(leaderless.length, 'partition')} without a leader`,
      offline > 0 && `${count(offline, 'node')} offline`,
      lacking.length > 0 && count(lacking.length, 'under-replicated partition'),
      risk !== null && 'at risk',
    ].filter(Boolean)
    if (problems.length === 0) return [...faultBadges(faults), badge('all replicas in sync', 'good')]
    return [...faultBadges(faults),
      h('a', { href: '#/cluster' }, badge(problems.join(', '), 'bad'))]
  },
}

export const clusterFrame = (page) => ({
  title: 'Cluster',
  tools: [tabs(page, 'Cluster', {
    Nodes: ['cluster'],
    Balancing: ['cluster', 'balancing'],
    'Object store': ['cluster', 'storage'],
    Mirrors: ['cluster', 'mirrors'],
  })],
})

/** How full a log directory's file system is, including files that are not Gofka's. */
function diskUse({ total_bytes: capacity, usable_bytes: free }) {
  if (capacity === null || free === null) return '-'
  const share = 1 - free / capacity
  const text = `${Math.round(100 * share)}%, ${size(free)} free of ${size(capacity)}`
  return bar(share, 1, text, share > NEARLY_FULL && 'bad')
}

function logDirState({ offline, cordoned }) {
  if (offline) return badge('offline', 'bad')
  return cordoned ? badge('cordoned', 'busy') : badge('online', 'good')
}

const nodeTable = (page, nodes) => table(page, 'node', {
  node: ({ node, state }) =>
    state === 'in service' ? link(`Node ${node}`, ['cluster', node]) : `Node ${node}`,
  address: null,
  ...(nodes.some(({ rack }) => rack) && { rack: null }),
  state: nodeBadge,
  metadata: ({ metadata }) => ROLES[metadata],
  leads: ({ leads }) => number(leads),
  copies: ({ copies }) => number(copies),
  bytes: ({ bytes }) => size(bytes),
  version: null,
}, nodes)

function diskTable(page, nodes) {
  const rows = nodes.flatMap(({ node, log_dirs: dirs }) => dirs.map((dir) =>
    ({ ...dir, node, log_directory: dir.path, disk_use: diskUse(dir).textContent ?? null })))
  return rows.length > 0 && table(page, 'disk', {
    node: ({ node }) => `Node ${node}`,
    log_directory: null,
    state: logDirState,
    bytes: ({ bytes }) => size(bytes),
    disk_use: diskUse,
  }, rows)
}

export const cluster = (page) => ({
  ...clusterFrame(page),
  ask: 'nodes',
  draw(status) {
    const { nodes, partitions, leaderless, lacking, warning: risk } = status
    const list = (names, summary) => names.length > 0 &&
      notice('bad', h('strong', {}, summary), `: ${some(names, 100)}`)
    const brokers = nodes.filter(isBroker)
    const online = brokers.filter((node) => !isOffline(node))
    return [
      risk !== null && notice('bad', risk),
      ...status.shortages.map(([node, shortage]) => notice('bad', `Node ${node}: ${shortage}.`)),
      list(leaderless, `${count(leaderless.length, 'partition')} without a leader`),
      list(lacking, count(lacking.length, 'under-replicated partition')),
      stats({
        'Brokers online': `${online.length} of ${brokers.length}`,
        Partitions: number(partitions),
        Replicas: number(total(brokers, 'copies')),
        'Size on disk': size(total(online, 'bytes')),
      }),
      ...(status.faults ? faultDetails(page, status.faults) : []),
      nodeTable(page, nodes),
      diskTable(page, nodes),
      Object.entries(status.no_log_dirs).map(([node, why]) =>
        notice('plain', `The disks of node ${node} are not shown: ${why}`)),
      h('p', {}, h('small', {}, `Cluster ${status.cluster}, Gofka ${status.version}`)),
    ]
  },
})
