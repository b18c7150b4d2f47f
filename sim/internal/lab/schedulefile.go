package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/schedule"
)

// ReadSchedule reads a schedule file, or the schedule in the directory of a run.
func ReadSchedule(path string) (*schedule.Schedule, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, ScheduleFile)
	}
	file, err := os.Open(path)
	if err != nil {
		broken := filepath.Join(filepath.Dir(path), unfinished)
		if _, none := os.Stat(filepath.Join(broken, ScheduleFile)); none == nil {
			return nil, fmt.Errorf("schedule: the run was interrupted; to use its schedule, name %s", broken)
		}
		return nil, fmt.Errorf("schedule: %w", err)
	}
	defer file.Close()
	s, err := schedule.Read(file)
	if err == nil {
		err = faults.CheckSchedule(s)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// MayWriteSchedule returns the error that WriteSchedule would return, without writing. Call it
// before a long run.
func MayWriteSchedule(name string) error {
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Stat(filepath.Dir(name)); err != nil {
			return fmt.Errorf("--out %s: the directory %s does not exist; create it first", name, filepath.Dir(name))
		}
		return nil
	case err != nil:
		return fmt.Errorf("--out: %w", err)
	case info.Mode().IsRegular() && info.Size() == 0:
		return nil // an empty file can be replaced
	case info.Mode().IsRegular():
		if s, err := ReadSchedule(name); err == nil && s.Nodes > 0 {
			// Nodes is checked too, because other JSON files may also have a field "version".
			return nil
		}
	}
	return fmt.Errorf("%s exists and is not a schedule of kvsim: name another file with --out", name)
}

// WriteSchedule writes a schedule file. It replaces an existing file only if that is a schedule or
// empty.
func WriteSchedule(name string, s *schedule.Schedule) error {
	if err := MayWriteSchedule(name); err != nil {
		return err
	}
	return testrun.WriteFile(name, s.Write)
}
