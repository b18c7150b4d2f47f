package wire

// AutoBatchQuery is the query string that marks a batch as an auto-batch: a batch in which a client
// has combined independent, concurrent calls. The server answers each operation as it would answer
// a single request, or refuses it with CodeSendAlone.
const AutoBatchQuery = "auto=true"

// MaxAutoBatchValueBytes is the size of the largest value that an auto-batch carries. A larger
// value would delay the other operations of the batch.
const MaxAutoBatchValueBytes = 16 << 10
