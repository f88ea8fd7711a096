// Finds the binary in the npm package of this platform.
'use strict'

const path = require('node:path')

/** Returns the path of the binary, or throws an error that says what to install. */
function findBinary() {
  const { version, optionalDependencies } = require('./package.json')
  const platform = `${process.platform}-${process.arch}`
  const name = `@gofka/${platform}`
  if (!(name in optionalDependencies)) {
    const names = Object.keys(optionalDependencies).join(', ')
    throw new Error(`there is no binary for ${platform}. These packages exist: ${names}.`)
  }
  const advice = `Install the file gofka-${platform}-${version}.tgz with npm.`
  let manifest
  try {
    manifest = require.resolve(`${name}/package.json`)
  } catch {
    throw new Error(
      `the package ${name}, which contains the binary, is not installed. ${advice}\n` +
        'npm leaves it out with --omit=optional, with a lock file from another platform, ' +
        'and on Linux without glibc.',
    )
  }
  const found = require(manifest).version
  if (found !== version) {
    throw new Error(`the package ${name} has version ${found}, but ${version} is needed. ${advice}`)
  }
  return path.join(path.dirname(manifest), 'gofka')
}

module.exports = { findBinary }
