// Client of kvorum, a linearizable key-value store, for Node and browsers. types.d.ts documents the
// API. The rules that all clients follow are in client/DESIGN.md of the repository.

export { Client } from './src/client.js'
export { ConditionFailed, KvorumError, LockHeld, LockLost, NotApplied, UnknownOutcome } from './src/errors.js'
