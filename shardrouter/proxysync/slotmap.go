package proxysync

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
)

// rows returns the lines of the slot map. They have these forms:
//   - "97 s1:42" says that slot 97 belongs to shard 1 in epoch 42. Shard and epoch are in one row,
//     so that a single lookup returns a consistent pair.
//   - "s1/leader server2" names the HAProxy server of the leader of shard 1.
//   - "s1/0 server1", "s1/1 server3" and so on name the servers for reads of shard 1: its replicas
//     in zone, or all its voters if it has none there. "s1/replicas 3" gives their number. Nodes
//     without an HAProxy server are omitted; other nodes forward requests to them.
//   - "cluster ID", the last row, makes nodes of other clusters refuse HAProxy's requests and
//     health checks.
func rows(table wire.Table, zone string, leaders map[wire.Shard]string, serverOf map[string]string) []string {
	lines := make([]string, len(table.Slots))
	for slot, shard := range table.Slots {
		lines[slot] = fmt.Sprintf("%d s%d:%d", slot, shard, table.Epoch)
	}
	for i, division := range table.Divisions {
		name := "d" + strconv.Itoa(i)
		for _, slot := range division.Slots {
			lines[slot] = fmt.Sprintf("%d %s:%d", slot, name, table.Epoch)
		}
		lines = appendDivision(lines, name, &division)
	}
	for _, shard := range slices.Sorted(maps.Keys(table.Shards)) {
		if server := serverOf[leaders[shard]]; server != "" {
			lines = append(lines, leaderKey(shard)+" "+server)
		}
		replicas, members := 0, table.ReplicasInZone(shard, zone)
		if len(members) == 0 {
			members = table.Shards[shard]
		}
		for _, member := range members {
			if server := serverOf[member.ID]; server != "" {
				lines = append(lines, fmt.Sprintf("s%d/%d %s", shard, replicas, server))
				replicas++
			}
		}
		if replicas > 0 {
			lines = append(lines, fmt.Sprintf("s%d/replicas %d", shard, replicas))
		}
	}
	if table.ID != "" {
		lines = append(lines, "cluster "+table.ID)
	}
	return lines
}

// blockSize is the number of buckets that share a row. haproxy.cfg has the same number.
const blockSize = 16

// appendDivision appends the rows that describe a division of slots among shards. The row of a
// divided slot names the division instead of a shard, as in "101 d0:42". Then "d0/block5 s1" says
// that buckets 80 to 95 belong to shard 1, and "d0/93 s4" overrides that for bucket 93. A row for
// each bucket would make the map ten times as long.
func appendDivision(lines []string, name string, division *wire.Division) []string {
	for bucket := range 256 {
		shard, ofBlock := division.ShardOf(uint8(bucket)), division.ShardOf(uint8(bucket-bucket%blockSize))
		if bucket%blockSize == 0 {
			lines = append(lines, fmt.Sprintf("%s/block%d s%d", name, bucket/blockSize, shard))
		} else if shard != ofBlock {
			lines = append(lines, fmt.Sprintf("%s/%d s%d", name, bucket, shard))
		}
	}
	return lines
}

func leaderKey(shard wire.Shard) string { return fmt.Sprintf("s%d/leader", shard) }

// maxPayload stays below the 16 kB that HAProxy takes in one command.
const maxPayload = 8 << 10

// swap replaces the rows of HAProxy's map. It builds a new version of the map and commits it
// atomically, so no request sees a mixture of old and new rows.
func (s Socket) swap(ctx context.Context, name string, lines []string) error {
	reply, err := s.Run(ctx, "prepare map "+name, "")
	if err != nil {
		return err
	}
	const made = "New version created: "
	version, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimSpace(reply), made), 10, 64)
	if err != nil {
		return &Refused{Command: "prepare map " + name, Reply: firstLine(strings.TrimSpace(reply))}
	}
	for len(lines) > 0 {
		n, size := 0, 0
		for n < len(lines) && size+len(lines[n])+1 <= maxPayload {
			size += len(lines[n]) + 1
			n++
		}
		if err := s.Do(ctx, fmt.Sprintf("add map @%d %s", version, name), strings.Join(lines[:n], "\n")); err != nil {
			return err
		}
		lines = lines[n:]
	}
	return s.Do(ctx, fmt.Sprintf("commit map @%d %s", version, name), "")
}

// mapFile is the base name of the slot map in our configuration.
const mapFile = "slots.map"

// findMap returns the name by which HAProxy knows the slot map.
func (s Socket) findMap(ctx context.Context) (string, error) {
	reply, err := s.Run(ctx, "show map", "")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(reply) {
		_, rest, _ := strings.Cut(line, " (")
		if name, _, ok := strings.Cut(rest, ") "); ok && path.Base(name) == mapFile {
			return name, nil
		}
	}
	return "", fmt.Errorf("HAProxy has no map with a file called %s: does it run our configuration?", mapFile)
}
