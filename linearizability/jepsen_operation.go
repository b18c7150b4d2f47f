package linearizability

import (
	"fmt"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// invoke adds an operation. Its outcome is unknown until it completes.
func (j *jepsen) invoke(client int, m format.EDNMap) error {
	if _, busy := j.pending[client]; busy {
		return fmt.Errorf("process %d invokes an operation before its last one has completed", client)
	}
	call := invocation{index: len(j.history.Operations), keyed: m.Get(":key") != nil}
	call.f, _ = m.Get(":f").(format.EDNAtom)
	call.key, call.value = register(m)
	o := Operation{Key: call.key, Client: client, Call: j.now, Return: NoReturn, Outcome: Unknown}
	switch call.f {
	case ":read":
		o.Kind = Get
	case ":write":
		if !m.Has(":value") {
			return fmt.Errorf("a write needs :value (nil makes the key absent): this has %s", m.Names())
		}
		o.set(call.value)
	case ":cas":
		pair, ok := call.value.(format.EDNList)
		if !ok || len(pair) != 2 {
			return fmt.Errorf("the :value of a cas must be [old new], not %s", format.EDNShort(call.value))
		}
		o.compareAndSet(pair[0], pair[1])
	default:
		return fmt.Errorf(":f %s is none of :read, :write, :cas: only registers can be checked",
			format.EDNShort(m.Get(":f")))
	}
	j.pending[client] = call
	j.history.Operations = append(j.history.Operations, o)
	return nil
}

// register returns the key and the value of an event. If the event names no key, the key is
// jepsenKey.
func register(m format.EDNMap) (key string, value any) {
	value = m.Get(":value")
	if k := m.Get(":key"); k != nil {
		return format.EDNText(k), value
	}
	pair, ok := value.(format.EDNList)
	if !ok || len(pair) != 2 {
		return jepsenKey, value
	}
	if _, nested := pair[1].(format.EDNList); m.Get(":f") == any(format.EDNAtom(":cas")) && !nested {
		return jepsenKey, value
	}
	return format.EDNText(pair[0]), pair[1]
}

func (o *Operation) set(value any) {
	if value == nil {
		o.Kind = Delete
		return
	}
	o.Kind, o.Input.Value = Put, format.EDNText(value)
}

func (o *Operation) compareAndSet(old, value any) {
	o.set(value)
	switch {
	case old != nil:
		o.Input.Expected, o.Input.ByValue = format.EDNText(old), true
		if value != nil {
			o.Kind = CAS
		}
	case value != nil:
		o.Kind = Create
	default:
		o.Kind = Get // a cas from nil to nil only observes that the key is absent
	}
}

// complete records the result of an operation. A completion that does not match the invocation is
// an error, because it means that lines of the history are missing or out of order.
func (j *jepsen) complete(client int, kind format.EDNAtom, m format.EDNMap) error {
	call, ok := j.pending[client]
	if !ok {
		return fmt.Errorf("process %d completes an operation that it has not invoked", client)
	}
	if f := m.Get(":f"); f != any(call.f) {
		return fmt.Errorf("process %d invoked %s, but completes :f %s", client, call.f, format.EDNShort(f))
	}
	delete(j.pending, client)
	o := &j.history.Operations[call.index]
	switch kind {
	case ":fail":
		o.Outcome, o.Return = NotApplied, j.now
	case ":ok":
		o.Outcome, o.Return, o.Output.Result = Applied, j.now, OK
		if call.f == ":read" {
			return call.readResult(o, m)
		}
		if o.Kind == Get {
			o.Output.Result = Absent
		}
		return call.sameValue(o, m)
	}
	return nil
}

// result gives the key and the value of a completion.
func (c invocation) result(m format.EDNMap) (key string, value any) {
	if m.Get(":key") == nil && (c.keyed || m.Get(":value") == nil) {
		return c.key, m.Get(":value")
	}
	return register(m)
}

func (c invocation) readResult(o *Operation, m format.EDNMap) error {
	if !m.Has(":value") {
		return fmt.Errorf("the :ok of a read needs :value (nil: absent): this has %s", m.Names())
	}
	key, value := c.result(m)
	switch {
	case key != c.key:
		return fmt.Errorf(
			"a read of %s returns a value of %s; the invocation needs the key, too, as :key or as [key value]",
			format.Clip(c.key, format.MaxShown), format.Clip(key, format.MaxShown))
	case value == nil:
		o.Output.Result = Absent
	default:
		o.Output.Value = format.EDNText(value)
	}
	return nil
}

// sameValue returns an error if the :ok of a write or cas has a different value than its
// invocation. An :ok without a value is allowed.
func (c invocation) sameValue(o *Operation, m format.EDNMap) error {
	if !m.Has(":value") {
		return nil
	}
	if key, value := c.result(m); key != c.key || format.EDNText(value) != format.EDNText(c.value) {
		return fmt.Errorf("process %d invoked %s with %s of %s, but its :ok has %s of %s", o.Client, c.f,
			format.EDNShort(c.value), format.Clip(c.key, format.MaxShown), format.EDNShort(value),
			format.Clip(key, format.MaxShown))
	}
	return nil
}
