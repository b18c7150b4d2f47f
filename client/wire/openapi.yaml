openapi: 3.0.3
info:
  title: kvorum
  version: "1"
  description: |
    A sharded, replicated, linearizable key-value store. Any node answers for any key.

    Every reply to a well-formed HTTP request has the header `Kvorum-Outcome`, with one of three values.

    `applied` means that a write took effect and is durable on a majority of replicas, or that a read was answered, even
    if the key was absent.

    `not-applied` means that the request had no effect and never will. It is safe to send the request again.

    `unknown` means that the request may or may not take effect. To find out, read the key, call `GET
    /v1/operations/{idempotency-key}`, or repeat the write with the same `Idempotency-Key`. A reply without the header
    comes from a proxy or another intermediary; treat its outcome as unknown.

    If a write with a write id or an idempotency key gets `transaction-conflict`, 429, 503 or 507, its outcome is
    `unknown`, because this attempt had no effect but an earlier attempt may have been applied.

    If one replica executed the request, the reply has a receipt: the headers `Kvorum-Node` to `Kvorum-Consistency`.
    Listings and batches involve several shards, so their replies have no receipt.

    To make sure that a request reaches the right cluster, send the `Kvorum-Cluster` header of an earlier reply with it.
    Any other cluster refuses the request with 503 `wrong-cluster`.

    Replies must not be cached (`Cache-Control: no-store`). An OPTIONS request returns the methods that a path allows.

    An error reply has an RFC 9457 problem body. Its `code` identifies the error (the schema `Problem` lists all codes),
    and its `detail` says what to do.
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
    description: Read and write keys, one at a time or many in one request
  - name: operations
    description: Look up the result of a write whose outcome is unknown
  - name: cluster
    description: The slot table, the shards and their replicas
  - name: tokens
    description: Access tokens, which control who may use the API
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
          description: The current revision of the key matches If-None-Match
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
          description: >-
            The condition does not hold. The read was answered, so the outcome is applied. The field `revision` of the
            problem is the current revision of the key, and is omitted if the key is absent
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
          description: The key exists
          headers:
            <<: *receipt
            ETag: {$ref: '#/components/headers/ETag'}
            Kvorum-Expires-In: {$ref: '#/components/headers/ExpiresIn'}
            Kvorum-Expires-At: {$ref: '#/components/headers/ExpiresAt'}
            Content-Length:
              description: Length of the value in bytes
              schema: {type: integer, minimum: 0}
        '304':
          description: The current revision of the key matches If-None-Match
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
        Without a condition, PUT creates the key or replaces its value. With `If-None-Match: *` it only creates the key,
        with `If-Match: *` it only updates an existing key, and with `If-Match: "revision"` it is a compare-and-set. The
        key expires after `ttl` or at `expires_at`. If neither is given, the key does not expire, even if it had an
        expiry before.
      parameters:
        - &timeToLive
          name: ttl
          in: query
          description: >-
            The time to live of the key, counted from now: a duration such as 30s, 10m, 24h or 7d, from 1ms to 3650 days
          schema: {type: string}
        - $ref: '#/components/parameters/Deadline'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WriteID'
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
          description: >-
            The condition does not hold, and nothing was changed. The field `revision` of the problem is the current
            revision of the key, and is omitted if the key is absent
          headers: &refused
            <<: *receipt
            Kvorum-Replayed: {$ref: '#/components/headers/Replayed'}
          content: *problem
        '413': {$ref: '#/components/responses/TooLarge'}
        '414': {$ref: '#/components/responses/KeyTooLong'}
        '415': {$ref: '#/components/responses/NotSupported'}
        '422': &reused
          description: The Idempotency-Key or the write id was already used for a different request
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
        - $ref: '#/components/parameters/WriteID'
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
      summary: Add to the integer that is stored in a key
      description: |
        The value must be a signed 64-bit integer in decimal notation. An absent key counts as 0. An existing key keeps
        its expiry. Repeating the request with the same `Idempotency-Key` adds nothing and returns the original sum.
      parameters:
        - {name: by, in: query, description: 'The amount to add; it may be negative', schema: {type: integer, format: int64, default: 1}}
        - {name: min, in: query, description: 'Refuse the increment if the sum would be below this', schema: {type: integer, format: int64}}
        - {name: max, in: query, description: 'Refuse the increment if the sum would be above this. It must not be less than min', schema: {type: integer, format: int64}}
        - {name: ttl, in: query, description: 'The time to live, as for PUT. It has an effect only if this request creates the key', schema: {type: string}}
        - $ref: '#/components/parameters/Deadline'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WriteID'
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
      summary: Change the expiry of a key without changing its value
      description: The key gets a new revision.
      parameters:
        - {name: ttl, in: query, description: 'The time to live, counted from now, as for PUT. `none` removes the expiry. Give either ttl or expires_at', schema: {type: string}}
        - $ref: '#/components/parameters/Deadline'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WriteID'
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
      summary: List keys and their values from all shards, in byte order
      description: |
        The reply is NDJSON: one `Entry` per line, followed by one `End`. A stream without `End` was truncated. With
        `Accept: application/json` the reply is a single `Listing` instead; generated clients should send that header.

        The rows of each shard show that shard at a single moment. Unless `snapshot` is set, different shards are read
        at different moments. If the listing stopped at `limit`, `End` has a `cursor` with which you can request the
        next page.

        If a client reads the reply slowly while many writes happen, the nodes may not have enough memory to keep the
        old rows. In that case `End` has `complete: false`, the reason, and a `cursor`. A request with that cursor reads
        the remaining rows at a later moment.
      parameters:
        - $ref: '#/components/parameters/RequestID'
        - name: prefix
          in: query
          description: Only keys that begin with these bytes (percent-encoded)
          schema: {type: string}
        - name: start
          in: query
          description: >-
            List only keys that are greater than or equal to this key, also with reverse. Give a whole key, including
            the prefix, of at most 1025 bytes. It must not be greater than end
          schema: {type: string}
        - name: end
          in: query
          description: >-
            List only keys that are less than this key, also with reverse. Give a whole key, including the prefix, of at
            most 1025 bytes. Empty means no upper bound
          schema: {type: string}
        - name: reverse
          in: query
          description: List in descending order
          schema: {type: boolean, default: false}
        - name: keys_only
          in: query
          description: Omit the values
          schema: {type: boolean, default: false}
        - name: delimiter
          in: query
          description: >-
            Keys that contain the delimiter after the prefix are grouped by the part up to and including the delimiter.
            Each group is returned as one `CommonPrefix` and counts as one row. At most 1025 bytes
          schema: {type: string}
        - name: count
          in: query
          description: >-
            Return no rows, but only the number of keys that match prefix, start and end, in the field `count`. Cannot
            be combined with limit, cursor, delimiter, reverse or keys_only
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
          description: The maximum number of rows
          schema: {type: integer, minimum: 1, maximum: 100000, default: 1000}
        - name: cursor
          in: query
          description: >-
            Continue a listing. Pass the cursor from the End of the previous page, with the same prefix, start, end,
            reverse and delimiter. The cursor is opaque; a truncated or modified cursor gets 400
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
        The deletion is not atomic: the keys are deleted in chunks, and other reads and writes can run between the
        chunks. Keys that are stored during the deletion may or may not be deleted. After `complete: false` or an
        unknown outcome, repeat the request to delete the remaining keys.
      parameters:
        - $ref: '#/components/parameters/RequestID'
        - name: prefix
          in: query
          required: true
          description: The prefix of the keys to delete (percent-encoded), 1 to 1024 bytes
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
        If all comparisons hold, the operations in `then` are executed atomically; otherwise those in `else` are. The
        keys may be in any shards. Transactions are strictly serializable. A request may have at most 128 comparisons
        and operations, and a size of at most 4 MiB.
      parameters:
        - $ref: '#/components/parameters/RequestID'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WriteID'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TransactionRequest'}
      responses:
        '200':
          description: 'Either `then` or `else` was executed'
          headers: *streamed
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TransactionReply'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '409':
          description: >-
            Other transactions have locked some of the keys (`transaction-conflict`), or an increment is not possible.
            Nothing was executed
          headers: &failed
            Kvorum-Outcome: {$ref: '#/components/headers/Outcome'}
            X-Request-Id: {$ref: '#/components/headers/RequestID'}
            Kvorum-Cluster: {$ref: '#/components/headers/Cluster'}
          content: *problem
        '411': {$ref: '#/components/responses/LengthRequired'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/NotSupported'}
        '422':
          description: The Idempotency-Key or the write id was already used for a different request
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
      summary: Stream the changes of keys as they happen
      description: |
        Give either `key` or `prefix`. The reply is a stream of server-sent events: first a `put` for each existing key,
        then `ready`, and then every change of a key, exactly once and in order. After a disconnect, send the last event
        id as `Last-Event-ID` to any node to resume the stream. A stream without changes still gets a new event id from
        time to time. Changes that are made while the existing keys are being sent may come before `ready`, without ids.

        The data of the events `put`, `deleted` and `expired` is a `KeyEvent`. The data of `ready` is `{}`. The data of
        `end` is a `Problem` that says why the stream ends. After `end`, resume from the last event id, or start a new
        watch if the code is `watch-gap`.

        If the request has `Accept: text/event-stream`, which `EventSource` sends, the errors 429 and 5xx are delivered
        as an `end` event with status 200.
      parameters:
        - $ref: '#/components/parameters/RequestID'
        - &watchedKey {name: key, in: query, description: Watch this key (percent-encoded), schema: {type: string, minLength: 1}}
        - &watchedPrefix {name: prefix, in: query, description: 'Watch all keys with this prefix (percent-encoded). An empty prefix watches all keys', schema: {type: string}}
        - {name: from, in: query, description: '`state` sends the existing keys first; `now` sends only changes from now on', schema: {type: string, enum: [state, now], default: state}}
        - {name: previous, in: query, description: 'With `true`, events also contain the previous value of the key', schema: {type: string, enum: ['true']}}
        - {name: access_token, in: query, description: 'A read-only token, for clients that cannot set headers', schema: {type: string}}
        - {name: Last-Event-ID, in: header, description: 'Resume after this event id, which must come from a stream with the same key or prefix', schema: {type: string}}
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
          description: The changes since Last-Event-ID are no longer available. Start a new watch without that header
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
        The request is NDJSON with one `BatchOperation` per line, at most 10000 operations and 16 MiB. The reply is
        NDJSON with one `BatchResult` per operation, in the order of the request, followed by one `End`. A stream
        without `End` was truncated, and the writes without a result have an unknown outcome.

        Operations on the same key take effect in order, and a get sees the earlier operations on its key. Operations on
        different keys are neither ordered nor atomic. An invalid line does not affect the other lines. The header
        `Kvorum-Outcome: applied` only says that the batch was processed; each operation has its own outcome.
      parameters:
        - name: auto
          in: query
          description: |
            For client libraries that combine concurrent calls to one shard into a batch. The operations are unordered
            and must have different writers. Each result contains everything that the reply to a single request
            would contain, and even valid UTF-8 may be returned as base64. An operation that would delay the others gets
            `send-alone` and is not applied; send it as a single request. All operations after the first 1,024 also get
            `send-alone`.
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
      summary: Look up the result of the first request with an Idempotency-Key
      parameters:
        - name: idempotency-key
          in: path
          required: true
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: slot
          in: query
          description: >-
            The slot of the key that the request wrote. It is needed only if the same Idempotency-Key was used in
            several slots
          schema: {type: integer, minimum: 0, maximum: 255}
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: |
            The result of the first request with this idempotency key. The outcome of that request is in the body.
            `Kvorum-Outcome` and the receipt headers describe this lookup, and the receipt comes from the shard that
            knows the idempotency key. If slot is not given, this reply means that all shards have answered
          headers: *receipt
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Operation'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404':
          description: >-
            No shard knows the idempotency key. This does not prove that the write was not applied, so the outcome is
            unknown
          headers: *plain
          content: *problem
        '409':
          description: The idempotency key was used in several slots. Choose one with the parameter slot
          headers: *plain
          content: *problem
        '429': {$ref: '#/components/responses/Overloaded'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      operationId: headOperation
      tags: [operations]
      summary: The headers of the reply to GET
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
        The reply is NDJSON: one `BackupHeader`, one `Entry` per key in no particular order, and one `BackupEnd`. A
        backup without `BackupEnd` was truncated. When a backup begins, writes wait for a few milliseconds, and at most
        for a second. If a client reads the backup slowly while many writes happen, the nodes may not have enough memory
        to keep the old values. In that case `BackupEnd` has `complete: false` and the reason.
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
      responses: {'200': {description: 'A backup can begin', headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
  /v1/restore:
    post:
      operationId: prepareRestore
      tags: [cluster]
      summary: Prepare an empty cluster for restoring a backup
      description: |
        After this call, `POST /v1/batch` accepts `restore` operations with the same `base_revision`. A shard accepts
        them until it gets its first write of any other kind. Later writes get revisions above `base_revision`. You can
        repeat this call with the same `base_revision`, or with one that is higher by a multiple of 2^20. Restore the
        access tokens last, with `POST /v1/tokens`.
      parameters:
        - $ref: '#/components/parameters/RequestID'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RestoreRequest'}
      responses:
        '200':
          description: The cluster is ready for restore operations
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
      summary: The slot table and the status that each replica reports
      parameters:
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: The current state of the cluster, as the answering node sees it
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
      summary: The headers of the reply to GET
      responses: {'200': {description: As for GET, headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
  /v1/cluster/table:
    get:
      operationId: getTable
      tags: [cluster]
      summary: The slot table that the answering node uses
      description: >-
        The table may be slightly out of date. Version 0 means that the node has not seen the cluster's table yet.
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
      summary: The headers of the reply to GET
      responses: {'200': {description: As for GET, headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
  /v1/cluster/shards/{shard}/transfer-leader:
    post:
      operationId: transferLeader
      tags: [cluster]
      summary: Transfer the leadership of a shard to another replica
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
          description: The previous and the new leader
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TransferReply'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '404': {$ref: '#/components/responses/NoSuchShard'}
        '409':
          description: The named node is not a member of the shard, or cannot lead it at the moment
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
      summary: Problems of the cluster, and the commands that fix them
      parameters:
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: >-
            The findings, which may be up to half a second old. An empty list means that the cluster is healthy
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
      summary: The planned moves of replicas and leaders between nodes
      parameters:
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: >-
            The current state of nodes and shards, and the next steps. The cluster carries out the steps automatically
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
            With `size`, the new shard gets about half of the data. With `load`, it gets about half of the reads and
            writes, which are sampled for about a second. Without this parameter, a cluster in which the shard of each
            slot is `slot % number of shards` keeps to that rule; in any other cluster the new shard gets half of the
            buckets of each slot.
          schema: {type: string, enum: [size, load]}
        - name: slots
          in: query
          description: |
            Split only if exactly these slots would move to the new shard, so that repeating the request does not split
            the shard a second time. For example, `3,9-11,101:0-127` means four whole slots and 128 buckets of slot 101.
          schema: {type: string}
        - $ref: '#/components/parameters/Shard'
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: >-
            The split has begun and continues automatically. The slot table lists the split until it is finished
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
          description: >-
            The split would not help, another split of the shard is not finished, there are already 256 shards, or the
            slots that would move differ from the parameter slots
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
      summary: Create a cluster from nodes that were started with --join
      description: >-
        A cluster is created only if all nodes in --join answer and none of them belongs to a cluster. The request is
        safe to repeat.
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
      summary: Change settings of the cluster. Omitted settings keep their values
      parameters:
        - $ref: '#/components/parameters/RequestID'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Settings'}
      responses:
        '200':
          description: >-
            All settings. Replicas and leaders move automatically, and `GET /v1/cluster/plan` shows the remaining steps
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Settings'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '409':
          description: The zone in leader_zone has no node that can lead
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
      summary: Move the replicas and leaders of a node to other nodes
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
          description: >-
            The node. Its replicas and leaders move automatically, and `GET /v1/cluster/plan` shows the remaining steps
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
          description: No other node can take over one of the replicas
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
      summary: Remove a node from the cluster permanently
      parameters:
        - $ref: '#/components/parameters/NodeName'
        - $ref: '#/components/parameters/RequestID'
      responses:
        '200':
          description: The node was removed. It can join again with an empty data directory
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
          description: The log index of each replica's snapshot. At least one replica wrote a snapshot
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
      summary: List the tokens, without their secrets
      responses:
        '200':
          description: All tokens, sorted by name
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
          description: The new token. Its secret cannot be retrieved again
          headers: *plain
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CreatedToken'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/TokenNeeded'}
        '403': {$ref: '#/components/responses/Foreign'}
        '409':
          description: A token with this name already exists, or there are too many tokens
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
      summary: Revoke a token permanently
      parameters:
        - name: token
          in: path
          required: true
          description: The name of the token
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
          description: The check passes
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
        '200': {description: 'The check passes', headers: *plain}
        '401': {$ref: '#/components/responses/NoBody'}
        '403': {$ref: '#/components/responses/NoBody'}
        '503': {$ref: '#/components/responses/NoBodyRetry'}
  /v1/health/ready:
    get:
      operationId: ready
      tags: [health]
      summary: The node is ready for requests
      description: |
        The check passes if the server can reach a shard that has a majority, has valid certificates, and can accept
        tokens. A node, unlike a router, must also have caught up at least once since it started, have a healthy disk,
        and not be shutting down. An election does not make the check fail. Neither do other shards without a majority,
        except in the first 5 s after the start.
      responses: *healthResponses
    head:
      operationId: headReady
      tags: [health]
      summary: The node is ready for requests
      responses: *healthHeadResponses
  /v1/health/replicated:
    get:
      operationId: replicated
      tags: [health]
      summary: No shard waits for a voting replica on this node
      description: |
        A node that has lost its data passes the ready check at once, because it can forward requests. This check fails
        until the node's replicas vote again or have been replaced by voters on other nodes. After you start a node,
        wait for this check before you stop the next node. Routers and non-voting nodes pass as soon as they know the
        cluster.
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
      summary: This OpenAPI document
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
      summary: The headers of the reply to GET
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
      summary: The headers of the reply to GET
      responses: {'200': {description: As for GET, headers: *plain}, default: {$ref: '#/components/responses/NoBody'}}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: 'A token created with `kvorum token create`'}
    basic: {type: http, scheme: basic, description: 'The token is the password; the user name is ignored'}
  parameters:
    Deadline:
      name: expires_at
      in: query
      description: |
        An alternative to `ttl`: the key is absent from this time on, according to the wall clock of its shard's leader.
        The format is RFC 3339, such as 2030-01-31T18:00:00Z, and the time is rounded down to whole milliseconds. If the
        time has already passed, the write is applied and the key expires at once.
      schema: {type: string, format: date-time}
    Key:
      name: key
      in: path
      required: true
      description: |
        1 to 1024 arbitrary bytes, percent-encoded. The key is everything after `/v1/kv/`, after decoding. Slashes, dots
        and empty segments are part of the key; the server neither normalizes the path nor redirects.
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
        A `linearizable` read sees all writes that were acknowledged before the read began. A `bounded` read sees all
        writes that were acknowledged more than max_stale ago. A `stale` read sees whatever the answering replica has
        applied.
      schema: {type: string, enum: [linearizable, bounded, stale], default: linearizable}
    MaxStale:
      name: max_stale
      in: query
      description: 'A duration such as 500ms or 2s. It is required with consistency=bounded, and not allowed otherwise'
      schema: {type: string}
    ReadIfMatch:
      name: If-Match
      in: header
      description: >-
        With `*`, the reply is 412 unless the key exists. With a list of quoted revisions, the reply is 412 unless the
        key has one of these revisions
      schema: {type: string}
    ReadIfNoneMatch:
      name: If-None-Match
      in: header
      description: >-
        With `*`, the reply is 304 if the key exists. With a list of quoted revisions, which may be weak (W/), the reply
        is 304 if the key has one of these revisions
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
        1 to 255 visible ASCII characters other than the double quote. The whole value may be enclosed in double quotes.
        Repeating a request with the same idempotency key returns the first reply and does not execute the request
        again. A different request with the same idempotency key gets 422.

        "Safe retries" in docs/http-api.md says how long a shard remembers an idempotency key. If the token has used up
        its share of the memory for idempotency keys, a write with a new key gets 429 and is not executed.
      schema: {type: string, minLength: 1, maxLength: 255}
    WriteID:
      name: Kvorum-Write-Id
      in: header
      description: |
        WRITER-NUMBER-NONCE, for client libraries, instead of an Idempotency-Key. A writer is random and has at most one
        write in flight. Each of its writes has a higher number than the one before, and a random nonce. A shard
        remembers the last write of each writer for 2 minutes, and returns the first reply if that write is repeated.
        A lower number gets 409 write-id-passed, and a different request with the same number gets 422 write-id-reused.
      schema: {type: string, pattern: '^[0-9a-f]{16}-[1-9][0-9]*-[0-9a-f]{8}$'}
    RequestID:
      name: X-Request-Id
      in: header
      description: >-
        An id for the request. The reply and the logs show it if it consists of 1 to 128 visible ASCII characters
      schema: {type: string}
  headers:
    Cluster:
      description: The id of the cluster. Omitted until the server knows it
      schema: {type: string}
    Outcome:
      description: Whether the request took effect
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
      description: Epoch of the slot table that the replica used
      required: true
      schema: {type: integer, minimum: 1}
    Term:
      description: Raft term
      required: true
      schema: {type: integer, minimum: 1}
    Index:
      description: >-
        For a write, the log index at which it was applied. For a read, or a write that changed nothing, the applied
        index of the replica when it answered
      required: true
      schema: {type: integer, minimum: 1}
    Consistency:
      description: The consistency that the replica actually provided, and the role of the replica
      required: true
      schema: {type: string, pattern: '^(linearizable|bounded|stale); (leader|follower)$'}
    ETag:
      description: The key's revision, quoted
      required: true
      schema: {type: string, pattern: '^"[1-9][0-9]*"$'}
    ExpiresAt:
      description: The expires_at of the key, in UTC. Omitted if the key has none, and in a replayed reply
      required: false
      schema: {type: string, format: date-time}
    ExpiresIn:
      description: >-
        The remaining lifetime of the key, in seconds. Omitted if the key does not expire, and in a replayed reply
      required: false
      schema: {type: string, pattern: '^[0-9]+\.[0-9]{3}$'}
    Replayed:
      description: >-
        The write id or Idempotency-Key was seen before, and this is the stored reply to the first request. Nothing was
        executed this time
      required: false
      schema: {type: string, enum: ['true']}
    RetryAfter:
      description: How many seconds to wait before retrying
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
      description: The request needs a valid token and does not have one
      headers:
        <<: *plain
        WWW-Authenticate: {schema: {type: string}, description: Bearer and Basic}
      content: *problem
    Foreign:
      description: |
        The token does not allow this request, the request comes from a web page of another origin, or it is addressed
        to a host name that the server does not accept. For the last two cases, see --allowed-hosts
      headers: *plain
      content: *problem
    LengthRequired:
      description: An HTTP/1.0 request has no Content-Length
      headers: *plain
      content: *problem
    NotSupported:
      description: The body is compressed (Content-Encoding) or is a multipart form. Nothing was stored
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
      description: >-
        Too many requests are in flight, or the token has used up its share of the memory for writers or idempotency
        keys. This attempt had no effect
      headers: &retry
        <<: *plain
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content: *problem
    Internal:
      description: The server failed. The outcome is unknown
      headers: *plain
      content: *problem
    Unavailable:
      description: >-
        The shard has no leader, the node is not ready or is shutting down, or a read could not be confirmed. This
        attempt had no effect
      headers: *retry
      content: *problem
    Unknown:
      description: The request may or may not take effect
      headers: *plain
      content: *problem
    Full:
      description: The disk is full or the memory quota is used up. This attempt had no effect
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
            - write-id-reused
            - write-id-passed
            - write-id-gap
            - too-many-writers
            - value-not-kept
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
        revision: {type: integer, minimum: 1, description: 'With precondition-failed, the current revision of the key. Omitted if the key is absent'}
        request_id: {type: string}
    Entry:
      type: object
      description: >-
        A key that is valid UTF-8 is in `key`; any other key is in `key_base64`. The same holds for `value` and
        `value_base64`
      additionalProperties: false
      required: [revision]
      properties:
        key: {type: string}
        key_base64: {type: string, format: byte}
        value: {type: string}
        value_base64: {type: string, format: byte}
        revision: {type: integer, minimum: 1}
        ttl_ms: {type: integer, minimum: 1, description: 'The remaining time to live in milliseconds, if the key has a time to live'}
        expires_at: {type: string, format: date-time, description: 'The time at which the key expires, if it was stored with expires_at'}
    CommonPrefix:
      type: object
      description: >-
        Represents all keys that begin with this prefix. The prefix ends with the delimiter. It is in `prefix_base64` if
        it is not valid UTF-8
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
      description: >-
        A change of a key, with the fields of an Entry. An event without a value means that the key was deleted or has
        expired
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
        deleted: {type: integer, minimum: 0, description: 'The number of deleted keys. If a part of the deletion had an unknown outcome, more keys may have been deleted'}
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
        Give key or key_base64. For a put or restore, also give value or value_base64. An operation may have at most one
        condition. Field names are case-sensitive. A line with an unknown field, a duplicate field or a null gets 400,
        and the error names the field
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
            The time to live in milliseconds. It applies to put and expiry, and to an increment that creates the key. If
            neither ttl_ms nor expires_at is given, the key does not expire, so an expiry operation without these fields
            removes the current expiry
        expires_at: {type: string, format: date-time, description: 'An absolute expiry time instead of ttl_ms, as for PUT'}
        by: {type: integer, format: int64, default: 1, description: 'Increment only: what to add'}
        min: {type: integer, format: int64, description: 'Increment only: a lower sum is refused with number-out-of-range'}
        max: {type: integer, format: int64, description: 'Increment only: a higher sum is refused with number-out-of-range'}
        idempotency_key: {type: string, minLength: 1, maxLength: 255}
        write_id:
          type: string
          pattern: '^[0-9a-f]{16}-[1-9][0-9]*-[0-9a-f]{8}$'
          description: |
            As the header Kvorum-Write-Id. Writes of a batch may have the same writer if their numbers increase. A write
            whose predecessor in the same shard was not executed then gets 409 write-id-gap; send both writes again.
            Send the writer's next batch only after every write of this batch was executed or permanently refused. If
            you keep to this, write-id-passed means that the write was executed earlier
        revision: {type: integer, minimum: 1, description: 'Restore only: the revision that the key has in the backup'}
        base_revision: {type: integer, minimum: 1, description: 'Restore only: the base_revision that was sent to POST /v1/restore'}
    TransactionRequest:
      type: object
      additionalProperties: false
      properties:
        compare:
          type: array
          items: {$ref: '#/components/schemas/Comparison'}
        then: &operations
          type: array
          description: >-
            These operations cannot have conditions, an idempotency_key or a write_id. Each key may appear only once
          items: {$ref: '#/components/schemas/BatchOperation'}
        else: *operations
    Comparison:
      type: object
      description: |
        Give a key and exactly one of absent, present, revision, value, greater and less. For greater and less, an
        absent key counts as 0, and the comparison is false if the value is not a 64-bit integer.
      additionalProperties: false
      properties:
        key: {type: string}
        key_base64: {type: string, format: byte}
        absent: {type: boolean}
        present: {type: boolean}
        revision: {type: integer, minimum: 1}
        value: {type: string}
        value_base64: {type: string, format: byte}
        greater: {type: integer, format: int64, description: 'Holds if the integer stored in the key is greater than this number'}
        less: {type: integer, format: int64, description: 'Holds if the integer stored in the key is less than this number'}
    TransactionReply:
      type: object
      additionalProperties: false
      required: [succeeded, results]
      properties:
        succeeded: {type: boolean, description: 'True if all comparisons held and `then` was executed; false if `else` was executed'}
        results:
          type: array
          items: {$ref: '#/components/schemas/BatchResult'}
        replayed:
          type: boolean
          description: |
            An earlier request has executed the transaction. With a write id, the results have their status and the sums
            of increments, and revisions if one shard has all keys; a get that found its key has 410 value-not-kept.
            With an Idempotency-Key there are no results
    BatchResult:
      type: object
      additionalProperties: false
      required: [index, status, outcome]
      properties:
        index: {type: integer, minimum: 0}
        status: {type: integer, description: 'The HTTP status that the operation would have got as a single request'}
        outcome: {$ref: '#/components/schemas/Outcome'}
        revision: {type: integer, minimum: 1}
        value: {type: string, description: 'For a get, the value; for an increment, the sum'}
        value_base64: {type: string, format: byte}
        problem: {$ref: '#/components/schemas/Problem'}
        ttl_ms: {type: integer, minimum: 1, description: 'Only with auto=true: the remaining time to live of the key, in milliseconds'}
        expires_at: {type: string, format: date-time, description: 'Only with auto=true: the expiry time of a key that has expires_at instead of a time to live'}
        replayed: {type: boolean, description: 'Only with auto=true: has the same meaning as the header Kvorum-Replayed'}
        receipt:
          type: object
          description: 'Only with auto=true: the values of the headers Kvorum-Node to Kvorum-Consistency'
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
        succeeded: {type: boolean, description: 'For a transaction that was executed, whether its comparisons held'}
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
        id: {type: string, description: 'Distinguishes clusters that have the same name. Omitted until the answering node knows the id'}
        epoch: {type: integer, minimum: 0}
        version: {type: integer, minimum: 0}
        slot_function: {type: string, enum: [last-byte, hash]}
        shard_count: {type: integer, minimum: 0}
        slots:
          type: array
          description: >-
            The shard that owns each slot, indexed by slot. The slot of a key is its last byte. For a slot that is
            divided among shards, this is the owner of bucket 0. Empty until a router has learned the table
          maxItems: 256
          items: {type: integer, minimum: 0}
        divisions:
          type: array
          description: >-
            The slots that are divided among several shards. Each slot has 256 buckets, and the bucket of a key is the
            lowest byte of its CRC-32C
          items:
            type: object
            additionalProperties: false
            required: [slots, parts]
            properties:
              slots: {type: array, items: {type: integer}, description: 'The slots that are divided as `parts` describes'}
              parts:
                type: array
                description: >-
                  The parts in ascending order. A part has the buckets from its first_bucket up to, but not including,
                  the first_bucket of the next part
                items:
                  type: object
                  additionalProperties: false
                  required: [first_bucket, shard]
                  properties:
                    first_bucket: {type: integer, minimum: 0, maximum: 255}
                    shard: {type: integer, minimum: 0}
        shards:
          type: object
          description: The voters of each shard
          additionalProperties:
            type: array
            items: {$ref: '#/components/schemas/Member'}
        read_replicas:
          type: object
          description: The read replicas of each shard that have caught up. They do not vote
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
        non_voting: {type: boolean, description: 'The node has only read replicas'}
        draining: {type: boolean, description: 'The replicas of the node are being moved to other nodes'}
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
              id: {type: string, description: 'Identifies the finding. It stays the same when the numbers in the text change'}
              severity:
                type: string
                enum: [failure, warning, progress]
                description: >-
                  `failure` means that a node or shard does not serve requests. `warning` means that an operator should
                  act. `progress` means that the condition will end automatically
              text: {type: string}
              seconds: {type: number, description: 'A lower bound on how long the condition has lasted'}
              remedies:
                type: array
                items:
                  type: object
                  required: [purpose, command]
                  properties:
                    purpose: {type: string}
                    command: {type: array, items: {type: string}, description: 'The command-line arguments for kvorum'}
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
              leads: {type: integer, description: 'The number of shards that the node leads'}
              draining: {type: boolean}
              silent_seconds: {type: number, description: 'How long the node has not answered. Omitted if it answers'}
              version: {type: string, description: 'The version of kvorum that the node runs'}
              started: {type: string, format: date-time}
              capacity_bytes: {type: integer, description: 'How much data the memory and the disk of the node can hold. Omitted if the node does not answer'}
              may_not_stop: {type: string, description: 'Why a shard would lose its majority if the node stopped now, and what to do first. Omitted if the node can be stopped safely'}
              lacks_join: {type: boolean, description: 'The --join flag of the node is missing or names no other node'}
              stale_join: {type: array, items: {type: string}, description: 'The addresses in the --join flag of the node that belong to founding nodes which have since left the cluster'}
        shards:
          type: array
          description: All shards. A shard without a leader has no size and no load
          items:
            type: object
            additionalProperties: false
            required: [shard, bytes, operations_per_second]
            properties:
              shard: {type: integer}
              bytes: {type: integer}
              operations_per_second: {type: integer, description: 'The operations per second at the leader, averaged over about a minute'}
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
        blocked: {type: array, items: {type: string}, description: 'The problems that the plan cannot solve, each with what would help'}
        bytes: {type: integer, description: 'How many bytes the steps copy between nodes'}
        automatic_splits:
          type: array
          description: >-
            The automatic splits that the current leader of shard 0 has started or decided against in the last few
            minutes
          items:
            type: object
            additionalProperties: false
            required: [shard, reason, seconds]
            properties:
              shard: {type: integer}
              new_shard: {type: integer}
              reason: {type: string, description: 'Why the shard needed a split at that time'}
              refusal: {type: string, description: 'Why the split would not have helped. Omitted if the split was started'}
              seconds: {type: number, description: 'The time since the decision'}
        copies:
          type: array
          description: New replicas that do not vote yet. Each receives a snapshot if it needs one, and then the log
          items:
            type: object
            additionalProperties: false
            required: [shard, node]
            properties:
              shard: {type: integer}
              node: {type: string}
              snapshot_sent_bytes: {type: integer, description: 'How much of the snapshot has been sent. Omitted if nothing has been sent'}
              snapshot_bytes: {type: integer, description: 'The size of the snapshot. Omitted if no snapshot is being sent or loaded'}
              entries_behind: {type: integer, description: 'The number of committed log entries that the replica has not applied. Omitted if the replica does not answer'}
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
        cluster: {type: string, description: 'The name of the cluster'}
        id: {type: string}
        created: {type: boolean, description: 'False if the cluster already existed before this request'}
    Settings:
      type: object
      additionalProperties: false
      properties:
        replicas: {type: integer, enum: [1, 3, 5, 7], description: 'The number of voters of each shard, if there are enough nodes'}
        leader_zone: {type: string, description: 'The zone in which leaders should be. Empty means any zone'}
        auto_split: {type: boolean, description: 'Whether the cluster splits large and busy shards automatically'}
    DrainRequest:
      type: object
      additionalProperties: false
      properties:
        cancel: {type: boolean, description: 'Cancel the drain, so that the node may have replicas again'}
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
        bytes: {type: integer, description: 'The memory that the data uses'}
        quota_bytes: {type: integer, description: 'The memory limit for data and for writes in flight. A put that would exceed it gets 507. Write ids and idempotency keys have a separate limit'}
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
        replica_id: {type: string, description: 'The id of the replica among the members of its shard. An id is never reused'}
        configuration:
          type: object
          description: The members of the shard by replica_id, as far as this replica has applied the log
          additionalProperties: false
          required: [index, voters]
          properties:
            index: {type: integer, description: 'The index of the log entry that set this configuration'}
            voters: {type: array, nullable: true, items: {type: string}}
            learners: {type: array, items: {type: string}}
        needs_part: {type: boolean, description: 'The shard was made by a split, and this replica has no snapshot of its own yet'}
        handover_seconds: {type: number, description: 'For a shard that was created by a split, how long its keys accepted no writes during the handover. Only the first leader of the shard reports this'}
        over_writer_share: {type: array, items: {type: string}, description: 'The tokens whose writes got too-many-writers in the last minute. The empty name stands for clients without a stored token'}
        over_idempotency_share: {type: array, items: {type: string}, description: 'The same for idempotency-store-full'}
        slow_links: {type: array, items: {type: string}, description: 'The nodes that this replica avoids as leaders because their network links were very slow'}
        commit_wait_seconds: {type: number, description: 'How long the oldest uncommitted entry has waited for a majority, at least. Only a leader reports this'}
        followers:
          type: array
          description: How far each member is behind. Only a leader reports this, and omits members that have not answered in its term
          items:
            type: object
            additionalProperties: false
            required: [id, lag_bytes, lag_seconds]
            properties:
              id: {type: string, description: 'The replica_id of the member'}
              lag_bytes: {type: integer, description: 'About how much of the committed log and of a snapshot in transit the member lacks'}
              lag_seconds: {type: number, description: 'The time that lag_bytes need at the recent rate'}
              catching_up: {type: boolean, description: 'The member lacks entries, and has not had all committed entries in the last 2 s'}
              receive_rate: {type: number, description: 'Bytes per second that the member has received. Set once it has been behind for 10 s'}
              write_rate: {type: number, description: 'Bytes per second that the shard has added to its log in the same time'}
              snapshot_bytes: {type: integer, description: 'The size of a snapshot in transit, until the member has loaded it'}
              snapshot_sent_bytes: {type: integer}
              copies: {type: integer, description: 'How many snapshots the leader has begun to send since the member was last up to date'}
        operations: {type: integer, description: 'The number of reads and writes that this replica has received since it was opened'}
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
        slots: {type: number, description: 'How many slots the shard owns. A bucket counts as 1/256'}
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
              joined: {type: boolean, description: 'The node has opened its replicas'}
              not_ready: {type: array, items: {type: string}, description: 'The reasons why the node is not ready that are not specific to one replica, such as an expired certificate'}
              lost_data: {type: boolean, description: 'The node answers, but its data directory is not the one that the cluster has on record'}
              error: {type: string, description: Why the node could not be asked}
        shards:
          type: array
          items: {$ref: '#/components/schemas/ShardStatus'}
        symptoms:
          type: array
          description: What each node that answered, and the router that was asked, have observed of their own work
          items: {$ref: '#/components/schemas/Symptoms'}
    Symptoms:
      type: object
      additionalProperties: false
      required: [server]
      properties:
        server: {type: string, description: 'The name of the node or router'}
        requests:
          type: array
          description: The requests of the last 10 s, by shard and kind
          items:
            type: object
            additionalProperties: false
            required: [kind, requests]
            properties:
              shard: {type: integer, description: 'Omitted for requests that concern several shards'}
              kind: {type: string, description: 'read, write, delete, transaction, batch or listing'}
              requests: {type: integer}
              failed: {type: integer, description: 'The requests that got the status 429, or 500 and above'}
              code: {type: string, description: 'The code of the last failure'}
              detail: {type: string, description: 'The detail of the last failure'}
              failing_seconds: {type: number, description: 'For how long failures have recurred with gaps of at most 10 s'}
        relayed_nodes: {type: array, items: {type: string}, description: 'The nodes that the server reaches only through a third node'}
        backup_age_seconds: {type: number, description: 'How long ago the server last sent a backup to its end. Omitted if it has sent none since its start'}
        failed_backup_age_seconds: {type: number, description: 'The same for the last backup that failed'}
        backup_error: {type: string, description: 'Why that backup failed'}
    TransferRequest:
      type: object
      additionalProperties: false
      properties:
        to: {type: string, description: 'The member of the shard that should lead. If omitted, any voter that is able to lead'}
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
        id: {type: string, description: 'The public part of the token'}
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
        name: {type: string, maxLength: 100, description: 'A name that says who uses the token'}
        id: {type: string, description: 'Give id, hash and created to restore a token from a backup. The reply then has an empty `token`'}
        hash: {type: string}
        created: {type: integer}
    CreatedToken:
      type: object
      additionalProperties: false
      required: [name, id, created, token]
      properties:
        <<: *token
        token: {type: string, description: 'The secret that a client sends with its requests'}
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
        time: {type: string, format: date-time, description: 'According to the clock of the node that answered'}
        slot_function: {type: string}
        shards:
          type: array
          items:
            type: object
            required: [shard, index]
            properties:
              shard: {type: integer, minimum: 0}
              index: {type: integer, minimum: 1, description: 'The index of the last log entry that the backup includes'}
              term: {type: integer, description: 'Only from kvorum recover: the term of that entry'}
              commit_index: {type: integer, description: 'Only from kvorum recover: the highest index that the log shows to be committed'}
              slots: {type: string, description: 'Only from kvorum recover: the slots that were taken from this state of the shard, such as 3,9-11,101:0-127'}
        keys: {type: integer, minimum: 0}
        highest_revision: {type: integer, minimum: 0, description: The highest that the cluster or a recovery had given out}
        tokens:
          type: array
          items: {$ref: '#/components/schemas/CreateToken'}
        tokens_omitted: {type: boolean, description: 'The cluster has tokens, but the backup omits them because it was requested without a token'}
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
        sha256: {type: string, description: 'The SHA-256 of all bytes before this line, in hexadecimal'}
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
          description: >-
            A number above all revisions of earlier clusters, such as the current time in microseconds. Its lowest 20
            bits identify the backup
    Health:
      type: object
      additionalProperties: false
      required: [status, node]
      properties:
        status: {type: string, enum: [live, ready, replicated, leader]}
        node: {type: string}
