package wire

import "fmt"

// Settings are the cluster-wide settings that can be changed while the cluster runs.
type Settings struct {
	Replicas   uint32 `json:"replicas"`              // voters of each shard, if there are enough nodes
	LeaderZone string `json:"leader_zone,omitempty"` // the zone in which leaders should be; "" means any zone
	AutoSplit  bool   `json:"auto_split"`            // the cluster splits shards automatically
}

// SettingsChange is the body of POST /v1/cluster/settings. Settings that are nil stay as they are.
type SettingsChange struct {
	Replicas   *uint32 `json:"replicas,omitempty"`
	LeaderZone *string `json:"leader_zone,omitempty"`
	AutoSplit  *bool   `json:"auto_split,omitempty"`
}

// UnmarshalJSON rejects fields that are unknown, duplicated, null or in the wrong case. The error
// names the field.
func (s *SettingsChange) UnmarshalJSON(b []byte) error {
	type plain SettingsChange
	return readObject(b, (*plain)(s), []string{"replicas", "leader_zone", "auto_split"})
}

// CheckReplicas returns an error unless replicas is a valid number of voters for a shard. Even
// numbers are rejected, because they tolerate no more failures than the next lower odd number.
func CheckReplicas(replicas uint32) error {
	if replicas%2 == 0 || replicas > 7 {
		return fmt.Errorf("a shard cannot have %d replicas: give 1, 3, 5 or 7", replicas)
	}
	return nil
}
