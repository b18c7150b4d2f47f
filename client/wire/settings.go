package wire

import "fmt"

// Settings are those of the whole cluster that can change while it runs.
type Settings struct {
	Replicas   uint32 `json:"replicas"`              // voters of each shard, if there are enough nodes
	LeaderZone string `json:"leader_zone,omitempty"` // leaders shall be in this zone; "": in any
	AutoSplit  bool   `json:"auto_split"`            // the cluster splits shards by itself
}

// SettingsChange is the body of POST /v1/cluster/settings. Settings that are nil stay as they are.
type SettingsChange struct {
	Replicas   *uint32 `json:"replicas,omitempty"`
	LeaderZone *string `json:"leader_zone,omitempty"`
	AutoSplit  *bool   `json:"auto_split,omitempty"`
}

// UnmarshalJSON refuses unknown, doubled and null fields and other spellings by name.
func (s *SettingsChange) UnmarshalJSON(b []byte) error {
	type plain SettingsChange
	return readObject(b, (*plain)(s), []string{"replicas", "leader_zone", "auto_split"})
}

// CheckReplicas returns an error unless shards can have so many voters. An even number would
// survive no more failures than the odd one below it.
func CheckReplicas(replicas uint32) error {
	if replicas%2 == 0 || replicas > 7 {
		return fmt.Errorf("a shard cannot have %d replicas: give 1, 3, 5 or 7", replicas)
	}
	return nil
}
