package wire

// AutoBatchQuery is the query string that makes a batch an auto-batch: calls that were made at the
// same time, each of which is answered as its single request would be, or with CodeSendAlone.
const AutoBatchQuery = "auto=true"

// MaxAutoBatchValueBytes bounds a value that is read in an auto-batch. A larger one would delay the
// others.
const MaxAutoBatchValueBytes = 16 << 10
