// Command program has each kind of jump and of resumption, and short copies.
package main

import (
	"fmt"
	"runtime"
)

func main() {
	results := make(chan int)
	for seed := range 4 {
		go func() { results <- loops(seed) + depth(2000) + recovered(seed) + scanned() + copies(seed) }()
	}
	for range 4 {
		println(<-results)
	}
	runtime.GC()
}

// loops is resumed inside nested loops, and has a loop with two entries.
func loops(n int) (sum int) {
outer:
	for i := range 50 {
		for j := range 50 {
			switch (i*j + n) % 7 {
			case 0:
				runtime.Gosched()
			case 1:
				continue outer
			case 2:
				sum ^= j
			}
			sum += i
		}
	}
	if n%2 == 0 {
		goto second
	}
first:
	sum += 3
second:
	if sum++; sum%5 != 0 {
		goto first
	}
	return sum
}

// depth is resumed at its beginning when the stack has grown.
func depth(n int) int {
	if n == 0 {
		return 0
	}
	return depth(n-1) + n%3
}

// recovered is resumed at its call of deferreturn.
func recovered(n int) (result int) {
	for range 2 {
		defer func() {
			if recover() != nil {
				result += 100
			}
		}()
	}
	var missing *int
	if n%2 == 0 {
		return *missing
	}
	return 1 / (n - 1)
}

// scanned makes fmt recover in a function whose call of deferreturn follows a nop.
func scanned() int {
	var number int
	count, _ := fmt.Sscanf("other", "shard-%d", &number)
	return count
}

var buffer [200]byte

func copies(n int) (sum int) {
	for i := range buffer {
		buffer[i] = byte(i + n)
	}
	*(*[40]byte)(buffer[3:]) = *(*[40]byte)(buffer[:])
	*(*[100]byte)(buffer[50:]) = *(*[100]byte)(buffer[57:])
	*(*[90]byte)(buffer[101:]) = [90]byte{}
	for i, b := range buffer {
		sum += i * int(b)
	}
	return sum
}
