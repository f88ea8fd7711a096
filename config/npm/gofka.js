#!/usr/bin/env node
// The `gofka` command of the npm package. It runs the binary from the package of this platform,
// and passes on arguments, standard streams, signals and the exit status.
'use strict'

const { spawn } = require('node:child_process')
const fs = require('node:fs')
const os = require('node:os')

const { findBinary } = require('./binary.js')

const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM']

function fail(message) {
  console.error(`gofka: ${message}`)
  process.exit(1)
}

function cannotRun(binary, error) {
  fail(
    `cannot run ${binary}: ${error.code}. ` +
      'Install the package again, on a file system that is not mounted with noexec.',
  )
}

function runAsChild(binary, args) {
  // The handlers come first, so that no signal can end this process and leave the child behind.
  for (const signal of SIGNALS) {
    process.on(signal, () => child.kill(signal))
  }
  const child = spawn(binary, args, { stdio: 'inherit' })
  child.on('error', (error) => cannotRun(binary, error))
  child.on('exit', (status, signal) => {
    if (signal === null) {
      process.exit(status)
    }
    process.removeAllListeners(signal)
    process.kill(process.pid, signal)
    // Node.js ignores some signals, such as SIGPIPE. A shell would report this status.
    process.exit(128 + os.constants.signals[signal])
  })
}

let binary
try {
  binary = findBinary()
} catch (error) {
  fail(error.message)
}
const args = process.argv.slice(2)
try {
  fs.accessSync(binary, fs.constants.X_OK)
} catch (error) {
  cannotRun(binary, error)
}
// Node.js 22.15 and later can replace this process, so that even SIGKILL reaches the binary.
if (process.execve) {
  process.execve(binary, [binary, ...args], process.env)
} else {
  runAsChild(binary, args)
}
