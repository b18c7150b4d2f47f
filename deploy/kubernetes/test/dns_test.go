package test

import (
	"net"
	"net/netip"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// dns is the name server of the pods. Unlike Docker's, it learns an address only when it is told.
type dns struct {
	addresses sync.Map // netip.Addr by full name
	asked     sync.Map // has the full names that it was asked for
}

func startDNS(t *testing.T, at netip.Addr) *dns {
	socket, err := net.ListenPacket("udp", netip.AddrPortFrom(at, 53).String())
	check(t, err)
	t.Cleanup(func() { socket.Close() })
	d := new(dns)
	go func() {
		for query := make([]byte, 1500); ; {
			size, from, err := socket.ReadFrom(query)
			if err != nil {
				return
			}
			if reply, err := d.answer(query[:size]); err == nil {
				_, _ = socket.WriteTo(reply, from) // the pod may be gone
			}
		}
	}()
	return d
}

func (d *dns) answer(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return nil, err
	}
	m.Response, m.Authoritative = true, true
	for _, question := range m.Questions {
		address, known := d.addresses.Load(question.Name.String())
		d.asked.Store(question.Name.String(), true)
		if !known {
			m.RCode = dnsmessage.RCodeNameError
		} else if question.Type == dnsmessage.TypeA {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class},
				Body:   &dnsmessage.AResource{A: address.(netip.Addr).As4()},
			})
		}
	}
	return m.Pack()
}
