import { randomHex } from './encoding.js'
import { Semaphore } from './semaphore.js'

/** How many writers of one pool may be in use at once. It allows for the largest batch. */
const MAX_WRITERS = 20_000

/** A writer has at most one write in flight. A shard keeps the result of its last write. */
export class Writer {
  #name = randomHex(8)
  #number = 0

  /** Returns the id of the next write. The nonce tells apart the writes of two clones of a machine. */
  nextId() {
    return `${this.#name}-${++this.#number}-${randomHex(4)}`
  }
}

/** The writers for one kind of write. */
export class WriterPool {
  #permits = new Semaphore(MAX_WRITERS)
  /** @type {Writer[]} A stack, so that few writers are used and shards keep few results. */
  #idle = []

  /**
   * Takes several writers at once. Returns undefined if the scope is cancelled first.
   * @param {number} count @param {import('./scope.js').Scope} scope
   */
  async take(count, scope) {
    if (!(await this.#permits.acquire(scope, count))) return undefined
    return Array.from({ length: count }, () => this.#idle.pop() ?? new Writer())
  }

  /**
   * Returns a writer whose last write has a definite outcome.
   * @param {Writer} writer
   */
  giveBack(writer) {
    this.#idle.push(writer)
    this.#permits.release()
  }

  /** Gives up a writer. Its last result stays in the shard, so that the caller can repeat the write. */
  drop() {
    this.#permits.release()
  }
}
