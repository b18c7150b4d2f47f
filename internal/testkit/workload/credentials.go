package workload

import "crypto/tls"

// Credentials are for a cluster with a secret, as in client.Config. They may be empty.
type Credentials struct {
	Token string
	TLS   *tls.Config
}
