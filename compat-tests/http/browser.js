// Opens a copy of examples/http/orders.html in Chromium, and prints each line that the page shows.
// Usage: node browser.js URL
/* global document, MutationObserver, report */
'use strict'

const { launch } = require('../clients/node/console-visitor')

function watch() {
  const orders = document.querySelector('#orders')
  const reportLines = () => {
    report(orders.textContent)
    orders.replaceChildren()
  }
  new MutationObserver(reportLines).observe(orders, { childList: true })
  reportLines()
}

async function main() {
  const page = await (await launch()).newPage()
  await page.exposeFunction('report', (text) => process.stdout.write(text))
  await page.goto(process.argv[2], { timeout: 0 })
  await page.evaluate(watch)
}

main()
