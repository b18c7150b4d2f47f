package vm

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/disk"
)

// function is one system call. In params and results, i stands for i32 and I for i64.
type function struct {
	name            string
	params, results string
	cost            time.Duration // CPU time of a call, roughly that of a real kernel
	call            func(m *Machine, mem Memory, a []uint64) uint64
	io              func(k *kernel, mem Memory, a []uint64) uint64 // used instead of call, for files and sockets
	number          uint32
	unobserved      bool // no fault hits it, and it is not in the trace
}

type hostModule struct {
	name      string
	functions []function
}

const (
	wasi    = "wasi_snapshot_preview1"
	network = "kvorum_network" // used by package network when it is compiled for wasip1
	runtime = "kvsim"          // used only by code that package build adds
)

// hostModules lists all functions that a Go program can import. Those that kvorum does not need
// return ENOSYS.
func hostModules() []hostModule {
	modules := []hostModule{
		{wasi, []function{
			{name: "args_get", params: "ii", results: "i", call: (*Machine).argsGet},
			{name: "args_sizes_get", params: "ii", results: "i", call: (*Machine).argsSizes},
			{name: "environ_get", params: "ii", results: "i", call: (*Machine).environGet},
			{name: "environ_sizes_get", params: "ii", results: "i", call: (*Machine).environSizes},
			{name: "clock_time_get", params: "iIi", results: "i", cost: 100, call: (*Machine).clockTime},
			{name: "random_get", params: "ii", results: "i", cost: 300, call: (*Machine).randomGet},
			{name: "proc_exit", params: "i", call: (*Machine).procExit},
			{name: "sched_yield", results: "i", cost: 300, call: func(*Machine, Memory, []uint64) uint64 { return 0 }},
			{name: "poll_oneoff", params: "iiii", results: "i", cost: 500, call: (*Machine).poll},
			{name: "fd_close", params: "i", results: "i", cost: 500, io: (*kernel).fdClose},
			{name: "fd_fdstat_get", params: "ii", results: "i", cost: 200, io: (*kernel).fdstatGet},
			{name: "fd_fdstat_set_flags", params: "ii", results: "i", cost: 200, io: (*kernel).fdstatSetFlags},
			{name: "fd_fdstat_set_rights", params: "iII", results: "i", call: unsupported},
			{name: "fd_filestat_get", params: "ii", results: "i", cost: 500, io: (*kernel).filestatGet},
			{name: "fd_filestat_set_size", params: "iI", results: "i", cost: 2000, io: (*kernel).filestatSetSize},
			{name: "fd_pread", params: "iiiIi", results: "i", cost: 2000, io: (*kernel).pread},
			{name: "fd_pwrite", params: "iiiIi", results: "i", cost: 3000, io: (*kernel).pwrite},
			{name: "fd_read", params: "iiii", results: "i", cost: 2000, io: (*kernel).fdRead},
			{name: "fd_write", params: "iiii", results: "i", cost: 3000, io: (*kernel).fdWrite},
			{name: "fd_readdir", params: "iiiIi", results: "i", cost: 2000, io: (*kernel).readdir},
			{name: "fd_seek", params: "iIii", results: "i", cost: 200, io: (*kernel).seek},
			{name: "fd_sync", params: "i", results: "i", cost: 5000, io: (*kernel).sync},
			{name: "fd_prestat_get", params: "ii", results: "i", io: (*kernel).prestatGet},
			{name: "fd_prestat_dir_name", params: "iii", results: "i", io: (*kernel).prestatName},
			{name: "path_create_directory", params: "iii", results: "i", cost: 3000, io: (*kernel).mkdir},
			{name: "path_filestat_get", params: "iiiii", results: "i", cost: 1000, io: (*kernel).pathStat},
			{name: "path_filestat_set_times", params: "iiiiIIi", results: "i", call: unsupported},
			{name: "path_link", params: "iiiiiii", results: "i", call: unsupported},
			{name: "path_open", params: "iiiiiIIii", results: "i", cost: 3000, io: (*kernel).pathOpen},
			{name: "path_readlink", params: "iiiiii", results: "i", call: unsupported},
			{name: "path_remove_directory", params: "iii", results: "i", cost: 3000, io: (*kernel).rmdir},
			{name: "path_rename", params: "iiiiii", results: "i", cost: 3000, io: (*kernel).rename},
			{name: "path_symlink", params: "iiiii", results: "i", call: unsupported},
			{name: "path_unlink_file", params: "iii", results: "i", cost: 3000, io: (*kernel).unlink},
			{name: "sock_accept", params: "iii", results: "i", cost: 3000, io: (*kernel).accept},
			{name: "sock_shutdown", params: "ii", results: "i", cost: 1000, io: (*kernel).shutdown},
		}},
		{network, []function{
			{name: "socket_listen", params: "iii", results: "i", cost: 5000, io: (*kernel).listen},
			{name: "socket_dial", params: "ii", results: "i", cost: 5000, io: (*kernel).dial},
			{name: "socket_connected", params: "i", results: "i", cost: 1000, io: (*kernel).connected},
		}},
		{runtime, []function{
			{name: "pick", params: "i", results: "i", cost: 0, call: (*Machine).pick},
			{name: "signal", results: "i", cost: 100, call: (*Machine).takeSignal},
			{name: "sync_begin", params: "i", results: "I", cost: 0, io: (*kernel).syncBegin},
			{name: "counters", params: "iiii", unobserved: true, call: (*Machine).registerCounters},
		}},
	}
	number := uint32(0)
	for _, module := range modules {
		for i := range module.functions {
			module.functions[i].number = number
			number++
		}
	}
	return modules
}

// hostFunctions lists all system calls. Their positions are their numbers in the trace.
func hostFunctions() (list []function) {
	for _, module := range hostModules() {
		list = append(list, module.functions...)
	}
	return list
}

// Functions lists the names of all system calls. Their positions are their numbers in the trace.
func Functions() (names []string) {
	for _, f := range hostFunctions() {
		names = append(names, f.name)
	}
	return names
}

// IsFunction reports whether there is a system call with this name.
func IsFunction(name string) bool { return slices.Contains(Functions(), name) }

// FunctionName is the name of the system call with this number in a trace, or "unknown".
func FunctionName(number uint32) string {
	if names := Functions(); int(number) < len(names) {
		return names[number]
	}
	return "unknown"
}

func unsupported(*Machine, Memory, []uint64) uint64 { return uint64(disk.ENOSYS) }

func u32(a uint64) uint32 { return uint32(a) }

// pick chooses which of n goroutines runs next.
func (m *Machine) pick(_ Memory, a []uint64) uint64 {
	if m.Schedule == nil {
		return 0
	}
	x := m.unfair(u32(a[0]), m.Schedule.Uint32N(u32(a[0])))
	if m.Scheduled != nil {
		m.Scheduled.Write([]byte{byte(x), byte(a[0])})
	}
	return uint64(x)
}

// Unfair makes the goroutine scheduler unfair. If newest is set, it prefers the goroutine that
// became ready last, so that others wait for a long time. Otherwise it prefers the goroutine that
// became ready first. chance is the fraction of choices that are unfair; 0 turns this off.
func (m *Machine) Unfair(newest bool, chance float64) { m.newest, m.unfairness = newest, chance }

// Preferred counts the choices that Unfair changed.
func (m *Machine) Preferred() uint64 { return m.preferred }

func (m *Machine) unfair(n, fair uint32) uint32 {
	if m.unfairness == 0 {
		return m.pickPolicy.pick(m.Schedule, n, fair)
	}
	if m.Schedule.Float64() >= m.unfairness {
		return fair
	}
	chosen := uint32(0)
	if m.newest {
		chosen = n - 1
	}
	if chosen != fair {
		m.preferred++
	}
	return chosen
}

// Signal sends a signal, such as SIGTERM, to the program. It arrives within 100 ms of the VM's
// clock.
func (m *Machine) Signal(number int) { m.signal = uint32(number) }

// takeSignal implements the system call "signal". It returns the latest signal that was sent since
// its previous call, or 0.
func (m *Machine) takeSignal(Memory, []uint64) uint64 {
	s := m.signal
	m.signal = 0
	return uint64(s)
}
