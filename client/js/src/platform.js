// What differs between Node and browsers.

import { FetchHttp } from './fetchhttp.js'

/** @typedef {import('./exchange.js').Http} Http */

// @ts-ignore: the types of Node may not be installed
const IS_NODE = Boolean(globalThis.process?.versions?.node)

/** A browser sends a request again, without telling the page, if a reused connection breaks. */
export const MAY_RESEND_UNSEEN = !IS_NODE

/**
 * How many requests of each kind one client may have in flight. In HTTP/1.1 each request needs a
 * connection, and a browser has only six connections to a host. It would queue further requests in
 * front of the renewals of locks.
 */
export const REQUEST_LIMITS = IS_NODE
  ? { calls: 128, callsOfLane: 16, generalCalls: 64, renewalsOfShard: 16, lockWatches: 64 }
  : { calls: 4, callsOfLane: 1, generalCalls: 2, renewalsOfShard: 1, lockWatches: 1 }

/**
 * Node does not use fetch, because fetch cannot close its idle connections.
 * @returns {Promise<Http>}
 */
export async function createHttp() {
  if (IS_NODE) return new (await import('./nodehttp.js')).NodeHttp()
  return new FetchHttp()
}
