package vm

// Counters records which code was executed. Each named array has one byte per location in the code,
// which is 1 if that location was executed and 0 otherwise. See package counters.
type Counters map[string][]byte

// Add merges values into the counters of the given name with a logical or. It does not retain the
// slice values.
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

// counterArray is the location of an array of counters in the memory of a program.
type counterArray struct {
	name            string
	address, length uint32
}

// registerCounters implements the system call "counters". Its arguments are the address and length
// of the name, and the address and length of the array.
func (m *Machine) registerCounters(mem Memory, a []uint64) uint64 {
	if name, ok := mem.Read(u32(a[0]), u32(a[1])); ok && m.Counters != nil {
		m.counterArrays = append(m.counterArrays, counterArray{string(name), u32(a[2]), u32(a[3])})
	}
	return 0
}

// abort ends the program during a system call. It first collects the counters, because the
// program's memory is freed afterwards.
func (m *Machine) abort(reason error) {
	for _, array := range m.counterArrays {
		if values, ok := m.memory.Read(array.address, array.length); ok {
			m.Counters.Add(array.name, values)
		}
	}
	panic(reason)
}
