// Opens a copy of examples/http/orders.html in Chromium, and prints each line that the page shows.
// It prints "closed" if the browser gives the stream up. Usage: node browser.js URL
/* global document, stream, MutationObserver, report */
'use strict'

const { launch } = require('../clients/node/console-visitor')

function watch() {
  const orders = document.querySelector('#orders')
  const reportLines = () => {
    report(orders.textContent)
    orders.replaceChildren()
  }
  const reportEnd = () => stream.readyState === stream.CLOSED && report('closed\n')
  new MutationObserver(reportLines).observe(orders, { childList: true })
  stream.addEventListener('error', reportEnd)
  reportLines()
  reportEnd()
}

async function main() {
  const page = await (await launch()).newPage()
  await page.exposeFunction('report', (text) => process.stdout.write(text))
  await page.goto(process.argv[2], { timeout: 0 })
  await page.evaluate(watch)
}

main()
