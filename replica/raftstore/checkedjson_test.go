package raftstore

import (
	"bytes"
	"testing"
)

func TestCheckedFileSurvivesAChangeOfItsStruct(t *testing.T) {
	file, err := EncodeChecked(struct{ Kept, Removed int }{1, 2})
	if err != nil {
		t.Fatal(err)
	}
	var later struct{ Added, Kept int }
	if !DecodeChecked(file, &later) || later.Kept != 1 {
		t.Errorf("%s was decoded as %+v", file, later)
	}
}

func TestEachWrongBitOfACheckedFileIsFound(t *testing.T) {
	object := struct{ Name string }{"n1"}
	file, err := EncodeChecked(object)
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(file) {
		damaged := bytes.Clone(file)
		damaged[bit/8] ^= 1 << (bit % 8)
		if DecodeChecked(damaged, &object) || DecodeChecked(file[:bit/8], &object) {
			t.Fatalf("a file that is changed or cut at bit %d was accepted", bit)
		}
	}
}
