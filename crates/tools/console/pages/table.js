// Tables that are filtered and sorted as the page's address says.

import { address, h } from './dom.js'
import { count, number } from './format.js'

const ROWS_MAX = 300
/** The name of a column of buttons. */
const ACTIONS = 'actions'

/** Headings for columns whose JSON keys are not Kafka's terms, as in `commands/output.rs`. */
const HEADINGS = {
  api: 'API',
  bytes: 'size',
  client_id: 'client ID',
  copies: 'replicas',
  end: 'end offset',
  given_up: 'archived',
  id: 'ID',
  in_sync: 'ISR',
  lag_bytes: 'lag',
  leads: 'leaders',
  local_bytes: 'local size',
  metadata: 'quorum role',
  stored_bytes: 'stored size',
  url: 'URL',
}

/** The field that narrows the tables of a page. */
export const filterField = (page, placeholder = 'Filter') =>
  h('form', { role: 'search', class: 'filter' }, h('input', {
    type: 'search',
    name: 'filter',
    value: page.params.get('filter'),
    placeholder,
    'aria-label': 'Filter',
  }))

/**
 * A table of `rows`, each of which is a `thing`. `columns` maps the names of values in the rows to
 * a function that makes a cell of a row. A cell shows the plain value if that function is null or
 * returns nothing. Rows for which `isLast` is true stay at the end in any sort order.
 */
export function table(page, thing, columns, rows, isLast = () => false) {
  const found = sorted(page, filtered(page, Object.keys(columns), rows))
    .toSorted((a, b) => isLast(a) - isLast(b))
  return draw(caption(thing, rows.length, found.length), columns, rows, found.slice(0, ROWS_MAX),
    (name, isNumber) => heading(page, name, isNumber))
}

/** A table like `table`, whose rows the node has already filtered and sorted. */
export const fixedTable = (caption, columns, rows) => draw(caption, columns, rows, rows,
  (name, isNumber) => h('th', { scope: 'col', class: isNumber && 'number' }, label(name)))

/** Draws the rows in `shown`. All `rows` decide which columns are aligned as numbers. */
function draw(caption, columns, rows, shown, heading) {
  const names = Object.keys(columns)
  const numbers = new Set(names.filter((name) =>
    rows.every((row) => row[name] === null || typeof row[name] === 'number') &&
      rows.some((row) => row[name] !== null) && name !== names[0]))
  const kind = (name) => name === ACTIONS ? ACTIONS : numbers.has(name) && 'number'
  const cell = (row, name) =>
    h('td', { class: kind(name), 'data-label': label(name) },
      columns[name]?.(row) || plain(row[name]))
  const lines = shown.map((row) => h('tr', {}, names.map((name) => cell(row, name))))
  const headings = names.map((name) => name === ACTIONS
    ? h('th', { scope: 'col', 'aria-label': 'Actions' })
    : heading(name, numbers.has(name)))
  return h('div', { class: 'card scroll' }, h('table', { class: 'list' },
    h('caption', {}, caption),
    h('thead', {}, h('tr', {}, headings)),
    h('tbody', {}, lines)))
}

const label = (name) => HEADINGS[name] ?? name.replaceAll('_', ' ')

const plain = (value) => value === null ? '-' : [value].flat().join(', ')

function filtered(page, names, rows) {
  const text = (page.params.get('filter') ?? '').trim().toLowerCase()
  return rows.filter((row) => names.some((name) => plain(row[name]).toLowerCase().includes(text)))
}

/** `lag` for ascending order, `-lag` for descending order. */
const sorting = (page) => page.params.get('sort') ?? ''

function sorted(page, rows) {
  const name = sorting(page).replace(/^-/, '')
  if (!rows.some((row) => name in row)) return rows
  const { compare } = new Intl.Collator('en', { numeric: true })
  const ordered = rows.toSorted(({ [name]: a }, { [name]: b }) =>
    typeof a === 'number' && typeof b === 'number' ? a - b : compare(a ?? '', b ?? ''))
  return name === sorting(page) ? ordered : ordered.reverse()
}

function caption(thing, all, found) {
  if (found > ROWS_MAX) {
    return `The first ${ROWS_MAX} of ${count(found, thing)}. Use the filter to find the others.`
  }
  return found < all ? `${number(found)} of ${count(all, thing)}` : count(all, thing)
}

/** A column heading. It links to the table sorted by this column, or to the reverse order. */
function heading(page, name, isNumber) {
  const now = sorting(page)
  // People look for the greatest numbers.
  const [first, second] = isNumber ? [`-${name}`, name] : [name, `-${name}`]
  const params = { ...Object.fromEntries(page.params), sort: now === first ? second : first }
  const order = now === name ? 'ascending' : now === `-${name}` && 'descending'
  return h('th', { scope: 'col', class: isNumber && 'number', 'aria-sort': order },
    h('a', { href: address(page.path, params) }, label(name)))
}
