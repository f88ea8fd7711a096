// The user list, and the dialogs that add users, change passwords and remove users.

import { post, session } from './api.js'
import {
  actionsColumn, changeButton, checkbox, confirmation, copyButton, fieldRow, rowButton, textField,
} from './dialog.js'
import { button, emptyWithCommand, h, link, notice, tabs } from './dom.js'
import { filterField, table } from './table.js'

export const securityFrame = (page, action) => ({
  title: 'Security',
  actions: [filterField(page), action],
  tools: [tabs(page, 'Security', { Users: ['security'], ACLs: ['security', 'acls'] })],
})

/** Explains why a visitor who has not signed in usually cannot change users or ACLs. */
export function signInNotice() {
  const secure = new URL(location.href)
  secure.protocol = 'https:'
  return session.user === null && notice('plain',
    'If the cluster has users, only an administrator can make changes here. ',
    h('a', { href: secure }, 'Sign in over HTTPS'), '.')
}

export const users = (page) => ({
  ...securityFrame(page,
    changeButton('Add user', 'cluster-alter', addDialog, { class: 'primary' })),
  ask: 'users',
  draw(credentials) {
    if (credentials.length === 0) {
      return [emptyWithCommand('No users yet. Create the first one on the machine of a node',
        'gofka user add NAME --admin')]
    }
    const rows = [...Map.groupBy(credentials, ({ user }) => user)].map(([user, its]) =>
      ({ user, mechanisms: its.map(({ mechanism }) => mechanism) }))
    return [signInNotice(), table(page, 'user', {
      user: null,
      mechanisms: null,
      permissions: ({ user }) =>
        link('Show ACLs', ['security', 'acls'], { filter: `User:${user}` }),
      ...actionsColumn(({ user }) => [
        rowButton('Change password', 'cluster-alter', `of ${user}`, () => passwordDialog(user)),
        rowButton('Remove', 'cluster-alter', user, () => removeDialog(user)),
      ]),
    }, rows)]
  },
})

const passwordField = () => textField('Password', 'password',
  { type: 'password', autocomplete: 'new-password', placeholder: 'generate a random one' })

/** Splits a list of names at commas. */
const names = (text) => text.split(',').map((name) => name.trim()).filter(Boolean)

const addDialog = () => ({
  title: 'Add user',
  body: [
    fieldRow(textField('Name', 'name', { required: true }), passwordField()),
    textField('Topics', 'topics',
      { hint: 'Separate names with commas. A trailing * matches every name with that prefix.' }),
    fieldRow(checkbox('Read these topics', 'read'), checkbox('Write to these topics', 'write')),
    fieldRow(textField('Consumer groups', 'groups'), textField('Transactional IDs', 'ids')),
    checkbox('Read metrics and cluster details', 'metrics'),
    checkbox('Administrator: may do everything', 'admin'),
  ],
  submit: 'Add',
  async run({ name, password, topics, groups, ids, read, write, metrics, admin }) {
    const lists = { topics: names(topics), groups: names(groups), transactional_ids: names(ids) }
    const rights = { ...lists, read, write, metrics, admin }
    if (lists.topics.length > 0 && !read && !write) {
      throw new Error('Choose whether the user may read the topics, write to them, or both.')
    }
    const added = await post('user/add', { name: name.trim(), password: password || null, rights })
    return {
      title: `User ${name.trim()} was added`,
      body: [
        password === '' && shownOnce(added.password),
        h('p', {}, 'Download the client settings now. They contain the password.'),
        h('div', { class: 'actions' }, Object.entries(added.files).map(([file, text]) =>
          button(file, () => download(file, text)))),
      ],
    }
  },
})

function download(file, text) {
  const href = URL.createObjectURL(new Blob([text], { type: 'application/octet-stream' }))
  h('a', { href, download: file }).click()
  URL.revokeObjectURL(href)
}

const shownOnce = (password) => h('section', { class: 'data' },
  h('h3', {}, 'The password, which is shown only once', copyButton('the password', password)),
  h('pre', {}, password))

const passwordDialog = (name) => ({
  title: `Change the password of ${name}`,
  body: [
    h('p', {}, 'The connections that authenticated with the old password are closed.'),
    fieldRow(
      textField('Name', 'name', { autocomplete: 'username', value: name, readonly: true }),
      passwordField()),
  ],
  submit: 'Change password',
  destructive: true,
  async run({ password }) {
    // The browser asks for the new password at once, before a generated one could be read.
    if (password === '' && name === session.user) throw new Error('Enter your new password.')
    const changed = await post('user/password', { name, password: password || null })
    const title = `The password of ${name} was changed`
    if (password !== '') return `${title}.`
    return { title, body: [shownOnce(changed.password)] }
  },
})

const removeDialog = (name) => confirmation(`Remove user ${name}?`,
  "The user's password, Allow ACLs and quotas are deleted, and its connections are closed." +
    (name === session.user ? ' You are signed in as this user, and will lose access.' : ''),
  'Remove', async () => {
    const { note } = await post('user/remove', { name })
    const title = `User ${name} was removed`
    return note === null ? `${title}.` : { title, body: [notice('plain', note)] }
  })
