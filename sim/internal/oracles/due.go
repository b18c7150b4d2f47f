package oracles

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

// expiresSoon is the longest time to live that the check "expiry is due" waits for, in ms.
const expiresSoon = 1500

// checkExpiry must come before the final writes, because each log entry removes expired keys.
// Few workloads leave a key that is about to expire, so every second seed then writes one.
func (lv *liveness) checkExpiry() {
	if lv.awaitExpiry(); lv.Schedule.Seed%2 == 0 {
		lv.eventually("final writes", convergenceTime, func() string { return lv.call("put-expiring", new(any)) })
		lv.awaitExpiry()
	}
}

func (lv *liveness) awaitExpiry() {
	limits := map[int]uint64{} // by shard, in the time of its state machine
	lv.eventually("expiry is due", convergenceTime, func() string {
		why := ""
		for _, log := range lv.logs.Replay() {
			shard, state := int(log.Shard), log.Final
			if limits[shard] == 0 {
				limits[shard] = state.Elapsed + expiresSoon
			}
			for _, key := range slices.Sorted(maps.Keys(state.Rows)) {
				if at := state.Rows[key].Expires; at > 0 && at <= limits[shard] {
					why = fmt.Sprintf("key %q of shard %d expires at %d ms, and the log ends at %d ms", key, shard, at, state.Elapsed)
				}
			}
		}
		return why
	})
}

// checkCompaction checks the disks in runs whose replicas look for due snapshots every second.
func (lv *liveness) checkCompaction() {
	interval, err1 := time.ParseDuration(lv.Schedule.Flag("snapshot-interval"))
	threshold, err2 := strconv.ParseUint(lv.Schedule.Flag("snapshot-threshold"), 10, 64)
	trailing, err3 := strconv.ParseUint(lv.Schedule.Flag("trailing-logs"), 10, 64)
	if err1 != nil || err2 != nil || err3 != nil || interval > time.Second {
		return
	}
	lv.eventually("log compaction", convergenceTime, func() string {
		for _, r := range lv.Topology.AllReplicas() {
			image, err := r.Image()
			if err != nil || r.Node.IsDamaged() {
				continue
			}
			// After a crash or a disk error, old entries stay until the next snapshot.
			undisturbed := r.Node.StartCount == 1 && r.Node.DisturbedUntil == 0 && r.Node.Disk.Refused == 0
			// Entries are counted, because a log has a hole where it has received a snapshot.
			at, tooMany := image.SnapshotIndex(), trailing+1
			if image.Last > at+threshold || undisturbed && tooMany < uint64(len(image.Entries)) && image.Entries[tooMany].Index <= at {
				return fmt.Sprintf("%s has the entries %d to %d, and a snapshot of entry %d", r, image.First, image.Last, at)
			}
		}
		return ""
	})
}
