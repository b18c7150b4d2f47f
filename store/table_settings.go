package store

import "encoding/binary"

// DefaultReplicas is how many voters a shard has unless the settings say otherwise.
const DefaultReplicas = 3

// Settings are the cluster-wide settings that can be changed at run time. To add a setting, add a
// field here and in SettingsChange, and handle it in each function of this file that lists the
// fields.
type Settings struct {
	Replicas   uint32 // voters of each shard, if there are enough nodes
	LeaderZone string // the preferred zone for leaders, or "" for no preference
	AutoSplit  bool   // whether the cluster splits shards automatically
}

// DefaultSettings are those of a new slot table.
func DefaultSettings() Settings { return Settings{Replicas: DefaultReplicas, AutoSplit: true} }

// SettingsChange changes the settings that are not nil. So two administrators who change different
// settings do not undo each other's change. The values are checked before they are proposed.
type SettingsChange struct {
	Replicas   *uint32
	LeaderZone *string
	AutoSplit  *bool
}

// AsChange returns the change that sets all of these settings.
func (s Settings) AsChange() *SettingsChange {
	return &SettingsChange{Replicas: &s.Replicas, LeaderZone: &s.LeaderZone, AutoSplit: &s.AutoSplit}
}

func (s Settings) with(change *SettingsChange) Settings {
	setIfGiven(&s.Replicas, change.Replicas)
	setIfGiven(&s.LeaderZone, change.LeaderZone)
	setIfGiven(&s.AutoSplit, change.AutoSplit)
	return s
}

func setIfGiven[T any](setting, value *T) {
	if value != nil {
		*setting = *value
	}
}

// changeSettings executes CommandChangeSettings and CommandInitSettings. A leader that has not yet
// applied its whole log may propose CommandInitSettings again. That must not undo a later change,
// so the command is ignored once the table has changed.
func (t *Table) changeSettings(c *Command) *Table {
	next := *t
	next.Settings = t.Settings.with(c.Settings)
	if next.Settings == t.Settings || (c.Kind == CommandInitSettings && t.Version > 1) {
		return t
	}
	next.Version++
	return &next
}

func appendSettings(dst []byte, change *SettingsChange) []byte {
	if change == nil {
		change = &SettingsChange{}
	}
	dst = appendOptional(dst, change.Replicas, func(b []byte, n uint32) []byte {
		return binary.AppendUvarint(b, uint64(n))
	})
	dst = appendOptional(dst, change.LeaderZone, appendBytes[string])
	return appendOptional(dst, change.AutoSplit, appendFlag)
}

func appendFlag(dst []byte, isSet bool) []byte {
	if isSet {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func decodeSettings(c *cursor) *SettingsChange {
	return &SettingsChange{
		Replicas:   decodeOptional(c, c.uvarint32),
		LeaderZone: decodeOptional(c, c.string),
		AutoSplit:  decodeOptional(c, c.flag),
	}
}

func appendOptional[T any](dst []byte, value *T, appendValue func([]byte, T) []byte) []byte {
	if value == nil {
		return append(dst, 0)
	}
	return appendValue(append(dst, 1), *value)
}

func decodeOptional[T any](c *cursor, decodeValue func() T) *T {
	if !c.flag() {
		return nil
	}
	return new(decodeValue())
}
