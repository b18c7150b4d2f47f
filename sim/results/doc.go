// Package results keeps what campaigns and mutants have shown. kvsim appends to the data files in
// this directory, one JSON object on each line, and generates the pages from them.
//
// Start reading at Checkout.
package results
