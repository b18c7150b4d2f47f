// Package wake has the ways in which the goroutines of a replica wait and wake each other.
package wake
