openapi: 3.0.3
info:
  title: kvorum
  version: "1"
  description: |
    A sharded, replicated, linearizable key-value store. Any node answers for any key.

    Every reply to a well-formed HTTP request carries `Kvorum-Outcome`. `applied`: a write took effect and is durable on a majority, or a read was
    answered (also with "absent"). `not-applied`: the request had no effect and never will have; it is safe to send it
    again. `unknown`: it may or may not take effect; read the key, ask `GET /v1/operations/{idempotency-key}`, or repeat the
    write under its `Idempotency-Key`. A reply without the header means unknown: it comes from a proxy, or the request was malformed.
    A write under an idempotency key that gets `overloaded`, `transaction-conflict`, 503 or 507 is `unknown`: this attempt had
    no effect, but an earlier one may have.

    A reply that one replica executed carries a receipt: the headers `Kvorum-Node` to `Kvorum-Consistency`. Listings and batches
    span shards: they carry `Kvorum-Outcome`, but no receipt.

    Any request may carry the `Kvorum-Cluster` of an earlier reply. Another cluster then refuses it with 503 `wrong-cluster`.

    No reply may be kept by a cache (`Cache-Control: no-store`). OPTIONS tells the methods of each path.

    Failures are RFC 9457 problem bodies; `code` names the row of the table below, `detail` says what to do.
  license:
    name: Apache-2.0
    url: https://www.apache.org/licenses/LICENSE-2.0
servers:
  - url: /
security:
  - {}
  - bearer: []
  - basic: []
tags:
  - name: keys
    description: One key, or many in one request
  - name: operations
    description: What became of an unknown outcome
  - name: cluster
    description: The slot table, the shards and their replicas
  - name: tokens
    description: Who may use the API
  - name: health
    description: For load balancers, orchestrators and monitoring
paths:
  /v1/kv/{key}:
    parameters:
      - $ref: '#/components/parameters/Key'
      - $ref: '#/components/parameters/RequestID'
    get:
      operationId: getKey
      tags: [keys]
      summary: Read a value
      parameters: &readParameters
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
        - $ref: '#/components/parameters/ReadIfMatch'
        - $ref: '#/components/parameters/ReadIfNoneMatch'
      responses: &readResponses
        '200':
          description: The value, byte for byte
          headers:
            <<: &receipt
              Kvorum-Outcome: {$ref: '#/components/headers/Outcome'}
              X-Request-Id: {$ref: '#/components/headers/RequestID'}
              Kvorum-Cluster: {$ref: '#/components/headers/Cluster'}
              Kvorum-Node: {$ref: '#/components/headers/Node'}
              Kvorum-Shard: {$ref: '#/components/headers/Shard'}
              Kvorum-Epoch: {$ref: '#/components/headers/Epoch'}
              Kvorum-Term: {$ref: '#/components/headers/Term'}
              Kvorum-Index: {$ref: '#/components/headers/Index'}
              Kvorum-Consistency: {$ref: '#/components/headers/Consistency'}
            ETag: {$ref: '#/components/headers/ETag'}
            Kvorum-Expires-In: {$ref: '#/components/headers/ExpiresIn'}
            Kvorum-Expires-At: {$ref: '#/components/headers/ExpiresAt'}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        '304':
          description: The key is at a revision that If-None-Match names
          headers:
            <<: *receipt
            ETag: {$ref: '#/components/headers/ETag'}
            Kvorum-Expires-In: {$ref: '#/components/headers/ExpiresIn'}
            Kvorum-Expires-At: {$ref: '#/components/headers/ExpiresAt'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: The key is absent. The read was answered, so the outcome is applied
          headers: *receipt
          content: &problem
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '412':
          description: The condition does not hold. The read was answered, so the outcome is applied. The problem's revision is the key's present one, absent when the key is
          headers: *receipt
          content: *problem
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      operationId: headKey
      tags: [keys]
      summary: Read a value's headers
      parameters: *readParameters
      responses:
        '200':
          description: The key is there
          headers:
            <<: *receipt
            ETag: {$ref: '#/components/headers/ETag'}
            Kvorum-Expires-In: {$ref: '#/components/headers/ExpiresIn'}
            Kvorum-Expires-At: {$ref: '#/components/headers/ExpiresAt'}
            Content-Length:
              description: Length of the value in bytes
              schema: {type: integer, minimum: 0}
        '304':
          description: The key is at the revision that If-None-Match names
          headers:
            <<: *receipt
            ETag: {$ref: '#/components/headers/ETag'}
            Kvorum-Expires-In: {$ref: '#/components/headers/ExpiresIn'}
            Kvorum-Expires-At: {$ref: '#/components/headers/ExpiresAt'}
        '400': {$ref: '#/components/responses/NoBody'}
        '401': {$ref: '#/components/responses/NoBody'}
        '403': {$ref: '#/components/responses/NoBody'}
        '404':
          description: The key is absent
          headers: *receipt
        '412':
          description: The condition does not hold
          headers: *receipt
        '414': {$ref: '#/components/responses/NoBody'}
        '429': {$ref: '#/components/responses/NoBodyRetry'}
        '500': {$ref: '#/components/responses/NoBody'}
        '503': {$ref: '#/components/responses/NoBodyRetry'}
    put:
      operationId: putKey
      tags: [keys]
      summary: Store or replace a value
      description: |
        Without a condition: store or replace. `If-None-Match: *`: create only. `If-Match: *`: update only.
        `If-Match: "revision"`: compare-and-set. The key lives for `ttl` or until `expires_at`; without them it does not
        expire, also if it did before.
      parameters:
        - &timeToLive
          name: ttl
          in: query
          description: 'How long the key lives from now on: a duration such as 30s, 10m, 24h or 7d, from 1ms to 3650 days'
          schema: {type: string}
        - $ref: '#/components/parameters/Deadline'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        description: The value, up to 1 MiB unless the node was started with another limit
        required: false
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200':
          description: Replaced
          headers: &written
            <<: *receipt
            ETag: {$ref: '#/components/headers/ETag'}
            Kvorum-Expires-In: {$ref: '#/components/headers/ExpiresIn'}
            Kvorum-Expires-At: {$ref: '#/components/headers/ExpiresAt'}
            Kvorum-Replayed: {$ref: '#/components/headers/Replayed'}
        '201':
          description: Created
          headers: *written
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '411': {$ref: '#/components/responses/LengthRequired'}
        '412': &unmet
          description: The condition does not hold; nothing was changed. The problem's revision is the key's present one, absent when the key is
          headers: &refused
            <<: *receipt
            Kvorum-Replayed: {$ref: '#/components/headers/Replayed'}
          content: *problem
        '413': {$ref: '#/components/responses/TooLarge'}
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '415': {$ref: '#/components/responses/NotSupported'}
        '422': &reused
          description: The Idempotency-Key was used for another request
          headers: *refused
          content: *problem
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/Full'}
    delete:
      operationId: deleteKey
      tags: [keys]
      summary: Delete a key
      parameters: &writeParameters
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Deleted
          headers: *refused
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: The key is absent; there was nothing to delete
          headers: *refused
          content: *problem
        '412': *unmet
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '422': *reused
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/Full'}
  /v1/kv/{key}/increment:
    parameters:
      - $ref: '#/components/parameters/Key'
      - $ref: '#/components/parameters/RequestID'
    post:
      operationId: incrementKey
      tags: [keys]
      summary: Add to the number that is the key's value
      description: |
        The value is a whole number of 64 bits in decimal digits. An absent key counts from 0. A present key keeps its expiry.
        A repeat under the same `Idempotency-Key` adds nothing, and gets the first sum again.
      parameters:
        - {name: by, in: query, description: What to add; it may be negative, schema: {type: integer, format: int64, default: 1}}
        - {name: min, in: query, description: 'Refuse the increment if the sum would be below this', schema: {type: integer, format: int64}}
        - {name: max, in: query, description: 'Refuse the increment if the sum would be above this. Not less than min', schema: {type: integer, format: int64}}
        - {name: ttl, in: query, description: 'How long the key lives, as for PUT, if this request creates it; else it has no effect', schema: {type: string}}
        - $ref: '#/components/parameters/Deadline'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: The sum, in decimal digits
          headers: *written
          content:
            text/plain:
              schema: {type: string, pattern: '^(0|-?[1-9][0-9]*)$'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '409':
          description: The value is not a whole number (not-a-number), or the sum is beyond min, max or 64 bits (number-out-of-range). Nothing was changed
          headers: &mayBeRefused
            Kvorum-Outcome: {$ref: '#/components/headers/Outcome'}
            X-Request-Id: {$ref: '#/components/headers/RequestID'}
            Kvorum-Cluster: {$ref: '#/components/headers/Cluster'}
            Kvorum-Node: &optional {description: As in other replies; not if no replica was asked, schema: {type: string}}
            Kvorum-Shard: *optional
            Kvorum-Epoch: *optional
            Kvorum-Term: *optional
            Kvorum-Index: *optional
            Kvorum-Consistency: *optional
            Kvorum-Replayed: {$ref: '#/components/headers/Replayed'}
          content: *problem
        '412': *unmet
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '422': *reused
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/Full'}
  /v1/kv/{key}/expiry:
    parameters:
      - $ref: '#/components/parameters/Key'
      - $ref: '#/components/parameters/RequestID'
    post:
      operationId: setExpiry
      tags: [keys]
      summary: Change how long a key lives, without its value
      description: The key gets a new revision.
      parameters:
        - {name: ttl, in: query, description: 'How long the key lives from now on, as for PUT; `none`: it does not expire. Give this or expires_at', schema: {type: string}}
        - $ref: '#/components/parameters/Deadline'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Changed
          headers: *written
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: The key is absent
          headers: *refused
          content: *problem
        '412': *unmet
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '422': *reused
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/Full'}
  /v1/kv:
    get:
      operationId: listKeys
      tags: [keys]
      summary: List keys with their values, in the order of their bytes, across all shards
      description: |
        NDJSON: one `Entry` per line, then one `End`. A stream without `End` was cut. With `Accept: application/json`
        the reply is one `Listing`: let a generated client send that header. The rows of one shard are of one moment; without `snapshot`,
        different shards are read at different moments. When the limit cut the listing, `End` carries a `cursor` to go on with.
        Where a client reads slowly while much is written, the nodes may have no memory for the old rows any more: then `End`
        says `complete: false`, why, and has the `cursor` to go on with, from later moments.
      parameters:
        - $ref: '#/components/parameters/RequestID'
        - name: prefix
          in: query
          description: Only keys that begin with these bytes (percent-encoded)
          schema: {type: string}
        - name: start
          in: query
          description: Only keys from this one on, also with reverse. A whole key, of at most 1025 bytes; not above end
          schema: {type: string}
        - name: end
          in: query
          description: Only keys below this one, also with reverse. A whole key, of at most 1025 bytes; empty means no bound
          schema: {type: string}
        - name: reverse
          in: query
          description: The greatest key first
          schema: {type: boolean, default: false}
        - name: keys_only
          in: query
          description: Entries have no value
          schema: {type: boolean, default: false}
        - name: delimiter
          in: query
          description: Keys that have these bytes (at most 1025) after the prefix come as one `CommonPrefix`, which counts as one row
          schema: {type: string}
        - name: count
          in: query
          description: No rows; `count` is the number of all keys of prefix, start and end. Not with limit, cursor, delimiter, reverse or keys_only
          schema: {type: boolean, default: false}
        - name: snapshot
          in: query
          description: |
            This reply is the state of all shards at one moment. Only linearizable, and not with cursor: a cursor in the reply says that
            the limit was too low for all keys. If the keys keep changing, it may fail with 503 `snapshot-disturbed`.
            Writes wait for a snapshot only if the client may read all keys
          schema: {type: boolean, default: false}
        - name: limit
          in: query
          description: Rows at most
          schema: {type: integer, minimum: 1, maximum: 100000, default: 1000}
        - name: cursor
          in: query
          description: The cursor of the last listing's End, with the same prefix, start, end, reverse and delimiter. Opaque; one that was cut or changed gets 400
          schema: {type: string, minLength: 1}
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The rows
          headers: &streamed
            Kvorum-Outcome: {$ref: '#/components/headers/Outcome'}
            X-Request-Id: {$ref: '#/components/headers/RequestID'}
            Kvorum-Cluster: {$ref: '#/components/headers/Cluster'}
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - $ref: '#/components/schemas/Entry'
                  - $ref: '#/components/schemas/CommonPrefix'
                  - $ref: '#/components/schemas/End'
            application/json:
              schema: {$ref: '#/components/schemas/Listing'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      operationId: headList
      tags: [keys]
      summary: The headers of a listing
      responses: {'200': {description: As for GET, headers: *streamed}, default: {$ref: '#/components/responses/NoBody'}}
    delete:
      operationId: deletePrefix
      tags: [keys]
      summary: Delete all keys that begin with a prefix
      description: |
        This is not atomic: the keys are deleted in pieces, and other reads and writes come in between. Keys that are stored
        meanwhile may be deleted or stay. After `complete: false`, or an outcome that is not known, the same request deletes
        the rest.
      parameters:
        - $ref: '#/components/parameters/RequestID'
        - name: prefix
          in: query
          required: true
          description: How the keys begin (percent-encoded), 1 to 1024 bytes
          schema: {type: string, minLength: 1}
      responses:
        '200':
          description: How many keys were deleted
          headers: &plain
            Kvorum-Outcome: {$ref: '#/components/headers/Outcome'}
            X-Request-Id: {$ref: '#/components/headers/RequestID'}
            Kvorum-Cluster: {$ref: '#/components/headers/Cluster'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PrefixDeleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/Full'}
  /v1/txn:
    post:
      operationId: transact
      tags: [keys]
      summary: Several operations that take effect together
      description: |
        If all comparisons hold, `then` is executed, otherwise `else`, as a whole. The keys may be in any shards. Transactions
        are strictly serializable. At most 128 comparisons and operations, 4 MiB.
      parameters:
        - $ref: '#/components/parameters/RequestID'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TransactionRequest'}
      responses:
        '200':
          description: One of the lists was executed
          headers: *streamed
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TransactionReply'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '409':
          description: Other transactions hold some of the keys (`transaction-conflict`), or an increment is not possible; nothing was executed
          headers: &failed
            Kvorum-Outcome: {$ref: '#/components/headers/Outcome'}
            X-Request-Id: {$ref: '#/components/headers/RequestID'}
            Kvorum-Cluster: {$ref: '#/components/headers/Cluster'}
          content: *problem
        '411': {$ref: '#/components/responses/LengthRequired'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/NotSupported'}
        '422':
          description: The Idempotency-Key was used for another request
          headers: *failed
          content: *problem
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/Full'}
  /v1/watch:
    get:
      operationId: watchKeys
      tags: [keys]
      summary: Changes of keys as they happen
      description: |
        Server-sent events: first a `put` for each present key, then `ready`, then each change of a key once and in order. Give
        `key` or `prefix`. After a break, `Last-Event-ID` goes on where the stream was, at any node. A quiet stream gets a new
        id now and then.

        The data of `put`, `deleted` and `expired` is a `KeyEvent`. The data of `ready` is `{}`. `end` says why the stream ends,
        as a `Problem`: go on after the last id, or begin anew if its code is `watch-gap`.

        With `Accept: text/event-stream`, as `EventSource` sends it, the errors 429 and 5xx come with status 200 as an `end` event.
      parameters:
        - $ref: '#/components/parameters/RequestID'
        - &watchedKey {name: key, in: query, description: Watch this key (percent-encoded), schema: {type: string, minLength: 1}}
        - &watchedPrefix {name: prefix, in: query, description: Watch all keys that begin so (percent-encoded); empty for all, schema: {type: string}}
        - {name: from, in: query, description: '`now`: without the present keys', schema: {type: string, enum: [state, now], default: state}}
        - {name: previous, in: query, description: '`true`: with the values before', schema: {type: string, enum: ['true']}}
        - {name: access_token, in: query, description: 'A token that can only read, for clients that cannot set headers', schema: {type: string}}
        - {name: Last-Event-ID, in: header, description: The last id of a stream with the same key or prefix, schema: {type: string}}
      responses:
        '200':
          description: The events
          headers: &events
            Kvorum-Outcome: {$ref: '#/components/headers/Outcome'}
            X-Request-Id: {$ref: '#/components/headers/RequestID'}
            Kvorum-Cluster: {$ref: '#/components/headers/Cluster'}
          content:
            text/event-stream:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '410':
          description: The changes since Last-Event-ID are not kept. Begin anew without it
          headers: *events
          content: *problem
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      operationId: headWatch
      tags: [keys]
      summary: The headers of a watch
      parameters: [*watchedKey, *watchedPrefix]
      responses: {'200': {description: As for GET, headers: *events}, default: {$ref: '#/components/responses/NoBody'}}
  /v1/batch:
    post:
      operationId: batch
      tags: [keys]
      summary: Many independent operations in one request
      description: |
        NDJSON in: one `BatchOperation` per line, at most 10000 of them and 16 MiB. NDJSON out: one `BatchResult` per operation,
        in the order of the request, then one `End`; a stream without `End` was cut, and the missing writes are unknown.
        Operations on one key take effect in order, and a get sees what those before it did to its key. There is neither order
        nor atomicity among different keys. A bad line fails only itself. The header `Kvorum-Outcome: applied` says that the
        batch was carried out; each operation has its own outcome.
      parameters:
        - name: auto
          in: query
          description: |
            For client libraries: the operations are calls on one shard that were made at the same time. They have no order and
            no `idempotency_number`. Each result has all that the reply to a single request has, and text may come as base64.
            An operation that would delay the others gets `send-alone` and is not applied: send it as a single request.
            So do all after the first 1,024.
          schema: {type: boolean, default: false}
        - $ref: '#/components/parameters/RequestID'
      requestBody:
        required: true
        content:
          application/x-ndjson:
            schema: {$ref: '#/components/schemas/BatchOperation'}
      responses:
        '200':
          description: One result per operation
          headers: *streamed
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - $ref: '#/components/schemas/BatchResult'
                  - $ref: '#/components/schemas/End'
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '411': {$ref: '#/components/responses/LengthRequired'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/NotSupported'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /v1/operations/{idempotency-key}:
    get: &operation
      operationId: getOperation
      tags: [operations]
      summary: What became of the first request under an Idempotency-Key
      parameters:
        - name: idempotency-key
          in: path
          required: true
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: slot
          in: query
          description: The slot of the key that the request was for, when the same Idempotency-Key was used in several slots
          schema: {type: integer, minimum: 0, maximum: 255}
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: |
            What the first request came to. Its outcome is in the body; the header's is that of this look-up, and so is the
            receipt: it is that of the shard that knows the key. Without slot, all shards have answered
          headers: *receipt
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Operation'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: No shard knows the key. This never means not-applied (so the outcome is unknown)
          headers: *plain
          content: *problem
        '409':
          description: The key was used in several slots (say which with slot)
          headers: *plain
          content: *problem
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      operationId: headOperation
      tags: [operations]
      summary: The headers of the same
      parameters:
        - name: idempotency-key
          in: path
          required: true
          schema: {type: string, minLength: 1, maxLength: 255}
      responses: {'200': {description: As for GET, headers: *receipt}, default: {$ref: '#/components/responses/NoBody'}}
  /v1/backup:
    get:
      operationId: getBackup
      tags: [cluster]
      summary: The state of all keys at one moment
      description: |
        NDJSON: one `BackupHeader`, one `Entry` per key, in no order, then one `BackupEnd`. A backup without it was cut. Writes wait
        for some milliseconds, at most a second, when it begins. Where it is read slowly while much is written, the nodes may have
        no memory for the old values any more: then `BackupEnd` says `complete: false` and why.
      parameters:
        - name: partial
          in: query
          description: Leave out shards that do not answer. `BackupHeader.loss` says what is missing
          schema: {type: boolean, default: false}
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: The backup, if its last line says that it is complete
          headers: *plain
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - $ref: '#/components/schemas/BackupHeader'
                  - $ref: '#/components/schemas/Entry'
                  - $ref: '#/components/schemas/BackupEnd'
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      operationId: headBackup
      tags: [cluster]
      summary: Whether a backup can begin
      responses: {'200': {description: It can, headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
  /v1/restore:
    post:
      operationId: prepareRestore
      tags: [cluster]
      summary: Make an empty cluster ready for the keys of a backup
      description: |
        Afterwards `POST /v1/batch` takes operations `restore` with the same `base_revision`, until the first other write to the
        shard of the key. Later writes get revisions above `base_revision`. It can be repeated, also with a number that is higher
        by a multiple of 2^20. Restore the access tokens last, with `POST /v1/tokens`.
      parameters:
        - $ref: '#/components/parameters/RequestID'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RestoreRequest'}
      responses:
        '200':
          description: The cluster is ready for them
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RestoreRequest'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '409':
          description: The cluster is not empty, or was written to since a restore with this base_revision began
          headers: *plain
          content: *problem
        '411': {$ref: '#/components/responses/LengthRequired'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/NotSupported'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/Full'}
  /v1/cluster:
    get:
      operationId: getCluster
      tags: [cluster]
      summary: The slot table, and what every replica says of itself
      parameters:
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: As the answering node sees it now
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterStatus'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
    head:
      operationId: headCluster
      tags: [cluster]
      summary: The headers of the same
      responses: {'200': {description: As for GET, headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
  /v1/cluster/table:
    get:
      operationId: getTable
      tags: [cluster]
      summary: The slot table that the answering node goes by
      description: A hint that may lag behind a little. Version 0 means that the node has not seen the cluster's table yet.
      parameters:
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: The table
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Table'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
    head:
      operationId: headTable
      tags: [cluster]
      summary: The headers of the same
      responses: {'200': {description: As for GET, headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
  /v1/cluster/shards/{shard}/transfer-leader:
    post:
      operationId: transferLeader
      tags: [cluster]
      summary: Hand a shard's leadership over
      parameters:
        - $ref: '#/components/parameters/Shard'
        - $ref: '#/components/parameters/RequestID'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TransferRequest'}
      responses:
        '200':
          description: Who leads now
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TransferReply'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404': {$ref: '#/components/responses/NoSuchShard'}
        '409':
          description: The node named is no member of the shard, or is not fit to lead
          headers: *plain
          content: *problem
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/cluster/findings:
    get:
      operationId: getFindings
      tags: [cluster]
      summary: What is wrong with the cluster, and what helps
      parameters:
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: The findings, which may be half a second old. None means that all is well
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Findings'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /v1/cluster/plan:
    get:
      operationId: getPlan
      tags: [cluster]
      summary: How replicas and leaders are about to move between nodes
      parameters:
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: Nodes and shards as they are, and the next steps. These are taken by themselves
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PlacementPlan'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /v1/cluster/shards/{shard}/split:
    post:
      operationId: splitShard
      tags: [cluster]
      summary: Split a shard in two
      parameters:
        - name: by
          in: query
          description: |
            The new shard gets about half of the data, or half of the reads and writes, which are counted for about a second.
            Without it the shard of a slot stays `slot % number of shards` as long as the cluster follows this rule;
            otherwise the new shard gets half of the buckets of each slot.
          schema: {type: string, enum: [size, load]}
        - name: slots
          in: query
          description: |
            Split only if exactly these slots would go to the new shard. `3,9-11,101:0-127` is four slots and 128 buckets of slot 101.
            Then a repeated request does not split the shard again.
          schema: {type: string}
        - $ref: '#/components/parameters/Shard'
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: The split has begun and goes on by itself. The table lists it until it is finished
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SplitReply'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: There is no such shard
          headers: *plain
          content: *problem
        '409':
          description: The split would not help, another split of the shard is not finished, there are 256 shards, or other slots would leave it
          headers: *plain
          content: *problem
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/cluster/init:
    post:
      operationId: initCluster
      tags: [cluster]
      summary: Create the cluster of nodes that were started with --join
      description: Creates one only if all nodes of --join answer and none belongs to a cluster. It is safe to repeat.
      parameters:
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: The cluster exists
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/InitReply'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/cluster/settings:
    post:
      operationId: changeSettings
      tags: [cluster]
      summary: Change settings of the cluster. Those that are left out stay as they are
      parameters:
        - $ref: '#/components/parameters/RequestID'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Settings'}
      responses:
        '200':
          description: All settings. Replicas and leaders move by themselves. The plan shows what is left
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Settings'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '409':
          description: No node that can lead is in the zone
          headers: *plain
          content: *problem
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/cluster/nodes/{node}/drain:
    post:
      operationId: drainNode
      tags: [cluster]
      summary: Move the replicas and leaders of a node to others
      parameters:
        - $ref: '#/components/parameters/NodeName'
        - $ref: '#/components/parameters/RequestID'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DrainRequest'}
      responses:
        '200':
          description: They move by themselves. The plan shows what is left
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Node'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: There is no such node
          headers: *plain
          content: *problem
        '409':
          description: A replica has nowhere to go
          headers: *plain
          content: *problem
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/cluster/nodes/{node}:
    delete:
      operationId: removeNode
      tags: [cluster]
      summary: Remove a node from the cluster for good
      parameters:
        - $ref: '#/components/parameters/NodeName'
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: It is removed. With an empty data directory it can join again
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Node'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: There is no such node
          headers: *plain
          content: *problem
        '409':
          description: The node is not drained, or still has replicas
          headers: *plain
          content: *problem
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/cluster/shards/{shard}/snapshot:
    post:
      operationId: takeSnapshot
      tags: [cluster]
      summary: Make every voter of a shard write a snapshot now
      parameters:
        - $ref: '#/components/parameters/Shard'
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: The log index that each replica's snapshot stands at. At least one replica took one
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SnapshotReply'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404': {$ref: '#/components/responses/NoSuchShard'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/tokens:
    get:
      operationId: listTokens
      tags: [tokens]
      summary: The tokens that there are, without their secret parts
      responses:
        '200':
          description: All tokens, by name
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Tokens'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
    post:
      operationId: createToken
      tags: [tokens]
      summary: Create a token
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CreateToken'}
      responses:
        '200':
          description: The token. Nobody can ask for it again
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CreatedToken'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '409':
          description: There is a token of this name, or there are too many
          headers: *plain
          content: *problem
        '413': {$ref: '#/components/responses/TooLarge'}
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/tokens/{token}:
    delete:
      operationId: revokeToken
      tags: [tokens]
      summary: Make a token invalid for good
      parameters:
        - name: token
          in: path
          required: true
          description: Its name
          schema: {type: string}
      responses:
        '200':
          description: The token that was revoked
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Token'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: There is no such token
          headers: *plain
          content: *problem
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
  /v1/health/live:
    get:
      operationId: live
      tags: [health]
      summary: The process answers
      responses: &healthResponses
        '200':
          description: It passes
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      operationId: headLive
      tags: [health]
      summary: The process answers
      responses: &healthHeadResponses
        '200': {description: It passes, headers: *plain}
        '401': {$ref: '#/components/responses/NoBody'}
        '403': {$ref: '#/components/responses/NoBody'}
        '503': {$ref: '#/components/responses/NoBodyRetry'}
  /v1/health/ready:
    get:
      operationId: ready
      tags: [health]
      summary: The node may be sent requests
      description: |
        It reaches a shard that has a majority, its certificates are valid, and it accepts tokens. A node has also caught up once
        since its start, has a healthy disk, and is not shutting down. Elections do not count. Nor do shards without a majority,
        except in the first 5 s after the start.
      responses: *healthResponses
    head:
      operationId: headReady
      tags: [health]
      summary: The node may be sent requests
      responses: *healthHeadResponses
  /v1/health/replicated:
    get:
      operationId: replicated
      tags: [health]
      summary: No shard waits for a voting replica on this node
      description: |
        A node that has lost its data is ready at once, because it forwards requests. This check fails until it has its votes
        again, or other nodes have them. Ask it after a start, before you stop the next node. Routers and non-voting nodes pass
        when they know the cluster.
      responses: *healthResponses
    head:
      operationId: headReplicated
      tags: [health]
      summary: No shard waits for a voting replica on this node
      responses: *healthHeadResponses
  /v1/health/leader:
    get:
      operationId: leader
      tags: [health]
      summary: The node leads the shard, or any shard, and has applied an entry of its term
      parameters: [{name: shard, in: query, schema: {type: integer}, description: 'default: any shard'}]
      responses: *healthResponses
    head:
      operationId: headLeader
      tags: [health]
      summary: The node leads the shard, or any shard, and has applied an entry of its term
      parameters: [{name: shard, in: query, schema: {type: integer}, description: 'default: any shard'}]
      responses: *healthHeadResponses
  /v1/openapi.yaml:
    get:
      operationId: openapi
      tags: [health]
      summary: This description
      responses:
        '200':
          description: OpenAPI 3 in YAML
          headers: *plain
          content:
            application/yaml:
              schema: {}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
    head:
      operationId: headOpenapi
      tags: [health]
      summary: The headers of the same
      responses: {'200': {description: As for GET, headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
  /metrics:
    get:
      operationId: metrics
      tags: [health]
      summary: Metrics for Prometheus
      responses:
        '200':
          description: Prometheus text format, or another that the Accept header asks for
          headers: *plain
          content:
            text/plain:
              schema: {type: string}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '429': {$ref: '#/components/responses/Overloaded'}
    head:
      operationId: headMetrics
      tags: [health]
      summary: The headers of the same
      responses: {'200': {description: As for GET, headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: A token of `kvorum token create`}
    basic: {type: http, scheme: basic, description: The token is the password; the user name does not count}
  parameters:
    Deadline:
      name: expires_at
      in: query
      description: |
        In place of `ttl`: the key is absent from this time on, by the wall clock of its shard's leader. RFC 3339, such as
        2030-01-31T18:00:00Z, rounded down to whole ms. If it has passed, the write is applied and the key expires at once.
      schema: {type: string, format: date-time}
    Key:
      name: key
      in: path
      required: true
      description: |
        1 to 1024 bytes, any bytes, percent-encoded. The key is everything after `/v1/kv/`, decoded: slashes, dots and empty
        segments are part of it, nothing is cleaned or redirected.
      schema: {type: string, minLength: 1}
    NodeName:
      name: node
      in: path
      required: true
      description: Name of a node
      schema: {type: string}
    Shard:
      name: shard
      in: path
      required: true
      schema: {type: integer, minimum: 0}
    Consistency:
      name: consistency
      in: query
      description: |
        `linearizable`: sees all writes acknowledged before the read began. `bounded`: sees all acknowledged longer ago than
        max_stale. `stale`: what the replica has applied.
      schema: {type: string, enum: [linearizable, bounded, stale], default: linearizable}
    MaxStale:
      name: max_stale
      in: query
      description: With consistency=bounded only, and needed there. A duration such as 500ms or 2s
      schema: {type: string}
    ReadIfMatch:
      name: If-Match
      in: header
      description: '`*`: 412 unless the key is there. Quoted revisions: 412 unless it is at one of them'
      schema: {type: string}
    ReadIfNoneMatch:
      name: If-None-Match
      in: header
      description: '`*`: 304 if the key is there. Quoted revisions, also weak ones (W/): 304 if it is at one of them'
      schema: {type: string}
    IfMatch:
      name: If-Match
      in: header
      description: '`*`: only if the key is there. One quoted revision, such as `"12"`: only if the key is at that revision. A list of revisions, or a second condition, gets 400'
      schema: {type: string}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: '`*`: only if the key is absent. Any other value gets 400'
      schema: {type: string}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |
        1 to 255 visible ASCII characters without double quotes, sent with quotes around them or without.
        A repeat of the same request gets the first reply again, and
        is not executed again; another request under the same key gets 422. Remembered for at least 10 minutes while a shard gets
        fewer than some 750,000 single and 300,000 batched writes under new keys in that time (with 64 MiB for them, the default
        of nodes with 1 GiB of memory or more; smaller nodes have less), and for at least 2 minutes whatever it gets. A write that finds no capacity gets 429, and was not executed. The capacity is
        shared out so that a flood of such writes leaves some for the others.
      schema: {type: string, minLength: 1, maxLength: 255}
    RequestID:
      name: X-Request-Id
      in: header
      description: Taken over into the reply and the logs if it is 1 to 128 visible ASCII characters
      schema: {type: string}
  headers:
    Cluster:
      description: The id of the cluster, once the server has one
      schema: {type: string}
    Outcome:
      description: What became of the request
      required: true
      schema: {type: string, enum: [applied, not-applied, unknown]}
    RequestID:
      description: The request's id in the logs
      required: true
      schema: {type: string, minLength: 1}
    Node:
      description: Id of the replica that executed the operation
      required: true
      schema: {type: string, minLength: 1}
    Shard:
      description: Number of the shard
      required: true
      schema: {type: integer, minimum: 0}
    Epoch:
      description: Epoch of the slot table that the replica went by
      required: true
      schema: {type: integer, minimum: 1}
    Term:
      description: Raft term
      required: true
      schema: {type: integer, minimum: 1}
    Index:
      description: Of a write the log index that it was applied at; of a read, and of a write that changed nothing, the applied index that it was answered at
      required: true
      schema: {type: integer, minimum: 1}
    Consistency:
      description: What the replica really did, and as what
      required: true
      schema: {type: string, pattern: '^(linearizable|bounded|stale); (leader|follower)$'}
    ETag:
      description: The key's revision, quoted
      required: true
      schema: {type: string, pattern: '^"[1-9][0-9]*"$'}
    ExpiresAt:
      description: 'The deadline of the key, in UTC. Only if it has one, and not in a reply that is given again'
      required: false
      schema: {type: string, format: date-time}
    ExpiresIn:
      description: 'How long the key still lives, in seconds. Only if it expires, and not in a reply that is given again'
      required: false
      schema: {type: string, pattern: '^[0-9]+\.[0-9]{3}$'}
    Replayed:
      description: 'The reply is the first one of a repeated Idempotency-Key: nothing was executed now'
      required: false
      schema: {type: string, enum: ['true']}
    RetryAfter:
      description: Seconds
      required: true
      schema: {type: integer, minimum: 1}
  responses:
    BadRequest:
      description: The request is malformed; the detail says what to do
      headers: *plain
      content: *problem
    KeyTooLong:
      description: The key has more than 1024 bytes
      headers: *plain
      content: *problem
    TokenNeeded:
      description: The request has no valid token, and clients without one may not do this
      headers:
        <<: *plain
        WWW-Authenticate: {schema: {type: string}, description: Bearer and Basic}
      content: *problem
    Foreign:
      description: |
        The token does not allow this. Or the request comes from a web page of another origin, or is addressed to a name that
        the server does not answer under: see --allowed-hosts
      headers: *plain
      content: *problem
    LengthRequired:
      description: A request of HTTP/1.0 does not say how long its body is
      headers: *plain
      content: *problem
    NotSupported:
      description: The body is compressed (Content-Encoding) or a form of several parts. Nothing was stored
      headers: *plain
      content: *problem
    TooLarge:
      description: The body is larger than allowed
      headers: *plain
      content: *problem
    NoSuchShard:
      description: There is no such shard
      headers: *plain
      content: *problem
    Overloaded:
      description: Too much in flight (shed at once; nothing was done), or too many recent writes under an Idempotency-Key
      headers: &retry
        <<: *plain
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content: *problem
    Internal:
      description: The server failed. The outcome is unknown
      headers: *plain
      content: *problem
    Unavailable:
      description: No leader, not ready, shutting down, or a read that could not be confirmed. Nothing was done
      headers: *retry
      content: *problem
    Unknown:
      description: The request may or may not take effect
      headers: *plain
      content: *problem
    Full:
      description: The disk is full or the memory quota is used up. Nothing was done
      headers: *plain
      content: *problem
    NoBody:
      description: As for GET, without the body
      headers: *plain
    NoBodyRetry:
      description: As for GET, without the body
      headers: *retry
  schemas:
    Outcome:
      type: string
      enum: [applied, not-applied, unknown]
    Problem:
      type: object
      additionalProperties: false
      required: [type, title, status, code, outcome]
      properties:
        type: {type: string, pattern: '^urn:kvorum:problem:'}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        code:
          type: string
          enum:
            - invalid-request
            - not-found
            - no-such-path
            - no-such-shard
            - no-such-operation
            - method-not-allowed
            - conflict
            - precondition-failed
            - value-too-large
            - key-too-long
            - wrong-cluster
            - idempotency-key-reused
            - idempotency-store-full
            - idempotency-number-passed
            - idempotency-number-gap
            - overloaded
            - internal
            - no-leader
            - not-ready
            - draining
            - disk-stalled
            - read-timeout
            - shard-unreachable
            - outcome-unknown
            - disk-full
            - memory-quota
            - backup-disturbed
            - snapshot-disturbed
            - locked
            - transaction-conflict
            - watch-gap
            - watch-too-slow
            - foreign-page
            - foreign-host
            - content-not-supported
            - method-unknown
            - length-required
            - not-a-number
            - number-out-of-range
            - send-alone
            - token-needed
            - not-allowed
        outcome: {$ref: '#/components/schemas/Outcome'}
        revision: {type: integer, minimum: 1, description: 'On precondition-failed: the present revision of the key; left out when the key is absent'}
        request_id: {type: string}
    Entry:
      type: object
      description: Key and value stand in key and value when they are valid UTF-8, else in base64 in the other field
      additionalProperties: false
      required: [revision]
      properties:
        key: {type: string}
        key_base64: {type: string, format: byte}
        value: {type: string}
        value_base64: {type: string, format: byte}
        revision: {type: integer, minimum: 1}
        ttl_ms: {type: integer, minimum: 1, description: 'How long the key still lives, in ms, if it has a time to live'}
        expires_at: {type: string, format: date-time, description: 'The deadline of the key, if it has one'}
    CommonPrefix:
      type: object
      description: Stands for all keys that begin so. It ends with the delimiter, and is in base64 if it is not valid UTF-8
      additionalProperties: false
      minProperties: 1
      properties:
        prefix: {type: string}
        prefix_base64: {type: string, format: byte}
    Listing:
      type: object
      description: The rows of a listing, and the fields of its End
      additionalProperties: false
      required: [items, complete, count]
      properties:
        items:
          type: array
          items:
            oneOf:
              - $ref: '#/components/schemas/Entry'
              - $ref: '#/components/schemas/CommonPrefix'
        complete: {type: boolean}
        count: {type: integer, minimum: 0}
        cursor: {type: string}
        problem: {$ref: '#/components/schemas/Problem'}
    KeyEvent:
      type: object
      description: 'An Entry. Without a value the key is gone'
      additionalProperties: false
      required: [revision]
      properties:
        key: {type: string}
        key_base64: {type: string, format: byte}
        value: {type: string}
        value_base64: {type: string, format: byte}
        revision: {type: integer, minimum: 1}
        ttl_ms: {type: integer, minimum: 1}
        expires_at: {type: string, format: date-time}
        previous: {$ref: '#/components/schemas/Entry'}
    PrefixDeleted:
      type: object
      additionalProperties: false
      required: [deleted, complete]
      properties:
        deleted: {type: integer, minimum: 0, description: Keys that were deleted; after an outcome that is not known there may be more}
        complete: {type: boolean}
        problem: {$ref: '#/components/schemas/Problem'}
    End:
      type: object
      additionalProperties: false
      required: [complete, count]
      properties:
        complete: {type: boolean}
        count: {type: integer, minimum: 0}
        cursor: {type: string}
        problem: {$ref: '#/components/schemas/Problem'}
    BatchOperation:
      type: object
      description: |
        Give key or key_base64; for a put or restore, value or value_base64. At most one condition. Fields are spelt as here and given once:
        a line with another field, another case, a field twice or a null gets 400, which names it
      additionalProperties: false
      required: [op]
      properties:
        op: {type: string, enum: [put, get, delete, increment, expiry, restore]}
        key: {type: string}
        key_base64: {type: string, format: byte}
        value: {type: string}
        value_base64: {type: string, format: byte}
        if_absent: {type: boolean}
        if_present: {type: boolean}
        if_revision: {type: integer, minimum: 1}
        ttl_ms:
          type: integer
          minimum: 1
          maximum: 315360000000
          description: |
            How long the key lives, in ms: for put and expiry; for increment if it creates the key. Without this and expires_at
            the key does not expire, so an expiry without both removes the present one
        expires_at: {type: string, format: date-time, description: 'A deadline in place of ttl_ms, as for PUT'}
        by: {type: integer, format: int64, default: 1, description: 'Increment only: what to add'}
        min: {type: integer, format: int64, description: 'Increment only: a lower sum is refused with number-out-of-range'}
        max: {type: integer, format: int64, description: 'Increment only: a higher sum is refused with number-out-of-range'}
        idempotency_key: {type: string, minLength: 1, maxLength: 255}
        idempotency_number:
          type: integer
          minimum: 1
          maximum: 1099511627775
          description: |
            For long streams of writes: they share one idempotency_key, each with a higher number than the one before, and the shard
            remembers the last number only, in each slot, so they never run out of capacity. Send the next batch under that key when each
            write of the one before was executed or refused for good. A write whose number is below the last gets 409
            idempotency-number-passed: it was executed earlier, if they were sent in order. One whose predecessor in the batch was
            not executed gets 409 idempotency-number-gap: send both again
        revision: {type: integer, minimum: 1, description: 'Restore only: that of the key in the backup'}
        base_revision: {type: integer, minimum: 1, description: 'Restore only: as in POST /v1/restore before'}
    TransactionRequest:
      type: object
      additionalProperties: false
      properties:
        compare:
          type: array
          items: {$ref: '#/components/schemas/Comparison'}
        then: &operations
          type: array
          description: 'Operations without conditions and without idempotency_key; each key once'
          items: {$ref: '#/components/schemas/BatchOperation'}
        else: *operations
    Comparison:
      type: object
      description: |
        A key, and one of absent, present, revision, value, greater and less. For greater and less an absent key counts as 0.
        Neither holds for a value that is not a whole number of 64 bits.
      additionalProperties: false
      properties:
        key: {type: string}
        key_base64: {type: string, format: byte}
        absent: {type: boolean}
        present: {type: boolean}
        revision: {type: integer, minimum: 1}
        value: {type: string}
        value_base64: {type: string, format: byte}
        greater: {type: integer, format: int64, description: The number in the key is above this one}
        less: {type: integer, format: int64, description: The number in the key is below this one}
    TransactionReply:
      type: object
      additionalProperties: false
      required: [succeeded, results]
      properties:
        succeeded: {type: boolean, description: 'All comparisons held, and then was executed; otherwise else'}
        results:
          type: array
          items: {$ref: '#/components/schemas/BatchResult'}
        replayed: {type: boolean, description: 'The transaction was executed before under this Idempotency-Key. There are no results'}
    BatchResult:
      type: object
      additionalProperties: false
      required: [index, status, outcome]
      properties:
        index: {type: integer, minimum: 0}
        status: {type: integer, description: As the single request would have been answered}
        outcome: {$ref: '#/components/schemas/Outcome'}
        revision: {type: integer, minimum: 1}
        value: {type: string, description: 'Of a get; of an increment the sum'}
        value_base64: {type: string, format: byte}
        problem: {$ref: '#/components/schemas/Problem'}
        ttl_ms: {type: integer, minimum: 1, description: 'With auto=true: how long the key still lives'}
        expires_at: {type: string, format: date-time, description: 'With auto=true: the deadline of the key, in place of ttl_ms'}
        replayed: {type: boolean, description: 'With auto=true: as the header Kvorum-Replayed'}
        receipt:
          type: object
          description: 'With auto=true: as the headers Kvorum-Node to Kvorum-Consistency'
          additionalProperties: false
          required: [node, shard, epoch, term, index, consistency, at_leader]
          properties:
            node: {type: string}
            shard: {type: integer, minimum: 0}
            epoch: {type: integer, minimum: 0}
            term: {type: integer, minimum: 0}
            index: {type: integer, minimum: 0}
            consistency: {type: string, description: 'linearizable, bounded or stale'}
            at_leader: {type: boolean, description: The replica led its shard}
    Operation:
      type: object
      additionalProperties: false
      required: [idempotency_key, outcome, status, revision, shard, slot, time]
      properties:
        idempotency_key: {type: string}
        outcome: {$ref: '#/components/schemas/Outcome'}
        status: {type: integer}
        revision: {type: integer, minimum: 0}
        shard: {type: integer, minimum: 0}
        slot: {type: integer, minimum: 0, maximum: 255}
        succeeded: {type: boolean, description: 'Of a transaction that was executed: whether its comparisons held'}
        idempotency_number: {type: integer, minimum: 1, description: 'Of writes with sequence numbers: the last one, which this is'}
        time: {type: string, format: date-time, description: "When it was executed, by the leader's clock, in whole seconds"}
    Member:
      type: object
      required: [id, peer_address, api_address]
      properties: &member
        id: {type: string}
        peer_address: {type: string}
        api_address: {type: string}
    Table:
      type: object
      additionalProperties: false
      required: [cluster, epoch, version, slot_function, shard_count, slots, shards]
      properties:
        cluster: {type: string}
        id: {type: string, description: Tells clusters of one name apart. Left out while the answering node does not know it}
        epoch: {type: integer, minimum: 0}
        version: {type: integer, minimum: 0}
        slot_function: {type: string, enum: [last-byte, hash]}
        shard_count: {type: integer, minimum: 0}
        slots:
          type: array
          description: Shard by slot, which is the last byte of a key; for a divided slot, of bucket 0. Empty while a router knows nothing
          maxItems: 256
          items: {type: integer, minimum: 0}
        divisions:
          type: array
          description: The slots that have several owners. The bucket of a key is the lowest byte of its CRC-32C
          items:
            type: object
            additionalProperties: false
            required: [slots, parts]
            properties:
              slots: {type: array, items: {type: integer}, description: Those that are divided in this way}
              parts:
                type: array
                description: Ascending. Each has the buckets up to the next one
                items:
                  type: object
                  additionalProperties: false
                  required: [first_bucket, shard]
                  properties:
                    first_bucket: {type: integer, minimum: 0, maximum: 255}
                    shard: {type: integer, minimum: 0}
        shards:
          type: object
          description: Voters by shard
          additionalProperties:
            type: array
            items: {$ref: '#/components/schemas/Member'}
        read_replicas:
          type: object
          description: Replicas that do not vote and have caught up, by shard
          additionalProperties:
            type: array
            items: {$ref: '#/components/schemas/Member'}
        nodes:
          type: array
          items: {$ref: '#/components/schemas/Node'}
        settings: {$ref: '#/components/schemas/Settings'}
        splits:
          type: array
          description: Splits that are not finished yet
          items:
            type: object
            additionalProperties: false
            required: [shard, new_shard, slots, state]
            properties:
              shard: {type: integer}
              new_shard: {type: integer}
              slots: {type: number, description: How many slots the new shard gets. A bucket counts as 1/256}
              state: {type: string, enum: [planned, handed-over]}
    Node:
      type: object
      additionalProperties: false
      required: [name, disk, peer_address, api_address]
      properties:
        name: {type: string}
        disk: {type: string, description: Random id of the data directory}
        peer_address: {type: string}
        api_address: {type: string}
        zone: {type: string, description: Nodes of one zone may fail together}
        non_voting: {type: boolean, description: It has only read replicas}
        draining: {type: boolean, description: Its replicas move to other nodes}
    Findings:
      type: object
      required: [findings]
      properties:
        findings:
          type: array
          items:
            type: object
            required: [id, severity, text, seconds]
            properties:
              id: {type: string, description: Stays the same while the numbers in the text change}
              severity:
                type: string
                enum: [failure, warning, progress]
                description: A node or shard does not serve; an operator should act; it ends by itself
              text: {type: string}
              seconds: {type: number, description: 'For how long it has been so, at least'}
              remedies:
                type: array
                items:
                  type: object
                  required: [purpose, command]
                  properties:
                    purpose: {type: string}
                    command: {type: array, items: {type: string}, description: Arguments of the program kvorum}
    PlacementPlan:
      type: object
      additionalProperties: false
      required: [nodes, shards, steps, bytes]
      properties:
        nodes:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, replicas, leads]
            properties:
              name: {type: string}
              zone: {type: string}
              replicas: {type: integer}
              leads: {type: integer, description: How many shards it leads}
              draining: {type: boolean}
              silent_seconds: {type: number, description: 'For how long it has not answered; left out: it answers'}
              version: {type: string, description: Of its program}
              started: {type: string, format: date-time}
              capacity_bytes: {type: integer, description: 'How much data its memory and its disk are made for; left out: it does not answer'}
              may_not_stop: {type: string, description: 'Why a shard would lose its majority if the node stopped now, and what to do first; left out: it may stop'}
              lacks_join: {type: boolean, description: Its --join is missing or names no other node}
              stale_join: {type: array, items: {type: string}, description: The addresses in its --join of first nodes that have left the cluster}
        shards:
          type: array
          description: Those that have a leader
          items:
            type: object
            additionalProperties: false
            required: [shard, bytes, operations_per_second]
            properties:
              shard: {type: integer}
              bytes: {type: integer}
              operations_per_second: {type: integer, description: 'What the leader did, on average over about a minute'}
        steps:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [step, shard, node, bytes, reason]
            properties:
              step: {type: string}
              shard: {type: integer}
              node: {type: string}
              bytes: {type: integer}
              reason: {type: string}
        blocked: {type: array, items: {type: string}, description: 'What is not as it should be, and what would help'}
        bytes: {type: integer, description: To be copied between nodes}
        automatic_splits:
          type: array
          description: Splits that the present leader of shard 0 has begun by itself in the last minutes, or has left out
          items:
            type: object
            additionalProperties: false
            required: [shard, reason, seconds]
            properties:
              shard: {type: integer}
              new_shard: {type: integer}
              reason: {type: string, description: What called for it at that time}
              refusal: {type: string, description: 'Why it would not have helped; left out: it has begun'}
              seconds: {type: number, description: Since then}
        copies:
          type: array
          description: New replicas that do not vote yet. Each gets a snapshot if it needs one, and then the log
          items:
            type: object
            additionalProperties: false
            required: [shard, node]
            properties:
              shard: {type: integer}
              node: {type: string}
              snapshot_sent_bytes: {type: integer, description: 'Left out: none'}
              snapshot_bytes: {type: integer, description: 'The size of the snapshot; left out: none is being sent or loaded'}
              entries_behind: {type: integer, description: 'Committed log entries that the replica has not applied; left out: it does not answer'}
    SplitReply:
      type: object
      additionalProperties: false
      required: [shard, new_shard, slots]
      properties:
        shard: {type: integer}
        new_shard: {type: integer}
        slots: {type: number, description: How many slots the new shard gets. A bucket counts as 1/256}
    InitReply:
      type: object
      required: [cluster, id, created]
      properties:
        cluster: {type: string, description: Its name}
        id: {type: string}
        created: {type: boolean, description: False if it was there before this request}
    Settings:
      type: object
      additionalProperties: false
      properties:
        replicas: {type: integer, enum: [1, 3, 5, 7], description: "Voters of each shard, if there are enough nodes"}
        leader_zone: {type: string, description: "Leaders shall be in this zone. Empty: in any"}
        auto_split: {type: boolean, description: The cluster splits large and busy shards by itself}
    DrainRequest:
      type: object
      additionalProperties: false
      properties:
        cancel: {type: boolean, description: The node may have replicas again}
    NodeStatus:
      type: object
      additionalProperties: false
      required: [node, cluster, shard, role, term, commit_index, applied_index, last_log_index, snapshot_index, epoch, keys, bytes, quota_bytes, digest, ready, disk, version, started, members, api_address]
      properties:
        node: {type: string}
        cluster: {type: string}
        shard: {type: integer}
        role: {type: string, enum: [leader, follower, candidate, stopped]}
        leader: {type: string}
        term: {type: integer}
        commit_index: {type: integer}
        applied_index: {type: integer}
        last_log_index: {type: integer}
        snapshot_index: {type: integer}
        epoch: {type: integer}
        keys: {type: integer}
        bytes: {type: integer, description: 'Memory that the data takes'}
        quota_bytes: {type: integer, description: 'Memory for data and writes under way. Puts that would need more get 507. Idempotency keys have their own'}
        digest: {type: string}
        ready: {type: boolean}
        not_ready:
          type: array
          items: {type: string}
        disk: {type: string, enum: [ok, full, stalled]}
        version: {type: string}
        started: {type: string, format: date-time}
        members:
          type: array
          items: {$ref: '#/components/schemas/Member'}
        api_address: {type: string}
        replica_id: {type: string, description: 'The name of the replica among the members of its shard, never used again'}
        configuration:
          type: object
          description: The members of the shard by replica_id, as far as this replica has applied the log
          additionalProperties: false
          required: [index, voters]
          properties:
            index: {type: integer, description: The log entry that made them so}
            voters: {type: array, nullable: true, items: {type: string}}
            learners: {type: array, items: {type: string}}
        needs_part: {type: boolean, description: 'The shard was made by a split, and this replica has no snapshot of its own yet'}
        handover_seconds: {type: number, description: 'How long the keys of a shard that was made by a split took no writes. Only its first leader knows that'}
        slow_links: {type: array, items: {type: string}, description: 'The nodes that this replica avoids as leaders, as their links were very slow'}
        snapshot_transfers:
          type: array
          description: The snapshots that this replica is sending, as the leader
          items:
            type: object
            additionalProperties: false
            required: [to, sent_bytes, bytes]
            properties:
              to: {type: string, description: A replica_id}
              sent_bytes: {type: integer}
              bytes: {type: integer}
        operations: {type: integer, description: Reads and writes that this replica was asked for since it was opened}
    ReplicaStatus:
      type: object
      additionalProperties: false
      required: [id, peer_address, api_address]
      properties:
        <<: *member
        status: {$ref: '#/components/schemas/NodeStatus'}
        error: {type: string}
    ShardStatus:
      type: object
      additionalProperties: false
      required: [shard, slots, replicas]
      properties:
        shard: {type: integer}
        slots: {type: number, description: A bucket counts as 1/256}
        leader: {type: string}
        replicas:
          type: array
          items: {$ref: '#/components/schemas/ReplicaStatus'}
        read_replicas:
          type: array
          items: {$ref: '#/components/schemas/ReplicaStatus'}
    ClusterStatus:
      type: object
      additionalProperties: false
      required: [table, nodes, shards]
      properties:
        table: {$ref: '#/components/schemas/Table'}
        nodes:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, joined]
            properties:
              name: {type: string}
              joined: {type: boolean, description: It has opened its replicas}
              not_ready: {type: array, items: {type: string}, description: Reasons that concern no single replica}
              lost_data: {type: boolean, description: "It answers, but with another data directory than the cluster knows"}
              error: {type: string, description: Why the node could not be asked}
        shards:
          type: array
          items: {$ref: '#/components/schemas/ShardStatus'}
    TransferRequest:
      type: object
      additionalProperties: false
      properties:
        to: {type: string, description: 'A member of the shard; left out: any voter that is fit'}
    TransferReply:
      type: object
      additionalProperties: false
      required: [shard, from, leader]
      properties:
        shard: {type: integer}
        from: {type: string}
        leader: {type: string}
    Permissions:
      type: object
      properties: &permissions
        read:
          type: array
          items: {type: string}
          description: Prefixes of keys that may be read. "" stands for all keys
        write:
          type: array
          items: {type: string}
          description: Prefixes of keys that may be read and written
        admin: {type: boolean, description: Everything is allowed}
    Token:
      type: object
      additionalProperties: false
      required: [name, id, created]
      properties: &token
        <<: *permissions
        name: {type: string}
        id: {type: string, description: The part of the token that is no secret}
        created: {type: integer, description: Seconds since 1970}
    Tokens:
      type: object
      additionalProperties: false
      required: [tokens]
      properties:
        tokens:
          type: array
          items: {$ref: '#/components/schemas/Token'}
    CreateToken:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        <<: *permissions
        name: {type: string, maxLength: 100, description: Whom the token is for}
        id: {type: string, description: 'With hash and created: restores this token of a backup. The reply has an empty `token`'}
        hash: {type: string}
        created: {type: integer}
    CreatedToken:
      type: object
      additionalProperties: false
      required: [name, id, created, token]
      properties:
        <<: *token
        token: {type: string, description: What the client sends}
    SnapshotReply:
      type: object
      additionalProperties: false
      required: [shard, replicas]
      properties:
        shard: {type: integer}
        replicas:
          type: object
          additionalProperties: {type: integer}
        errors:
          type: object
          additionalProperties: {type: string}
    BackupHeader:
      type: object
      required: [format, version, cluster, cluster_id, time, slot_function, shards, keys, highest_revision]
      properties:
        format: {type: string, enum: [kvorum-backup]}
        version: {type: integer, enum: [1]}
        cluster: {type: string}
        cluster_id: {type: string}
        time: {type: string, format: date-time, description: By the clock of the node that answered}
        slot_function: {type: string}
        shards:
          type: array
          items:
            type: object
            required: [shard, index]
            properties:
              shard: {type: integer, minimum: 0}
              index: {type: integer, minimum: 1, description: Of the last log entry in the backup}
              term: {type: integer, description: 'From kvorum recover: of that entry'}
              commit_index: {type: integer, description: 'From kvorum recover: as far as the log shows it'}
              slots: {type: string, description: 'From kvorum recover: those taken from this state, as in 3,9-11,101:0-127'}
        keys: {type: integer, minimum: 0}
        highest_revision: {type: integer, minimum: 0, description: The highest that the cluster or a recovery had given out}
        tokens:
          type: array
          items: {$ref: '#/components/schemas/CreateToken'}
        tokens_omitted: {type: boolean, description: 'There were tokens, but the request had none'}
        loss:
          type: object
          description: What the backup lacks or may lack; see docs/majority-lost.md
          properties:
            missing_shards: {type: array, items: {type: integer}}
            missing_slots: {type: array, items: {type: integer}}
            stale_shards: {type: array, items: {type: integer}}
            uncertain_keys_base64: {type: array, items: {type: string, format: byte}}
            uncertain_transactions_base64: {type: array, items: {type: array, items: {type: string, format: byte}}}
    BackupEnd:
      type: object
      additionalProperties: false
      required: [complete, count]
      properties:
        complete: {type: boolean}
        count: {type: integer, minimum: 0}
        sha256: {type: string, description: 'Of all bytes before this line, as hexadecimal digits'}
        problem: {$ref: '#/components/schemas/Problem'}
    RestoreRequest:
      type: object
      additionalProperties: false
      required: [base_revision]
      properties:
        base_revision:
          type: integer
          minimum: 1
          maximum: 4503599627370496
          description: Above all revisions of earlier clusters, such as the time in microseconds. Its lowest 20 bits identify the backup
    Health:
      type: object
      additionalProperties: false
      required: [status, node]
      properties:
        status: {type: string, enum: [live, ready, replicated, leader]}
        node: {type: string}
