package bulk

import (
	"errors"
	"io"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
)

// Meter shows how far an import, a backup or a restore is.
type Meter interface {
	Show(stored, offset int64) // the number of lines or keys, and the bytes of the file that they take
	Say(text string)           // a line of its own
	End(stored, offset int64)
}

// MeterPause is the time between two updates of the progress display.
const MeterPause = 200 * time.Millisecond

// ReadEntries reads the rest of a backup, calls each for every key, and ends the meter.
func ReadEntries(r *archive.Reader, meter Meter, each func(wire.Entry)) error {
	defer func() { meter.End(int64(r.Count()), r.Bytes()) }()
	for shown := time.Now(); ; {
		entry, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		each(entry)
		if time.Since(shown) > MeterPause {
			shown = time.Now()
			meter.Show(int64(r.Count()), r.Bytes())
		}
	}
}
