// A person at a real Chromium, for the tests of the web console. CHROMIUM names the browser.
'use strict'

const assert = require('assert/strict')
const fs = require('fs')
const path = require('path')
const puppeteer = require('puppeteer-core')
const { until } = require('./cluster')

const DESKTOP = { width: 1200, height: 720, deviceScaleFactor: 1.5 }

const launch = () => puppeteer.launch({
  executablePath: process.env.CHROMIUM,
  // Closing the pipe ends the browser. Its sandbox is not available everywhere.
  pipe: true,
  args: ['--no-sandbox'],
  defaultViewport: DESKTOP,
  // The browser does not know a test's CA. The tests with curl check the certificate.
  acceptInsecureCerts: true,
})

class Visitor {
  /** `site` is the node's URL, and `pictures` the directory for screenshots. */
  constructor(page, site, pictures) {
    Object.assign(this, { page, site, pictures, complaints: [] })
    page.setDefaultTimeout(60000)
    const complain = (what) => this.complaints.push(String(what))
    page.on('pageerror', complain)
    page.on('dialog', (dialog) => complain(`dialog: ${dialog.message()}`))
    page.on('console', (message) => {
      // The browser reports every error response. The tests check what the page shows instead.
      if (!message.text().startsWith('Failed to load')) complain(`console: ${message.text()}`)
    })
    page.on('request', (request) => {
      const url = request.url()
      if (!url.startsWith(`${site}/`) && !url.startsWith('data:')) complain(`requested: ${url}`)
    })
  }

  open(place) {
    return this.page.goto(`${this.site}/console/#/${place}`)
  }

  /** The visible text, without the list of time zones. */
  text() {
    const parts = '#health, #session, main, dialog, #toast'
    return this.page.$$eval(parts, (all) => all.map((part) => part.innerText).join('\n'))
  }

  async sees(...words) {
    const missing = async () => {
      const text = await this.text()
      return words.filter((word) => word.test ? !word.test(text) : !text.includes(word))
    }
    await until('it is shown', async () => (await missing()).length === 0).catch(async () =>
      assert.fail(`${this.page.url()} does not show ${await missing()}:\n${await this.text()}`))
  }

  async stopsSeeing(word) {
    await until(`${word} is gone`, async () => !(await this.text()).includes(word))
  }

  /** Clicks the element with this accessible name, inside the elements that `within` selects. */
  click(name, role = 'link', within = 'body') {
    return this.page.locator(`${within} ::-p-aria([name="${name}"][role="${role}"])`).click()
  }

  /** Clicks a button of the page, and fills in the dialog that it opens. */
  async fillIn(button, values = {}) {
    await this.click(button, 'button', 'main')
    await this.page.waitForSelector('dialog[open]')
    await this.enter(values)
  }

  /** Sets the dialog's fields by name. `true` clicks a checkbox. */
  async enter(values) {
    for (const [name, value] of Object.entries(values)) {
      const field = this.page.locator(`dialog [name="${name}"]`)
      await (value === true ? field.click() : field.fill(value))
    }
  }

  /** Clicks a button of the dialog, and waits for these words. */
  async submit(button, ...words) {
    await this.click(button, 'button', 'dialog')
    await this.sees(...words)
  }

  /** Saves a screenshot, and the text in it without numbers, which differ between runs. */
  async picture(name) {
    const file = path.join(this.pictures, `console-${name}`)
    await this.page.screenshot({ path: `${file}.png` })
    const numbers = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\d[\d.,]*/g
    fs.writeFileSync(`${file}.txt`, (await this.text()).replace(numbers, '0'))
  }
}

/** Runs each function with `args`. The log of a test that fails or hangs then says where. */
async function steps(functions, ...args) {
  for (const step of functions) {
    console.error(`${process.uptime().toFixed(1)} s: ${step.name}`)
    await step(...args)
  }
}

const close = (browser) => steps([function closesTheBrowser() {
  return browser.close()
}])

/** Runs a test, and exits with its result. */
const exitWith = (test) => test().then(() => process.exit(0), (error) => {
  console.error(error)
  process.exit(1)
})

module.exports = { DESKTOP, Visitor, close, exitWith, launch, steps }
