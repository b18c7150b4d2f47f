// Package memlimit finds out how much memory this process may use: the least of the limits of its
// control group, of all groups above it, and of the machine.
//
// Existing libraries read only the limit of the process's own control group. But the limit may be
// set on any ancestor, such as the group of a pod, of a systemd slice, or of the session that
// started the process.
package memlimit

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// Find returns the limit in bytes, or 0 if it cannot be determined. root is the root of the file
// system, normally os.DirFS("/").
func Find(root fs.FS) uint64 {
	least := uint64(math.MaxUint64)
	for _, limit := range append(groupLimits(root), machine(root)) {
		if limit != 0 && limit < least {
			least = limit
		}
	}
	if least > math.MaxInt64/2 { // version 1 writes "no limit" as a number near 2^63
		return 0
	}
	return least
}

// groupLimits returns the limits of the process's control groups and their ancestors, with 0 for a
// group that has no limit. It reads both cgroup v1 and v2, because a machine may use both at once,
// and either may have the memory controller.
func groupLimits(root fs.FS) (limits []uint64) {
	inV1, inV2 := groups(root)
	for _, m := range mounts(root) {
		// memory.high counts as a limit too, because the kernel throttles a process that exceeds
		// it.
		group, files := inV2, []string{"memory.max", "memory.high"}
		if m.version == 1 {
			group, files = inV1, []string{"memory.limit_in_bytes"}
		}
		if group == "" {
			continue
		}
		for directory := m.directory(group); ; directory = path.Dir(directory) {
			for _, file := range files {
				limits = append(limits, number(read(root, path.Join(directory, file))))
			}
			if directory == m.point || directory == "." || directory == "/" {
				break
			}
		}
		if m.version == 1 { // only this field reflects the limits of ancestors outside the mounted subtree
			limits = append(limits,
				field(read(root, path.Join(m.directory(group), "memory.stat")), "hierarchical_memory_limit"))
		}
	}
	return limits
}

// groups returns the paths of the process's control groups: one for the memory controller of cgroup
// v1, and one for cgroup v2. A path is "" if there is no such group.
func groups(root fs.FS) (inV1, inV2 string) {
	for line := range strings.Lines(read(root, "proc/self/cgroup")) {
		parts := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3) // number:controllers:path
		if len(parts) != 3 {
			continue
		}
		switch {
		case parts[0] == "0" && parts[1] == "":
			inV2 = parts[2]
		case has(parts[1], "memory"):
			inV1 = parts[2]
		}
	}
	return inV1, inV2
}

// mount is a mounted hierarchy of control groups, or a part of one.
type mount struct {
	version int
	root    string // the group that is mounted, as /proc/self/cgroup names it
	point   string // the mount point, without the leading slash
}

// mounts reads the hierarchies that can have a limit of memory: see proc_pid_mountinfo(5) for the
// fields.
func mounts(root fs.FS) (found []mount) {
	for line := range strings.Lines(read(root, "proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		mountFields, kind := strings.Fields(before), strings.Fields(after)
		if len(mountFields) < 5 || len(kind) < 3 {
			continue
		}
		m := mount{root: unescape(mountFields[3]), point: strings.TrimPrefix(unescape(mountFields[4]), "/")}
		switch {
		case kind[0] == "cgroup2":
			m.version = 2
		case kind[0] == "cgroup" && has(kind[2], "memory"):
			m.version = 1
		default:
			continue
		}
		found = append(found, m)
	}
	return found
}

// directory returns the directory that has the files of a group. With cgroup namespaces, the group
// may lie outside the mounted subtree. The mount point is then used instead, because it is the
// nearest group whose files are visible.
func (m mount) directory(group string) string {
	below := group
	if m.root != "/" {
		var inside bool
		if below, inside = strings.CutPrefix(group, m.root); !inside || (below != "" && below[0] != '/') {
			return m.point
		}
	}
	if strings.HasPrefix(below, "/..") {
		return m.point
	}
	return path.Join(m.point, below)
}

// machine returns the total memory of the machine, in bytes.
func machine(root fs.FS) uint64 { return field(read(root, "proc/meminfo"), "MemTotal:") << 10 }

// field returns the number that follows name at the beginning of a line, or 0 if there is no such
// line.
func field(text, name string) uint64 {
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) >= 2 && words[0] == name {
			return number(words[1])
		}
	}
	return 0
}

// number parses a decimal number. It returns 0 for anything else, such as "max" or the content of
// an empty or missing file.
func number(text string) uint64 {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

func has(list, word string) bool {
	for part := range strings.SplitSeq(list, ",") {
		if part == word {
			return true
		}
	}
	return false
}

// unescape undoes how mountinfo writes spaces and the like.
func unescape(text string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(text)
}

// read returns the content of a file, or "" if the file cannot be read, which callers treat as no
// limit.
func read(root fs.FS, name string) string {
	raw, err := fs.ReadFile(root, name)
	if err != nil {
		return ""
	}
	return string(raw)
}
