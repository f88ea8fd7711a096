// For every program in JavaScript that is written from now on.
'use strict'

const js = require('@eslint/js')
const globals = require('globals')

// What there was before is left as it is: this list only shrinks.
const BEFORE = [
  'compat-tests/clients/node/admin.js',
  'compat-tests/clients/node/cluster.js',
  'compat-tests/clients/node/driver.js',
  'compat-tests/clients/node/groups.js',
  'compat-tests/clients/node/records.js',
  'compat-tests/clients/node/transactions.js',
  'compat-tests/clients/node/wider.js',
  'examples/node/change-feed.js',
  'examples/node/consumer.js',
  'examples/node/producer.js',
]

const CONSOLE = 'crates/tools/console/pages/'

module.exports = [
  { ignores: ['**/target/', '**/.venv/', ...BEFORE] },
  js.configs.recommended,
  { ignores: [`${CONSOLE}**`], languageOptions: { globals: globals.node } },
  { files: ['**/*.js'], ignores: [`${CONSOLE}**`], languageOptions: { sourceType: 'commonjs' } },
  { files: [`${CONSOLE}**/*.js`], languageOptions: { globals: globals.browser } },
]
