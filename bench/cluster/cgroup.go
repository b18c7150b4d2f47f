package cluster

import (
	"fmt"
	"os"
	"path/filepath"
)

// cpuPeriod is the period of a node's CPU quota, in microseconds. With the kernel's default of 100
// ms, a node that has used up its quota would be stopped for too long.
const cpuPeriod = 20_000

// LimitCPU limits each running node to Layout.CPUPercent of a core, with a separate cgroup for each
// node. It needs root. Call it after the keys are loaded, because loading would be slow under the
// limit.
func (c *Cluster) LimitCPU() error {
	if c.layout.CPUPercent == 0 {
		return nil
	}
	for i, n := range c.Nodes {
		if err := c.limitCPU(fmt.Sprintf("%s-n%d", filepath.Base(c.directory), i), n.Pid()); err != nil {
			return fmt.Errorf("limiting the CPU time of a node needs root and the cgroup controller cpu: %w", err)
		}
	}
	return nil
}

func (c *Cluster) limitCPU(name string, pid int) error {
	type setting struct{ file, value string }
	quota, period := fmt.Sprint(cpuPeriod*c.layout.CPUPercent/100), fmt.Sprint(cpuPeriod)
	root, settings := "/sys/fs/cgroup", []setting{{"cpu.max", quota + " " + period}}
	if _, err := os.Stat("/sys/fs/cgroup/cpu/cpu.cfs_quota_us"); err == nil { // version 1
		root, settings = "/sys/fs/cgroup/cpu", []setting{{"cpu.cfs_period_us", period}, {"cpu.cfs_quota_us", quota}}
	}
	cgroup := filepath.Join(root, name)
	if err := os.Mkdir(cgroup, 0o755); err != nil {
		return err
	}
	c.cgroups = append(c.cgroups, cgroup)
	for _, s := range append(settings, setting{"cgroup.procs", fmt.Sprint(pid)}) {
		if err := os.WriteFile(filepath.Join(cgroup, s.file), []byte(s.value), 0o644); err != nil {
			return err
		}
	}
	return nil
}
