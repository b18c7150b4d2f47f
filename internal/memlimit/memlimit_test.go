package memlimit

import (
	"os"
	"testing"
	"testing/fstest"
)

const mib = 1 << 20

// Lines of /proc/self/mountinfo as machines have them.
const (
	mountedV2 = "35 24 0:30 / /sys/fs/cgroup rw,nosuid,nodev,noexec,relatime shared:9 - cgroup2 cgroup2 " +
		"rw,nsdelegate\n"
	mountedV1       = "35 31 0:32 / /sys/fs/cgroup/memory rw,relatime - cgroup cgroup rw,memory\n"
	mountedV1Docker = "1043 1035 0:32 /docker/4f2a /sys/fs/cgroup/memory ro,nosuid,nodev,noexec,relatime master:12 - " +
		"cgroup cgroup rw,memory\n"
	mountedUnified = "41 31 0:38 / /sys/fs/cgroup/unified rw,relatime - cgroup2 cgroup2 rw\n"
	mountedCPU     = "32 31 0:29 / /sys/fs/cgroup/cpu rw,relatime - cgroup cgroup rw,cpu,cpuacct\n"
)

func TestFindTakesTheSmallestLimit(t *testing.T) {
	for name, c := range map[string]struct {
		files map[string]string
		want  uint64
	}{
		"nothing is told": {nil, 0},
		"machine": {
			map[string]string{"proc/meminfo": "MemFree: 5 kB\nMemTotal:       24683728 kB\n"}, 24683728 << 10,
		},
		"container, version 2, own namespace": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": mountedCPU + mountedV2,
			"sys/fs/cgroup/memory.max": "268435456\n", "sys/fs/cgroup/memory.high": "max\n",
		}, 256 * mib},
		"container, version 1": {map[string]string{
			"proc/self/cgroup":                           "9:name=systemd:/docker/4f2a\n4:memory:/docker/4f2a\n0::/\n",
			"proc/self/mountinfo":                        mountedV1Docker,
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "268435456\n",
		}, 256 * mib},
		"pod above the container, version 2": {map[string]string{
			"proc/self/cgroup":    "0::/kubepods.slice/pod7/c1\n",
			"proc/self/mountinfo": mountedV2,
			"sys/fs/cgroup/kubepods.slice/pod7/c1/memory.max": "max\n",
			"sys/fs/cgroup/kubepods.slice/pod7/memory.max":    "536870912\n",
			"sys/fs/cgroup/kubepods.slice/memory.max":         "1073741824\n",
		}, 512 * mib},
		"high below max": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/kvorum.service\n", "proc/self/mountinfo": mountedV2,
			"sys/fs/cgroup/system.slice/kvorum.service/memory.max":  "536870912\n",
			"sys/fs/cgroup/system.slice/kvorum.service/memory.high": "402653184\n",
		}, 384 * mib},
		"session above, version 1": {map[string]string{
			"proc/self/cgroup": "4:memory:/session/a/b\n0::/\n", "proc/self/mountinfo": mountedV1 + mountedUnified,
			"sys/fs/cgroup/memory/session/a/b/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/session/memory.limit_in_bytes":     "805306368\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes":             "9223372036854771712\n",
		}, 768 * mib},
		"above what is mounted, version 1": {map[string]string{
			"proc/self/cgroup": "4:memory:/docker/4f2a\n", "proc/self/mountinfo": mountedV1Docker,
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat":           "cache 0\nhierarchical_memory_limit 268435456\n",
		}, 256 * mib},
		"both versions, memory in the second": {map[string]string{
			"proc/self/cgroup": "1:cpu:/x\n0::/x\n", "proc/self/mountinfo": mountedCPU + mountedUnified,
			"sys/fs/cgroup/unified/x/memory.max": "268435456\n",
		}, 256 * mib},
		"group outside the namespace": {map[string]string{
			"proc/self/cgroup":         "0::/../../other\n",
			"proc/self/mountinfo":      mountedV2,
			"sys/fs/cgroup/memory.max": "268435456\n",
		}, 256 * mib},
		"no limit, version 1": {map[string]string{
			"proc/self/cgroup": "4:memory:/\n", "proc/self/mountinfo": mountedV1,
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 0},
		"more than the machine has": {map[string]string{
			"proc/self/cgroup":         "0::/\n",
			"proc/self/mountinfo":      mountedV2,
			"sys/fs/cgroup/memory.max": "1099511627776\n",
			"proc/meminfo":             "MemTotal: 1048576 kB\n",
		}, 1 << 30},
		"a directory with a space": {map[string]string{
			"proc/self/cgroup":         "0::/a b\n",
			"proc/self/mountinfo":      `1 1 0:1 / /my\040groups rw - cgroup2 cgroup2 rw` + "\n",
			"my groups/a b/memory.max": "268435456\n",
		}, 256 * mib},
		"damaged files": {map[string]string{
			"proc/self/cgroup":         "0:\n\n:::\n0::/\n",
			"proc/self/mountinfo":      "x\n1 2 3 - cgroup2\n" + mountedV2,
			"sys/fs/cgroup/memory.max": "many\n",
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			root := fstest.MapFS{}
			for file, text := range c.files {
				root[file] = &fstest.MapFile{Data: []byte(text)}
			}
			if got := Find(root); got != c.want {
				t.Errorf("found a limit of %d bytes, want %d", got, c.want)
			}
		})
	}
}

// TestFindOnThisMachine: wherever the tests run, reading the true files ends, and finds no
// nonsense.
func TestFindOnThisMachine(t *testing.T) {
	if got := Find(os.DirFS("/")); got != 0 && got < 16*mib {
		t.Errorf("found a limit of %d bytes", got)
	}
}
