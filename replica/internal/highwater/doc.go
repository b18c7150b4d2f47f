// Package highwater keeps the greatest of the numbers that several goroutines report.
package highwater
