// The settings with which kafkajs logs in: those of `librdkafka.conf` in the folder that
// COMPAT_SETTINGS names (compat-tests/src/user.rs). Without it, it speaks plain text.
'use strict'

const fs = require('fs')
const path = require('path')

function login() {
  const folder = process.env.COMPAT_SETTINGS
  if (!folder) return {}
  const text = fs.readFileSync(path.join(folder, 'librdkafka.conf'), 'utf8')
  const settings = Object.fromEntries(text.split('\n').map((line) => line.split(/=(.*)/, 2)))
  return {
    ssl: { ca: [fs.readFileSync(settings['ssl.ca.location'], 'utf8')] },
    sasl: {
      mechanism: settings['sasl.mechanisms'].toLowerCase(),
      username: settings['sasl.username'],
      password: settings['sasl.password'],
    },
  }
}

module.exports = { login }
