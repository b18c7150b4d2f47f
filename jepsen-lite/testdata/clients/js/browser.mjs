// The entry point of TestJavaScriptClient in a browser.

import * as everywhere from './everywhere.mjs'
import { runTests } from './harness.mjs'

export function run(endpoints, token) {
  return runTests(everywhere, { endpoints: endpoints.split(','), token, platform: 'browser' })
}
