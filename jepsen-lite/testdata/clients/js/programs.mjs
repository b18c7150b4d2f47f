// Tests that run a program in a Node process of its own, which must exit by itself.

import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import { equal } from './harness.mjs'

const DIRECTORY = new URL('../../../../client/js/', import.meta.url)

async function run(program, { endpoints, token }) {
  const source = program
    .replace("'kvorum'", `'${new URL('kvorum.js', DIRECTORY)}'`)
    .replace("'http://127.0.0.1:8080'", `'${endpoints}', { token: '${token}' }`)
  const options = { timeout: 20_000 }
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', source], options)
  return stdout + stderr
}

/** The blocks of the README are one program. Each console.log has its output as a comment. */
export async function readmePrintsWhatItSays(context) {
  const readme = await readFile(new URL('README.md', DIRECTORY), 'utf8')
  const program = [...readme.matchAll(/```js\n(.*?)```/gs)].map(match => match[1]).join('')
  const output = [...program.matchAll(/console\.log\(.* \/\/ (.*\n)/g)].map(match => match[1])
  equal(output.length, 4)
  equal(await run(program, context), output.join(''))
}

export async function programExitsWithAndWithoutClose(context) {
  const start = `import { Client } from 'kvorum'
    const kv = new Client('http://127.0.0.1:8080')
    const key = '${context.prefix}a'
    await kv.lock(key, () => kv.put(key, 'Zoë'))
    for await (const { item } of kv.watch({ key })) {
      console.log(String(item).includes('Zoë'), (await import('node:util')).inspect(item).includes('Zoë'))
      break
    }
  `
  equal(await run(start, context), 'true true\n')
  const busy = `await kv.watch({ key }).next()
    await new Promise(acquired => kv.lock(key, () => new Promise(() => acquired())))
    kv.lock(key, () => {}).catch(() => {})
    await kv.close()
  `
  equal(await run(start + busy, context), 'true true\n')
}
