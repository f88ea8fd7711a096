// How evenly replicas, leaders and bytes are spread, and the moves that are in progress.

import { post } from './api.js'
import { clusterFrame, isBroker, nodeBadge } from './cluster.js'
import { changeButton } from './dialog.js'
import { badge, bar, empty, h, link, notice, stats } from './dom.js'
import { count, number, size, some, total } from './format.js'
import { table } from './table.js'

const REFRESH_MS = 2000
const STATE_TONES = { idle: 'good', running: 'busy', paused: 'bad' }

function summary(balancer, moves) {
  const [copied, all] = [total(moves, 'copied_bytes'), total(moves, 'total_bytes')]
  return stats({
    ...balancer && {
      Balancer: badge(balancer.state, STATE_TONES[balancer.state]),
      Mode: balancer.mode,
      Planned: `${count(balancer.planned_moves, 'move')}, ${size(balancer.planned_bytes)}`,
    },
    'In progress': count(moves.length, 'move'),
    'Left to copy': size(Math.max(0, all - copied)),
  })
}

function nodeTable(page, nodes, draining) {
  const share = (name, format) => {
    const most = Math.max(...nodes.map((node) => node[name] ?? 0))
    return (node) => node[name] !== null && bar(node[name], most, format(node[name]))
  }
  return table(page, 'broker', {
    node: ({ node }) => `Node ${node}`,
    state: (row) => [nodeBadge(row), ' ', draining.includes(row.node) && badge('draining', 'busy')],
    copies: share('copies', number),
    leads: share('leads', number),
    bytes: share('bytes', size),
  }, nodes)
}

/** Where a partition is moving, in words. */
function route({ adding, removing, node, log_dir: dir }) {
  if (dir !== undefined) return `to ${dir} on node ${node}`
  const nodes = (word, ids) =>
    ids.length > 0 && `${word} node${ids.length > 1 ? 's' : ''} ${some(ids)}`
  return [nodes('from', removing), nodes('to', adding)].filter(Boolean).join(' ') || 'reordering'
}

const moveTable = (page, moves) => table(page, 'move', {
  partition: ({ topic, partition }) => link(partition, ['topics', topic, 'partitions']),
  move: null,
  progress: ({ copied_bytes: copied, total_bytes: all }) =>
    bar(copied, all, `${size(copied)} of ${size(all)}`),
}, moves.map((move) => ({
  ...move,
  partition: `${move.topic}-${move.partition}`,
  move: route(move),
  progress: move.copied_bytes / (move.total_bytes || 1),
})))

function pauseButton(paused) {
  const verb = paused ? 'Pause' : 'Resume'
  return changeButton(`${verb} the balancer`, 'cluster-alter', () => ({
    title: `${verb} the balancer?`,
    body: [h('p', {}, 'A paused balancer starts no moves. The moves in progress finish.')],
    submit: verb,
    async run() {
      await post('balancing/pause', { paused })
      return `The balancer is ${paused ? 'paused' : 'resumed'}.`
    },
  }))
}

export const balancing = (page) => ({
  ...clusterFrame(page),
  ask: 'balancing',
  refreshMs: () => REFRESH_MS,
  draw: ({ nodes, moves, balancer }) => [
    (balancer?.blocked ?? []).map((why) => notice('bad', why)),
    summary(balancer, moves),
    balancer && h('div', { class: 'toolbar' }, pauseButton(balancer.state !== 'paused')),
    nodeTable(page, nodes.filter(isBroker), balancer?.draining ?? []),
    moves.length > 0 ? moveTable(page, moves) : empty('No replicas are moving.'),
  ],
})
