package wire

import (
	"encoding/json"
	"testing"
)

// TestEmptyValueInBase64IsAValue: some clients send all values in base64.
func TestEmptyValueInBase64IsAValue(t *testing.T) {
	var put BatchOperation
	err := json.Unmarshal([]byte(`{"op":"put","key":"k","value_base64":""}`), &put)
	if err != nil || len(put.Value) > 0 {
		t.Errorf("put: %q, %v", put.Value, err)
	}
	var comparison Comparison
	if err := json.Unmarshal([]byte(`{"key":"k","value_base64":""}`), &comparison); err != nil || !comparison.HasValue {
		t.Errorf("comparison: %+v, %v", comparison, err)
	}
	if entry, err := ParseEntry([]byte(`{"key":"k","value_base64":""}`)); err != nil || len(entry.Value) > 0 {
		t.Errorf("line of an import: %q, %v", entry.Value, err)
	}
}
