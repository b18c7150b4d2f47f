// Package results stores the results of campaigns and of mutation testing. kvsim appends to the
// data files in this directory, one JSON object on each line, and generates the Markdown pages from
// them.
//
// Start reading at Checkout.
package results
