// The mirrors: the state and the lag of each topic, and the findings of the readiness check.

import { clusterFrame } from './cluster.js'
import { badge, empty, link, notice, stats, warning } from './dom.js'
import { number } from './format.js'
import { table } from './table.js'

const TONES = { MIRRORING: 'good', PAUSED: 'busy', STOPPING: 'busy', FAILED: 'bad' }
const ITEM_TONES = { complete: 'good', behind: 'busy', missing: 'bad', unchecked: 'bad' }

const seconds = (value) => (value === null ? '-' : `${number(value)} s`)

const topicTable = (page, topics) => table(page, 'topic', {
  topic: ({ topic }) => link(topic, ['topics', topic]),
  state: ({ state }) => badge(state, TONES[state]),
  partitions: null,
  lag: null,
  lag_seconds: ({ lag_seconds: lag }) => seconds(lag),
  missed: null,
  detail: ({ detail }) => detail && warning(detail),
}, topics)

const itemTable = (page, items) => table(page, 'item', {
  item: null,
  state: ({ state }) => badge(state, ITEM_TONES[state]),
  detail: null,
}, items)

const summary = (mirror) => stats({
  Mirror: mirror.mirror,
  Source: mirror.source,
  State: mirror.state,
  Topics: mirror.patterns,
})

export const mirrors = (page) => ({
  ...clusterFrame(page),
  ask: 'mirrors',
  draw(found) {
    if (found.mirrors.length === 0) {
      return [empty('The cluster has no mirror. Create one with gofka mirror create.')]
    }
    return [
      found.mirrors.map(summary),
      found.problems.map((why) => notice('bad', why)),
      found.notes.map((why) => notice('busy', why)),
      found.items.length > 0
        ? itemTable(page, found.items)
        : notice('plain', 'The readiness check finds nothing missing or behind.'),
      found.topics.length > 0 ? topicTable(page, found.topics) : empty('No topic matches yet.'),
    ]
  },
})
