declare global {
  // TypeScript has this symbol from version 5.2, and only with the library "esnext.disposable".
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol
  }
}

/** A key (1 to 1024 bytes) or a value (by default at most 1 MiB). Text is stored as UTF-8. */
export type Data = string | Uint8Array
/** A signed 64-bit integer. A `number` that is not a safe integer throws a RangeError. */
export type Integer = bigint | number

export interface ClientOptions {
  /** The access token. It is never sent over plain HTTP, except to this machine. */
  token?: string
  /** How long a call keeps trying. Default 30,000, at most 100,000. */
  timeoutMs?: number
}

/**
 * A client of one cluster. Reads are linearizable, and each write runs at most once.
 * Each call may reject with NotApplied, and each write with UnknownOutcome.
 *
 * Any number of calls may run at once. The client combines them into few requests, and in Node it
 * uses at most 128 connections for them. Calls that run at once take effect in any order.
 */
export class Client {
  /** Takes URLs in an array or separated by commas. Default "http://127.0.0.1:8080". */
  constructor(endpoints?: string | string[], options?: ClientOptions)

  /** Reads a key. Returns null if it is absent. */
  get(key: Data, options?: ReadOptions): Promise<Item | null>

  /**
   * Stores a value and returns its revision. Without an expiry option, any earlier expiry is
   * removed.
   */
  put(key: Data, value: Data, options?: WriteOptions & Expiry & Condition): Promise<number>

  /** Deletes a key and says whether it was there. */
  delete(key: Data, options?: WriteOptions & IfRevision): Promise<boolean>

  /**
   * Sets when a key expires. Without `ttlMs` or `expiresAt`, removes its expiry. Returns the key's
   * new revision, or null if the key is absent.
   */
  expire(key: Data, options?: WriteOptions & Expiry & IfRevision): Promise<number | null>

  /**
   * Adds to a counter and returns the sum. An absent key counts as 0. The expiry applies only if
   * the key is created.
   */
  increment(key: Data, options?: WriteOptions & Expiry & Addition): Promise<bigint>

  /** Executes `then` if all comparisons hold, otherwise `else`, as one atomic step. */
  transact(transaction: Transaction & WriteOptions): Promise<TransactionResult>

  /**
   * Executes up to 10,000 independent operations (16 MiB), and returns their results in the same
   * order. Operations on the same key take effect in order. A batch is not atomic, so **check the
   * outcome of each result**. It rejects only if the whole request has failed without any effect.
   *
   * If a reply is lost, the client sends the operations again, unless a key occurs twice in the
   * batch. An operation that a node has refused is not sent again.
   */
  batch(operations: BatchOperation[], options?: Abortable): Promise<BatchResult[]>

  /** Yields the keys with a prefix in the order of their bytes. */
  list(prefix?: Data, options?: ListOptions): AsyncGenerator<Item, void>

  /** Counts the keys that `list` would yield, without fetching them. */
  count(prefix?: Data, options?: RangeOptions): Promise<number>

  /**
   * Deletes all keys with a prefix, which must not be empty. Returns their number, which may be too
   * low if a reply was lost. The deletion is not atomic: keys that are written meanwhile may remain.
   * After an error, call it again to delete the remaining keys.
   */
  deletePrefix(prefix: Data, options?: Abortable): Promise<number>

  /**
   * Yields the existing keys, "ready", and then each change of a key, once and in order. The watch
   * connects when the iteration begins, and from then on resumes after any outage. `break`,
   * `return()`, `signal` and `close()` end it without an error. Each watch has its own connection.
   */
  watch(options: ({ key: Data } | { prefix: Data }) & WatchOptions): Watch

  /**
   * Holds a lock while `work` runs, and returns the result of `work`. The lock is not reentrant.
   * The waiters of one client get it in order of arrival, and take turns with those of other
   * clients. Rejects with LockHeld if the lock was not acquired in time, and with LockLost if it was
   * lost before `work` ended.
   */
  lock<T>(name: string, work: (lock: Lock) => T | Promise<T>, options?: LockOptions): Promise<T>

  /**
   * Ends all calls with the code "closed", ends all watches, releases all locks, and closes the
   * connections. Work that runs under a lock finds that lock lost. If the cluster does not answer,
   * closing takes a few seconds, and the locks expire. An idle client lets Node exit without this call.
   */
  close(): Promise<void>

  /** Closes the client at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>
}

export interface Abortable {
  /** Ends the call with the code "aborted". A write that was sent ends as UnknownOutcome. */
  signal?: AbortSignal
}

export interface ReadOptions extends Abortable {
  /**
   * Allows the read to miss the writes of the last milliseconds, so that a follower can answer it
   * without asking the leader.
   */
  maxStaleMs?: number
}

/** The retries of one call are safe without these options. Give at most one of them. */
export interface WriteIdentity {
  /**
   * Makes a write run at most once even if several calls or processes send it, for as long as nodes
   * remember the key: see "Safe retries" in docs/http-api.md of the repository.
   * It has 1 to 255 visible ASCII characters without double quotes.
   */
  idempotencyKey?: string
  /** Repeats a write that has ended as UnknownOutcome; see `UnknownOutcome.writeId`. */
  writeId?: string
}

export interface WriteOptions extends Abortable, WriteIdentity {}

export interface Expiry {
  ttlMs?: number
  expiresAt?: Date
}

export interface IfRevision {
  /**
   * An undefined value throws a TypeError, unless `ifAbsent` is true. To compare and set a key that
   * may be absent, pass `{ ifAbsent: !item, ifRevision: item?.revision }`.
   */
  ifRevision?: number
}

/** A condition that does not hold rejects with ConditionFailed. */
export interface Condition extends IfRevision {
  ifAbsent?: boolean
  ifPresent?: boolean
}

/** A sum below `min` or above `max` is refused with the code "number-out-of-range". */
export interface Addition {
  /** Default 1. */
  by?: Integer
  min?: Integer
  max?: Integer
}

/** A key with its value. If the reply has no value or revision, they are empty and 0. */
export interface Item {
  readonly keyBytes: Uint8Array
  readonly value: Uint8Array
  /** The key as text. Throws a TypeError unless it is UTF-8. */
  readonly key: string
  /** The value as text. Throws a TypeError unless it is UTF-8. */
  readonly text: string
  readonly revision: number
  /** The time left, if it was stored with `ttlMs`. */
  readonly ttlMs?: number
  readonly expiresAt?: Date
  /** In a listing with a delimiter: this item stands for all keys that begin with `key`. */
  readonly isPrefix: boolean
  /** The form for `JSON.stringify`, `String`, and `console.log` in Node. */
  toJSON(): ItemJSON
}

/** A key or a value is text if it is UTF-8, and otherwise base64. */
export interface ItemJSON {
  key?: string
  keyBase64?: string
  value?: string
  valueBase64?: string
  revision: number
  ttlMs?: number
  expiresAt?: string
  isPrefix?: boolean
  /** See `TransactionResult.results`. */
  valueNotKept?: boolean
}

export type BatchOperation = { key: Data } & (
  | { op: 'get' }
  | ({ op: 'put'; value: Data } & Expiry & Condition & WriteIdentity)
  | ({ op: 'delete' } & IfRevision & WriteIdentity)
  | ({ op: 'expiry' } & Expiry & IfRevision & WriteIdentity)
  | ({ op: 'increment' } & Addition & Expiry & WriteIdentity)
)

/**
 * `item` has the revision, and the value of a get or the sum of an increment, but no expiry. It is
 * null for a get of an absent key. A delete or an expiry of an absent key is not applied, with the
 * code "not-found".
 */
export type BatchResult =
  | { outcome: 'applied'; item: Item | null; error?: undefined }
  | { outcome: 'not-applied'; item: null; error: NotApplied }
  | { outcome: 'unknown'; item: null; error: UnknownOutcome }

/** For `greater` and `less` an absent key counts as 0. */
export type Comparison = { key: Data } & (
  | { absent: true }
  | { present: true }
  | { revision: number }
  | { value: Data }
  | { greater: Integer }
  | { less: Integer }
)

export type Operation = { key: Data } & (
  | { op: 'get' | 'delete' }
  | ({ op: 'put'; value: Data } & Expiry)
  | ({ op: 'expiry' } & Expiry)
  | ({ op: 'increment' } & Addition & Expiry)
)

/**
 * At most 128 comparisons and operations in total, and 4 MiB. A key may appear at most once in each
 * branch.
 */
export interface Transaction {
  compare?: Comparison[]
  then?: Operation[]
  else?: Operation[]
}

export interface TransactionResult {
  /** All comparisons held. */
  succeeded: boolean
  /**
   * One element for each executed operation: an item, or null if the key was not found.
   *
   * If a transaction with writes was repeated after a lost reply, the items have the sums of
   * increments, and have revisions if one shard has all keys. Nodes do not keep the values that were
   * read, so `value` and `text` of a get then throw a KvorumError with the code "value-not-kept".
   * `results` itself is null if the repeated transaction has an `idempotencyKey`, or if the token
   * has used up its memory for write ids.
   */
  results: (Item | null)[] | null
}

/** Selects keys with start <= key < end. */
export interface RangeOptions extends ReadOptions {
  start?: Data
  end?: Data
  /**
   * Reads all keys at the same moment. A listing is then one page, and fails if it would exceed
   * 100,000 keys.
   */
  snapshot?: boolean
}

export interface ListOptions extends RangeOptions {
  reverse?: boolean
  keysOnly?: boolean
  /**
   * Groups keys that contain the delimiter after the prefix, like directories; see Item.isPrefix.
   */
  delimiter?: Data
  limit?: number
  /** How many keys are in memory at a time. Default 1000. */
  pageSize?: number
}

/**
 * A watch that has missed changes yields the event "reset". With `fromNow` or `after`, it rejects
 * with the code "watch-gap" instead.
 */
export interface WatchOptions extends Abortable {
  /** Leaves out the existing keys. */
  fromNow?: boolean
  /** Continues after the event with this id. */
  after?: string
  /** Adds the value before each change. */
  previous?: boolean
}

export interface Watch extends AsyncGenerator<Event, void> {
  /** Ends the watch at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * "ready": your copy of the keys is current. Before the first such event, `id` may be empty, and a
 * key may come several times.
 * "stale": your copy may be out of date. The connection has broken or has been silent for 15 s, and
 * the watch could not resume at once. It keeps trying; the missed changes follow, then "ready".
 * "reset": changes were missed. Discard your copy of the keys. The current keys follow, then
 * "ready".
 */
export type Event =
  | { kind: 'put' | 'deleted' | 'expired'; id: string; item: Item; previous?: Item }
  | { kind: 'ready' | 'reset'; id: string }
  | { kind: 'stale'; id: string; cause: KvorumError }

export interface LockOptions {
  /**
   * The lock becomes free this long after its holder has died or failed to release it. Default
   * 15,000.
   */
  ttlMs?: number
  /** How long to wait for the lock. Default: without limit. */
  waitMs?: number
  /** Ends the wait, as `waitMs` does. Once `work` runs, the lock is held until `work` ends. */
  signal?: AbortSignal
  /** Tells other processes who holds the lock. */
  holder?: string
}

export interface Lock {
  /** A fencing token: it is higher than those of all earlier holders. */
  readonly token: number
  /** A comparison for transactions. It holds as long as nobody else can have the lock. */
  readonly condition: Comparison
  /**
   * Aborts when the lock is gone, or when renewals have failed until only a tenth of the TTL is
   * left. `aborted` and `throwIfAborted` look at the clock, so they are right even directly after
   * code that has blocked the thread.
   */
  readonly lost: AbortSignal
}

export class KvorumError extends Error {
  /**
   * An error code of the HTTP API, "no-reply", "bad-certificate", "aborted", "closed", "lock-held"
   * or "lock-lost". After several attempts it is the last reason that a node gave.
   */
  readonly code: string
}

/** The call had no effect and never will have. */
export class NotApplied extends KvorumError {
  /** True if the same call may succeed later. */
  readonly temporary: boolean
}

/** The write may have taken effect, or may still do so. */
export class UnknownOutcome extends KvorumError {
  /**
   * To find out, repeat the call with this `writeId`. The repeated call must finish within two
   * minutes of the start of the first call. After that, the write may run twice. It is undefined if
   * the call had an `idempotencyKey`, and for `deletePrefix`: repeat such a call as it was.
   */
  readonly writeId: string | undefined
}

/** `ifAbsent`, `ifPresent` or `ifRevision` did not hold. */
export class ConditionFailed extends NotApplied {
  /** The key's current revision, or 0 if the key is absent. */
  readonly revision: number
}

/** Somebody else has the lock, or is the next to get it. */
export class LockHeld extends NotApplied {}

/** The lock was lost before the work ended. What the work did is not undone. */
export class LockLost extends KvorumError {}
