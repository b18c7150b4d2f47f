package wire

// InitReply is the reply of POST /v1/cluster/init.
type InitReply struct {
	Cluster string `json:"cluster"` // name
	ID      string `json:"id"`
	Created bool   `json:"created"` // false if the cluster existed before this request
}
