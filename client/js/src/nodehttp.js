// @ts-ignore: the types of Node may not be installed
import http from 'node:http'
// @ts-ignore: the types of Node may not be installed
import https from 'node:https'

/** @typedef {import('./exchange.js').Http} Http */

// By default, nodes close a connection that has been idle for two minutes. The client closes it
// earlier, so that no request is sent on a connection that is being closed.
const IDLE_TIMEOUT_MS = 60_000

/**
 * Sends requests in Node, in HTTP/1.1. Idle connections do not keep the process running.
 * @implements {Http}
 */
export class NodeHttp {
  /** @type {Map<string, any>} The pool of connections of each endpoint. */
  #agents = new Map()

  /** @type {Http['send']} */
  send(endpoint, { target, method, headers, body }) {
    const usesTLS = endpoint.startsWith('https:')
    const library = usesTLS ? https : http
    if (!this.#agents.has(endpoint)) {
      this.#agents.set(endpoint, new library.Agent({ keepAlive: true, timeout: IDLE_TIMEOUT_MS }))
    }
    const request = library.request(endpoint, { path: target, method, headers, agent: this.#agents.get(endpoint) })
    let isConnected = false
    request.once('socket', (/** @type {any} */ socket) => {
      if (request.reusedSocket) isConnected = true
      else socket.once(usesTLS ? 'secureConnect' : 'connect', () => (isConnected = true))
    })
    const reply = new Promise((resolve, reject) => {
      request.once('response', (/** @type {any} */ response) => resolve(toReply(response)))
      request.on('error', reject)
    })
    request.end(body)
    return { reply, abort: () => request.destroy(), mayHaveArrived: () => isConnected }
  }

  /** @type {Http['discredit']} */
  discredit(endpoint) {
    const agent = this.#agents.get(endpoint)
    if (!agent) return
    this.#agents.delete(endpoint)
    agent.maxFreeSockets = 0 // a connection that is in use is closed when its request has ended
    for (const socket of Object.values(agent.freeSockets).flat()) /** @type {any} */ (socket).destroy()
  }

  close() {
    for (const agent of this.#agents.values()) agent.destroy()
    this.#agents.clear()
  }
}

/** @param {any} response @returns {import('./exchange.js').Reply} */
function toReply(response) {
  const chunks = response[Symbol.asyncIterator]()
  return {
    status: response.statusCode,
    header: name => response.headers[name.toLowerCase()],
    read: async () => (await chunks.next()).value,
  }
}
