// The ACL list, and the dialogs that add and remove ACLs.

import { post } from './api.js'
import {
  actionsColumn, changeButton, checkbox, confirmation, fieldRow, rowButton, selectField, textField,
} from './dialog.js'
import { badge, empty, emptyWithCommand, h } from './dom.js'
import { count } from './format.js'
import { table } from './table.js'
import { securityFrame, signInNotice } from './users.js'

const DISABLED = 'Authorization is disabled. It starts to apply when you create the first user'

/** The operations of each resource type, from the last response. */
let operations = new Map()

export const acls = (page) => ({
  ...securityFrame(page,
    changeButton('Add ACL', 'cluster-alter', addDialog, { class: 'primary' })),
  ask: 'acls',
  draw(response) {
    operations = new Map(response?.operations)
    if (response === null) return [emptyWithCommand(DISABLED, 'gofka user add NAME --admin')]
    const rows = response.acls
    if (rows.length === 0) return [empty('No ACLs yet.')]
    return [signInNotice(), table(page, 'ACL', {
      principal: null,
      permission: ({ permission }) => badge(permission, permission === 'Allow' ? 'good' : 'bad'),
      operation: null,
      resource: null,
      name: null,
      pattern: null,
      host: null,
      ...actionsColumn((acl) =>
        rowButton('Remove', 'cluster-alter', inWords(acl), () => removeDialog(acl))),
    }, rows)]
  },
})

const inWords = ({ permission, principal, operation, resource, name, pattern, host }) =>
  `${permission} ${principal} ${operation} on ${resource} ${name}` +
  `${pattern === 'Prefixed' ? '*' : ''}${host === '*' ? '' : ` from ${host}`}`

const asOptions = (names) => [...names].map((name) => [name, name])

function addDialog() {
  if (operations.size === 0) {
    const why = 'Authorization is disabled, or the list of ACLs could not be loaded.'
    return { title: 'Add ACL', body: [h('p', {}, why)] }
  }
  const resource = selectField('Resource type', 'resource', asOptions(operations.keys()))
  const name = textField('Resource name', 'name',
    { required: true, hint: 'A trailing * matches every name with that prefix.' })
  const choices = h('fieldset', {})
  const showOperations = () => {
    const type = resource.control.value
    name.control.disabled = type === 'Cluster'
    choices.replaceChildren(h('legend', {}, 'Operations'),
      ...operations.get(type).map((operation) => checkbox(operation, operation)))
  }
  resource.addEventListener('change', showOperations)
  showOperations()
  return {
    title: 'Add ACL',
    body: [
      fieldRow(
        textField('User', 'principal', { required: true, hint: '* means all users.' }),
        selectField('Permission', 'permission', asOptions(['Allow', 'Deny']))),
      fieldRow(resource, name),
      choices,
      textField('Client address', 'host', { placeholder: 'any' }),
    ],
    submit: 'Add',
    run: add,
  }
}

function add(values) {
  const { permission, resource } = values
  const chosen = operations.get(resource).filter((operation) => values[operation])
  if (chosen.length === 0) throw new Error('Choose at least one operation.')
  const principal = values.principal.trim()
  const send = async () => {
    const [name, host] = [values.name.trim(), values.host.trim() || null]
    await post('acl/add', { principal, permission, operations: chosen, resource, name, host })
    return `${count(chosen.length, 'ACL was', 'ACLs were')} added.`
  }
  if (permission === 'Allow') return send()
  return confirmation(`Deny ${chosen.join(', ')} to ${principal}?`,
    'A Deny ACL takes precedence over all Allow ACLs, including those of administrators.',
    'Deny', send)
}

const removeDialog = (acl) => confirmation('Remove this ACL?', inWords(acl), 'Remove', async () => {
  await post('acl/remove', acl)
  return 'The ACL was removed.'
})
