package kv

// Service is the key-value store as a front end sees it. Errors are *wire.Error, whose outcome says
// whether the operation was not applied or may have been.
type Service interface {
}
