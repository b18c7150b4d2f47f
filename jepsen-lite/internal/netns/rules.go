package netns

import (
	"encoding/json"
	"fmt"
)

// This file writes the input of nftables and tc and reads their output. Package dockernet uses it
// too.

// longestWait is the longest time that a packet waits in the queue of a slow link.
const longestWait = "500ms"

// Chance returns the beginning of an nftables rule that matches perMill of 1000 packets, at random.
// It is empty if the rule should match all packets.
func Chance(perMill int) string {
	if perMill >= 1000 {
		return ""
	}
	return fmt.Sprintf("numgen random mod 1000 < %d ", perMill)
}

// Packets reads the packet counters from the output of nft -j list counters.
func Packets(text string) (map[string]int64, error) {
	var list struct {
		Nftables []struct {
			Counter *struct {
				Name    string
				Packets int64
			}
		}
	}
	if err := json.Unmarshal([]byte(text), &list); err != nil {
		return nil, fmt.Errorf("nft list counters: %w", err)
	}
	packets := map[string]int64{}
	for _, item := range list.Nftables {
		if item.Counter != nil {
			packets[item.Counter.Name] = item.Counter.Packets
		}
	}
	return packets, nil
}

// Queue returns the arguments of tc qdisc for a link with the given bandwidth in kilobits per
// second.
func Queue(kilobits int) ([]string, error) {
	if kilobits < 1 || kilobits > 10_000_000 {
		return nil, fmt.Errorf("netns: %d kilobits per second", kilobits)
	}
	burst := max(kilobits*1000/8/100, 4000) // bytes in 10 ms, and at least two packets
	return []string{
		"tbf", "rate", fmt.Sprintf("%dkbit", kilobits), "burst", fmt.Sprint(burst), "latency", longestWait,
	}, nil
}

// Queued reads the number of delayed packets from the output of tc -s -j qdisc show.
func Queued(text string) (HeldPackets, error) {
	var queues []struct {
		Kind              string
		Drops, Overlimits int64
	}
	var h HeldPackets
	if err := json.Unmarshal([]byte(text), &queues); err != nil {
		return h, fmt.Errorf("tc qdisc show: %w", err)
	}
	for _, q := range queues {
		if q.Kind == "tbf" {
			h.Packets += q.Overlimits
			h.Dropped += q.Drops
		}
	}
	return h, nil
}
