// The console: shows the view that the address after `#` selects.
//
// A view is a function of a page, which is the parsed address. It returns a `title`, and optionally
// a `parent` link, `actions`, a `summary` and `tools`. Its other fields are for `Region.show`.

import { acls } from './acls.js'
import { activity } from './activity.js'
import { get, session } from './api.js'
import { balancing } from './balancing.js'
import { cluster, health } from './cluster.js'
import { openDialog } from './dialog.js'
import { address, badge, button, fill, h, link, notice } from './dom.js'
import { localZone, setZone, withZone, zone, ZONES } from './format.js'
import { group, groups, groupsOfTopic } from './groups.js'
import { messages } from './messages.js'
import { jobs } from './queues.js'
import { Region } from './region.js'
import { subjects, subjectsOfTopic } from './schemas.js'
import { nodeSettings, topicSettings } from './settings.js'
import { mirrors } from './mirrors.js'
import { storage } from './storage.js'
import { subject } from './subject.js'
import { partitions, topics } from './topics.js'
import { users } from './users.js'

const byId = (id) => document.getElementById(id)
const content = new Region(byId('content'), (reason, nodes) => [
  h('div', { class: 'notice bad', role: 'alert' },
    h('span', {}, reason, nodes.length > 0 && ' The data below is from an earlier response.'),
    button('Try again', () => show(true))),
  ...nodes,
])
// The content shows the same failure.
const summary = new Region(byId('summary'), (_, nodes) => nodes)
let page = {}

/** `#/topics/orders?from=-50` as path and params. */
function here() {
  const [, path, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/)
  return { path: (path || 'topics').split('/').map(decoded), params: new URLSearchParams(query) }
}

/** Decodes a part of an address. A part that somebody typed may not be validly encoded. */
function decoded(part) {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

function viewOf({ path: [section, name, part] }) {
  if (section === 'activity') return activity
  if (section === 'security') return name === 'acls' ? acls : users
  if (section === 'cluster' && name === 'balancing') return balancing
  if (section === 'cluster' && name === 'mirrors') return mirrors
  if (section === 'cluster' && name === 'storage') return storage
  if (section === 'cluster') return name ? nodeSettings : cluster
  if (section === 'groups' && part === 'jobs') return jobs
  if (section === 'groups') return name ? group : groups
  if (section === 'schemas') return name ? subject : subjects
  if (!name) return topics
  if (part === 'partitions') return partitions
  if (part === 'groups') return groupsOfTopic
  if (part === 'schemas') return subjectsOfTopic
  return part === 'settings' ? topicSettings : messages
}

/** Shows what the address selects. With `again`, the content is reloaded even if it is the same. */
function show(again) {
  page = here()
  const { title, parent, actions = [], summary: figures, tools = [], ...view } = viewOf(page)(page)
  document.title = `${title} - Gofka`
  fill(byId('head'), [
    h('div', {}, parent && link(parent, page.path.slice(0, 1)), h('h1', { tabindex: -1 }, title)),
    h('div', { class: 'actions' }, actions),
  ])
  fill(byId('tools'), tools)
  for (const tab of document.querySelectorAll('#sections a')) {
    tab.ariaCurrent = tab.hash === address([page.path[0]]) ? 'page' : null
  }
  hideDeniedActions(page.path)
  summary.show(figures)
  content.show(view, again)
}

/** The query for which the denied actions were requested last. */
let deniedFor = null

/** If the request fails, all buttons stay, and the broker refuses what is not allowed. */
async function hideDeniedActions([section, name]) {
  const kind = name && { topics: 'topic', groups: 'group' }[section]
  const query = String(new URLSearchParams(kind ? { [kind]: name } : {}))
  if (query === deniedFor || session.read_only !== null) return
  deniedFor = query
  const denied = await get(`denied?${query}`).catch(() => [])
  if (query === deniedFor) document.body.dataset.denied = denied.join(' ')
}

/** Goes to this page with other params. Params without a value are left out. */
function change(fields, go) {
  const params = new URLSearchParams(page.params)
  for (const [name, value] of fields) {
    if (value === '') params.delete(name)
    else params.set(name, value)
  }
  const target = address(page.path, params)
  if (target !== location.hash) go(target)
}

/** The params that a form sets. A time gets its zone, so that the address can be shared. */
function paramsOf(form, submitter) {
  const fields = [...form.elements].filter((it) => it.name && it.type !== 'submit')
  if (submitter?.name) fields.push(submitter)
  return fields.map(({ name, type, value, checked }) => {
    if (type === 'checkbox') return [name, checked ? '1' : '']
    return [name, name === 'from' ? withZone(value) : value]
  })
}

function showSession() {
  const explain = () =>
    openDialog({ title: 'Read-only console', body: [notice('plain', session.read_only)] })
  fill(byId('session'), [
    session.read_only !== null && button('Read-only', explain, { class: 'quiet' }),
    session.user !== null && h('span', {}, 'Signed in as ', h('strong', {}, session.user)),
  ])
  const label = (name) => name === localZone && name !== 'UTC' ? `${name} (local)` : name
  byId('zone').append(...ZONES.map((name) =>
    h('option', { value: name, selected: name === zone }, label(name))))
}

addEventListener('popstate', () => {
  const before = String(page.path)
  document.querySelector('dialog:not(:has([aria-busy]))')?.close()
  show()
  if (String(page.path) === before) return
  document.querySelector('h1').focus({ preventScroll: true })
  // The back button restores the scroll position.
  if (history.state === null) scrollTo(0, 0)
  history.replaceState('seen', '')
})

document.addEventListener('submit', (event) => {
  event.preventDefault()
  change(paramsOf(event.target, event.submitter), (target) => history.pushState('seen', '', target))
  show(true)
})

document.addEventListener('input', ({ target }) => {
  if (target.name !== 'filter') return
  change([['filter', target.value]], (address) => history.replaceState('seen', '', address))
  show()
})

document.addEventListener('gofka-change', () => {
  summary.invalidate()
  content.invalidate()
})

byId('zone').addEventListener('change', ({ target }) => {
  setZone(target.value)
  show()
})
byId('skip').addEventListener('click', () => document.querySelector('h1').focus())

history.replaceState('seen', '')
showSession()
new Region(byId('health'), () => [badge('no response', 'bad')]).show(health)
show()
