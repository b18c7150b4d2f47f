package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"log"
	"net"
	"runtime"
	"time"
)

// A stream carries records from one node to another, many in one packet. A record is a length of 4
// bytes and its content. The answer to each is one byte, in the same order. An empty record is
// answered at once, and all others when they are committed. A broken stream ends the process.

// maxWaiting is more than the clients of any scenario.
const maxWaiting = 1 << 14

// openStream returns where to put records for the node at this address.
func openStream(address string) chan<- *record {
	waiting, sent := make(chan *record, maxWaiting), make(chan *record, maxWaiting)
	go func() {
		c, err := net.Dial("tcp", address)
		for ; err != nil; c, err = net.Dial("tcp", address) {
			time.Sleep(10 * time.Millisecond) // the other node has not started yet
		}
		go readAnswers(bufio.NewReader(c), sent)
		sendRecords(c, waiting, sent)
	}()
	return waiting
}

func sendRecords(to io.Writer, waiting <-chan *record, sent chan<- *record) {
	var packet []byte
	for r := range waiting {
		packet = append(binary.BigEndian.AppendUint32(packet, uint32(len(r.content))), r.content...)
		sent <- r
		if len(waiting) == 0 && len(r.content) > 0 {
			runtime.Gosched() // other requests may be about to come
		}
		if len(waiting) == 0 {
			_, err := to.Write(packet)
			exitOn(err)
			packet = packet[:0]
		}
	}
}

func readAnswers(from *bufio.Reader, sent <-chan *record) {
	for {
		_, err := from.ReadByte()
		exitOn(err)
		(<-sent).committed <- nil
	}
}

// serveStreams passes the records of other nodes on to the log.
func serveStreams(listener net.Listener, waiting chan<- *record) {
	for {
		c, err := listener.Accept()
		exitOn(err)
		go receiveRecords(c, waiting)
	}
}

func receiveRecords(c net.Conn, waiting chan<- *record) {
	committed := make(chan error, maxWaiting)
	go sendAnswers(c, committed)
	for from, header := bufio.NewReaderSize(c, 64<<10), make([]byte, 4); ; {
		_, err := io.ReadFull(from, header)
		exitOn(err)
		content := make([]byte, binary.BigEndian.Uint32(header))
		_, err = io.ReadFull(from, content)
		exitOn(err)
		if len(content) > 0 {
			waiting <- &record{content: content, committed: committed}
			continue
		}
		_, err = c.Write(header[:1])
		exitOn(err)
	}
}

// sendAnswers only counts: when n records are committed, the first n are, as the log keeps order.
func sendAnswers(to io.Writer, committed <-chan error) {
	var packet []byte
	for err := range committed {
		exitOn(err)
		if packet = append(packet, 0); len(committed) == 0 {
			_, err = to.Write(packet)
			exitOn(err)
			packet = packet[:0]
		}
	}
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
