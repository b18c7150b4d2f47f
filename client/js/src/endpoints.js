const SEARCH_INTERVAL_MS = 1000
/** How long calls wait for a learnt node to answer a probe, before they try a failed endpoint again. */
const SEARCH_WAIT_MS = 200
/** How many learnt nodes are probed at once. */
const MAX_PROBES = 16

/**
 * Chooses the endpoint for each request. The configured endpoints are used in turn. When all of them
 * have failed, the nodes that the client has learnt from the cluster are probed in the background.
 * Calls go only to learnt nodes that have answered, so unreachable addresses do not delay any call.
 */
export class Endpoints {
  #configured
  #hasToken
  #probe
  /** @type {Set<string>} The configured endpoints that have failed since the last success of one. */
  #failed = new Set()
  /** @type {string[]} */
  #learnt = []
  /** @type {Set<string>} The learnt nodes that have answered a probe, and have not failed since. */
  #reachable = new Set()
  #searched = -Infinity

  /**
   * @param {string[]} urls @param {boolean} hasToken
   * @param {(endpoint: string, isLearnt: boolean) => Promise<boolean>} probe Says whether an endpoint works.
   */
  constructor(urls, hasToken, probe) {
    if (!urls.length) throw new TypeError('give an endpoint, such as http://127.0.0.1:8080')
    this.#configured = [...new Set(urls.map(url => parseEndpoint(url, hasToken)))]
    this.#hasToken = hasToken
    this.#probe = probe
    /** The endpoint for the next request. */
    this.preferred = this.#configured[0]
  }

  /** The number of endpoints that calls use at the moment. */
  get count() {
    return this.#configured.length + this.#reachable.size
  }

  /** How much longer it is worth waiting for the probes of learnt nodes, in milliseconds. */
  get searchTimeLeft() {
    return this.#reachable.size > 0 ? 0 : Math.max(0, this.#searched + SEARCH_WAIT_MS - performance.now())
  }

  /**
   * Replaces the learnt nodes.
   * @param {string[]} addresses Each as host:port.
   */
  learn(addresses) {
    const { protocol } = new URL(this.#configured[0])
    this.#learnt = addresses.flatMap(address => {
      try {
        const endpoint = parseEndpoint(`${protocol}//${address}`, this.#hasToken)
        return this.#configured.includes(endpoint) ? [] : [endpoint]
      } catch {
        return [] // the address is malformed, or the token would reach it unencrypted
      }
    })
  }

  /**
   * Makes later requests avoid an endpoint that has failed.
   * @param {string} endpoint
   */
  leave(endpoint) {
    const candidates = [...this.#configured, ...this.#reachable]
    if (this.preferred === endpoint) this.preferred = candidates[candidates.indexOf(endpoint) + 1] ?? candidates[0]
    this.#reachable.delete(endpoint)
    if (this.#configured.includes(endpoint)) this.#failed.add(endpoint)
    if (this.#haveAllFailed && this.#learnt.length > 0 && this.#mayStartSearch()) {
      // Rotate the list, so that the next search in a large cluster tries other nodes.
      const probed = this.#learnt.splice(0, MAX_PROBES)
      this.#learnt.push(...probed)
      for (const node of probed) void this.#tryLearnt(node)
    }
  }

  /**
   * Notes that an endpoint has answered.
   * @param {string} endpoint
   */
  confirm(endpoint) {
    if (this.#configured.includes(endpoint)) {
      this.#returnTo(endpoint)
    } else if (this.#mayStartSearch()) {
      for (const configured of this.#configured) void this.#tryConfigured(configured)
    }
  }

  get #haveAllFailed() {
    return this.#failed.size === this.#configured.length
  }

  #mayStartSearch() {
    if (performance.now() < this.#searched + SEARCH_INTERVAL_MS) return false
    this.#searched = performance.now()
    return true
  }

  /** @param {string} endpoint */
  async #tryLearnt(endpoint) {
    if (!(await this.#probe(endpoint, true)) || !this.#haveAllFailed) return
    if (!this.#reachable.has(this.preferred)) this.preferred = endpoint
    this.#reachable.add(endpoint)
  }

  /** @param {string} endpoint */
  async #tryConfigured(endpoint) {
    if (await this.#probe(endpoint, false)) this.#returnTo(endpoint)
  }

  /** @param {string} endpoint A configured endpoint that works. */
  #returnTo(endpoint) {
    if (this.#reachable.has(this.preferred)) this.preferred = endpoint
    this.#failed.clear()
    this.#reachable.clear()
  }
}

/** @param {string} text @param {boolean} hasToken */
function parseEndpoint(text, hasToken) {
  if (!/^https?:\/\/[^/@?#]+\/?$/.test(text.trim())) {
    throw new TypeError('write each endpoint as http://host:port or https://host:port')
  }
  const { protocol, hostname, origin } = new URL(text)
  if (hasToken && protocol === 'http:' && !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname)) {
    throw new TypeError(`a token is not sent over plain HTTP to ${hostname}: use https://`)
  }
  return origin
}
