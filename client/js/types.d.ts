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
 */
export class Client {
  /** Takes URLs in an array or separated by commas. Default "http://127.0.0.1:8080". */
  constructor(endpoints?: string | string[], options?: ClientOptions)

  /** Reads a key. Returns null if it is absent. */
  get(key: Data, options?: Abortable): Promise<Item | null>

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

  /** Yields the keys with a prefix in the order of their bytes. */
  list(prefix?: Data, options?: ListOptions): AsyncGenerator<Item, void>

  /** Counts the keys that `list` would yield, without fetching them. */
  count(prefix?: Data, options?: RangeOptions): Promise<number>

  /**
   * Yields the existing keys, "ready", and then each change of a key, once and in order. The watch
   * connects when the iteration begins, and from then on resumes after any outage. `break` or
   * `signal` ends it without an error.
   */
  watch(options: ({ key: Data } | { prefix: Data }) & WatchOptions): AsyncGenerator<Event, void>

  /**
   * Holds a lock while `work` runs, and returns the result of `work`. The lock is not reentrant.
   * Waiters get it in order of arrival. Rejects with LockHeld if the lock was not acquired in time,
   * and with LockLost if it was lost before `work` ended.
   */
  lock<T>(name: string, work: (lock: Lock) => T | Promise<T>, options?: LockOptions): Promise<T>
}

export interface Abortable {
  /** Ends the call with the code "aborted". A write that was sent ends as UnknownOutcome. */
  signal?: AbortSignal
}

export interface WriteOptions extends Abortable {
  /** 1 to 255 visible ASCII characters without double quotes. Default: a random one. */
  idempotencyKey?: string
}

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
}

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
   * One element for each executed operation: an item, or null if the key was not found. `results`
   * itself is null if the transaction contains writes and had to be retried after a lost reply,
   * because nodes do not store the results.
   */
  results: (Item | null)[] | null
}

/** Selects keys with start <= key < end. */
export interface RangeOptions extends Abortable {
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

/**
 * "ready": all keys that existed at the start have been delivered. Before this event, `id` may
 * be empty.
 * "reset": changes were missed. Discard your copy of the keys. The current keys follow, then
 * "ready".
 */
export type Event =
  | { kind: 'put' | 'deleted' | 'expired'; id: string; item: Item; previous?: Item }
  | { kind: 'ready' | 'reset'; id: string }

export interface LockOptions {
  /**
   * The lock becomes free this long after its holder has died or failed to release it. Default
   * 15,000.
   */
  ttlMs?: number
  /** How long to wait for the lock. Default: without limit. */
  waitMs?: number
  /** Ends the wait, as `waitMs` does. */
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
   * left.
   */
  readonly lost: AbortSignal
}

export class KvorumError extends Error {
  /**
   * An error code of the HTTP API, "no-reply", "bad-certificate", "aborted", "lock-held" or
   * "lock-lost". After several attempts it is the last reason that a node gave.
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
   * To find out, repeat the call with this idempotency key. The repeated call must finish within
   * two minutes of the start of the first call. After that, the write may run twice.
   */
  readonly idempotencyKey: string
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
