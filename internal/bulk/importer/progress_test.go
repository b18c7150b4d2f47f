package importer

import (
	"path/filepath"
	"testing"
	"time"
)

// TestImportResumedLateUsesNewKeys resumes an import after more than five minutes. It must use new
// idempotency keys.
func TestImportResumedLateUsesNewKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "progress")
	state := State{ImportID: "old", Lanes: 5, Line: 3, Offset: 30}
	for age, same := range map[time.Duration]bool{time.Minute: true, 6 * time.Minute: false, -time.Hour: false} {
		state.Since = time.Now().Add(-age)
		if err := state.save(path, 30, "sum"); err != nil {
			t.Fatal(err)
		}
		loaded, err := LoadState(path, false, 8)
		if err != nil || (loaded.ImportID == "old") != same || (loaded.Lanes == 5) != same || loaded.Line != 3 {
			t.Errorf("%s: %+v, %v", age, loaded, err)
		}
	}
}
