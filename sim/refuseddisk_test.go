package sim

import "testing"

// Seed 11582 asked a node to stop while it was starting with a flipped bit.
func TestOnlyADamagedDiskMayBeRefused(t *testing.T) {
	for name, test := range map[string]struct {
		node *Node
		code int
		want bool
	}{
		"damaged":    {&Node{damage: "flipped", lastOutput: "corrupt"}, 1, true},
		"foreign":    {&Node{swapped: true, lastOutput: "foreign"}, 1, true},
		"healthy":    {&Node{lastOutput: "corrupt"}, 1, false},
		"wiped":      {&Node{damage: damageWiped, lastOutput: "corrupt"}, 1, false},
		"no message": {&Node{damage: "flipped"}, 1, false},
		"other code": {&Node{damage: "flipped", lastOutput: "corrupt"}, 2, false},
	} {
		if got := test.node.refusesDisk(test.code); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
