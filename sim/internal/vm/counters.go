package vm

// Counters say which code was executed: by name, one byte for each place, 0 or 1. See package
// counters.
type Counters map[string][]byte

// Add sets each counter of this name that is set in values. It does not keep values.
func (c Counters) Add(name string, values []byte) {
	sum := c[name]
	if len(sum) < len(values) {
		sum = append(sum, make([]byte, len(values)-len(sum))...)
		c[name] = sum
	}
	for i, v := range values {
		sum[i] |= v
	}
}

// counterArray is the place of counters in the memory of a program.
type counterArray struct {
	name            string
	address, length uint32
}

// registerCounters: (name, length of the name, address, length).
func (m *Machine) registerCounters(mem Memory, a []uint64) uint64 {
	if name, ok := mem.Read(u32(a[0]), u32(a[1])); ok && m.Counters != nil {
		m.counterArrays = append(m.counterArrays, counterArray{string(name), u32(a[2]), u32(a[3])})
	}
	return 0
}

// abort ends the program during a system call. This is the last moment at which its memory exists.
func (m *Machine) abort(reason error) {
	for _, array := range m.counterArrays {
		if values, ok := m.memory.Read(array.address, array.length); ok {
			m.Counters.Add(array.name, values)
		}
	}
	panic(reason)
}
