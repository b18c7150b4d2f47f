// The entry point of TestJavaScriptClient in Node. An argument selects tests by a part of their name.

import * as everywhere from './everywhere.mjs'
import * as faults from './faults.mjs'
import { runTests } from './harness.mjs'
import * as programs from './programs.mjs'

const { KVORUM_ENDPOINT, KVORUM_TOKEN } = process.env
const tests = Object.entries({ ...everywhere, ...faults, ...programs })
const selected = Object.fromEntries(tests.filter(([name]) => name.includes(process.argv[2] ?? '')))
const cluster = { endpoints: KVORUM_ENDPOINT.split(','), token: KVORUM_TOKEN, platform: 'node' }
const failures = await runTests(selected, cluster)
console.log(failures)
process.exit(failures ? 1 : 0)
