/** @typedef {import('./exchange.js').Http} Http */

/**
 * Sends requests in a browser, which manages the connections itself.
 * @implements {Http}
 */
export class FetchHttp {
  /** @type {Http['send']} */
  send(endpoint, { target, method, headers, body }) {
    const controller = new AbortController()
    const { signal } = controller
    const reply = fetch(endpoint + target, { method, headers, body, signal, cache: 'no-store', redirect: 'manual' })
    return {
      reply: reply.then(toReply, error => Promise.reject(withAdvice(error, endpoint))),
      abort: () => controller.abort(),
      mayHaveArrived: () => true, // a page cannot learn why a request has failed
    }
  }

  /** A page cannot close connections. A browser closes the connection of a request that is aborted. */
  discredit() {}

  close() {}
}

/** @param {Response} response @returns {import('./exchange.js').Reply} */
function toReply(response) {
  const reader = response.body?.getReader()
  return {
    status: response.status,
    header: name => response.headers.get(name) ?? undefined,
    read: async () => (await reader?.read())?.value,
  }
}

/** @param {Error} error @param {string} endpoint */
function withAdvice(error, endpoint) {
  const page = globalThis.location
  if (!page || page.origin === endpoint) return error
  const advice = `if the node runs, it needs ${page.host} in --allowed-hosts, and for TLS a trusted certificate`
  return new Error(`${error.message}: ${advice}`)
}
