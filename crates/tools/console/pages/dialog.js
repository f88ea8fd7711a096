// Modal dialogs with forms, for all changes.

import { reason, session } from './api.js'
import { button, h, select } from './dom.js'

const TOAST_MS = 6000
let toastTimer

/**
 * A button that opens the dialog of a change; nothing if the console is read-only. The style sheet
 * hides it if the user lacks the permission that it `needs`.
 */
export const changeButton = (text, needs, step, attributes) => session.read_only === null &&
  button(text, () => openDialog(step()), { 'data-needs': needs, ...attributes })

/** A button in a table row. `subject` tells screen readers which row it belongs to. */
export const rowButton = (text, needs, subject, step) =>
  changeButton(text, needs, step, { class: 'quiet', 'aria-label': `${text} ${subject}` })

/** The `actions` column of a table; no column if the console is read-only. */
export const actionsColumn = (cell) => session.read_only === null ? { actions: cell } : {}

/**
 * Opens a dialog. A step has a `title` and a `body` of nodes. Unless it only informs, it also has
 * the label of its `submit` button, whether that is `destructive`, and `run(values, form)`. That
 * returns the next step, or a message for the visitor after the change has been made.
 */
export function openDialog(first) {
  const dialog = h('dialog', { 'aria-labelledby': 'dialog-title' })
  // A running change cannot be cancelled, and its result may be a password that is shown only once.
  dialog.addEventListener('cancel', (event) => {
    if (dialog.querySelector('form[aria-busy]')) event.preventDefault()
  })
  dialog.addEventListener('close', () => dialog.open || dialog.remove())
  showStep(dialog, first)
}

function showStep(dialog, { title, body, submit, destructive, run }) {
  const close = button(run ? 'Cancel' : 'Close', () => dialog.close())
  const failure = h('div', { role: 'alert' })
  const confirm = run && h('button', { class: destructive ? 'danger' : 'primary' }, submit)
  const form = h('form', {},
    h('h2', { id: 'dialog-title' }, title), h('div', { class: 'fields' }, body), failure,
    h('footer', {}, close, confirm))
  form.addEventListener('submit', async (event) => {
    event.preventDefault()
    event.stopPropagation()
    if (form.ariaBusy || !run) return
    form.ariaBusy = close.disabled = true
    failure.replaceChildren()
    try {
      finishStep(dialog, await run(valuesOf(form), form))
    } catch (error) {
      failure.append(h('p', { class: 'notice bad' }, reason(error)))
      present(dialog)
    }
    form.ariaBusy = null
    close.disabled = false
  })
  dialog.replaceChildren(form)
  present(dialog)
  // Enter must not confirm a destructive step by accident.
  const first = form.querySelector('input:not([readonly]), select, textarea') ?? close
  first.focus()
}

function present(dialog) {
  if (dialog.open) return
  document.body.append(dialog)
  dialog.showModal()
}

function finishStep(dialog, outcome) {
  document.dispatchEvent(new Event('gofka-change'))
  if (typeof outcome !== 'string') return showStep(dialog, outcome)
  dialog.close()
  const toast = document.getElementById('toast')
  toast.replaceChildren(h('p', {}, outcome))
  clearTimeout(toastTimer)
  toastTimer = setTimeout(() => toast.replaceChildren(), TOAST_MS)
}

/** The text of each field by its name; for a checkbox, whether it is checked. */
const valuesOf = (form) => Object.fromEntries([...form.elements].filter(({ name }) => name)
  .map(({ name, type, value, checked }) => [name, type === 'checkbox' ? checked : value]))

/** A labelled control, with an optional hint below it. */
export const field = (label, control, hint) =>
  h('label', { class: 'field' }, h('span', {}, label), control, hint && h('small', {}, hint))

const VERBATIM = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' }

export const textField = (label, name, { hint, ...attributes } = {}) =>
  field(label, h('input', { name, ...VERBATIM, ...attributes }), hint)

export const areaField = (label, name, { hint, ...attributes } = {}) =>
  field(label, h('textarea', { name, ...VERBATIM, ...attributes }), hint)

export const selectField = (label, name, options, selected) =>
  field(label, select({ name }, options, selected))

export const checkbox = (label, name, checked) =>
  h('label', { class: 'check' }, h('input', { type: 'checkbox', name, checked }), label)

/** Fields side by side. */
export const fieldRow = (...fields) => h('div', { class: 'row' }, fields)

/** The number in an optional field, or null. */
export const optionalNumber = (text) => text === '' ? null : Number(text)

/** Parses lines of `NAME=VALUE` into pairs. `label` names the field in an error. */
export function pairs(label, text) {
  return text.split(/\r\n|\r|\n/).flatMap((line, index) => {
    if (line.trim() === '') return []
    const at = line.indexOf('=')
    if (at < 1) throw new Error(`${label}, line ${index + 1}: expected NAME=VALUE`)
    return [[line.slice(0, at).trim(), line.slice(at + 1).trim()]]
  })
}

/** A step that asks before a destructive change. */
export const confirmation = (title, text, submit, run) =>
  ({ title, body: [h('p', {}, text)], submit, destructive: true, run })

/** A button that copies `text`; nothing where the browser offers no clipboard. */
export const copyButton = (what, text) => Boolean(navigator.clipboard) &&
  button('Copy', async ({ target }) => {
    const isCopied = await navigator.clipboard.writeText(text).then(() => true, () => false)
    target.textContent = isCopied ? 'Copied' : 'Not allowed'
  }, { class: 'quiet', 'aria-label': `Copy ${what}` })
