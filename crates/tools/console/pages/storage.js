// The object store: what each partition has there and what waits, the backups and the ownership.

import { clusterFrame } from './cluster.js'
import { badge, empty, link, notice, stats, warning } from './dom.js'
import { number, size, time } from './format.js'
import { table } from './table.js'

const OWNERSHIP_TONES = { owner: 'good', 'not taken over': 'busy', lost: 'bad' }

const seconds = (value) => `${number(value)} s`

function summary({ nodes, stored_bytes: stored, lag_bytes: due, lag_seconds: lag }) {
  const hasBackups = nodes.some((node) => node.backup_interval_ms !== null)
  const last = nodes.find((node) => node.last_backup !== null)?.last_backup
  return stats({
    'In the object store': size(stored),
    'Due for upload': size(due),
    'Oldest byte not uploaded': due > 0 ? seconds(lag) : 'none',
    'Last metadata backup': hasBackups ? last && time(Date.parse(last)) : 'off',
  })
}

const nodeTable = (page, nodes) => table(page, 'broker', {
  node: ({ node }) => `Node ${node}`,
  url: null,
  ownership: ({ ownership }) => ownership && badge(ownership, OWNERSHIP_TONES[ownership]),
  restored_from: null,
  error: ({ error }) => error && warning(error),
}, nodes)

const partitionTable = (page, partitions) => table(page, 'partition', {
  partition: ({ topic, partition }) => link(partition, ['topics', topic, 'partitions']),
  kind: null,
  log_start_offset: null,
  local_start_offset: null,
  next_upload_offset: null,
  local_bytes: (row) => size(row.local_bytes),
  stored_bytes: (row) => size(row.stored_bytes),
  lag_bytes: ({ lag_bytes: bytes, lag_seconds: lag }) =>
    bytes > 0 ? `${size(bytes)}, ${seconds(lag)}` : size(0),
  error: ({ error }) => error && warning(error),
}, partitions.map((row) => ({ ...row, partition: `${row.topic}-${row.partition}` })))

export const storage = (page) => ({
  ...clusterFrame(page),
  ask: 'storage',
  draw(status) {
    const problems = status.problems.map((why) => notice('bad', why))
    if (status.nodes.length === 0) {
      return [problems, empty('No broker has an object store. Set remote.storage.url to use one.')]
    }
    return [
      problems,
      summary(status),
      nodeTable(page, status.nodes),
      status.partitions.length > 0 ? partitionTable(page, status.partitions)
        : empty('No topic is tiered or backed up.'),
    ]
  },
})
