package suite

import (
	"fmt"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// changingProc is a /proc that calls a function before each file is read.
type changingProc struct {
	fstest.MapFS
	before func(name string)
}

func (p changingProc) ReadFile(name string) ([]byte, error) {
	p.before(name)
	return p.MapFS.ReadFile(name)
}

func statFile(parent, own, waited int) *fstest.MapFile {
	return &fstest.MapFile{Data: fmt.Appendf(nil, "0 (postgres) S %d 0 0 0 0 0 0 0 0 0 %d 0 %d 0", parent, own*ticks, waited*ticks)}
}

func TestProcessesOfAWorkersPoolAreCounted(t *testing.T) {
	t.Parallel()
	files := fstest.MapFS{
		"10/stat": statFile(1, 1, 0), "12/stat": statFile(10, 1, 0), "11/stat": statFile(12, 1, 0), "13/stat": statFile(1, 1, 0),
	}
	members := processTreeIn(files, 10)
	require.Len(t, members, 3)
	require.NotContains(t, members, 13)
}

func TestChildThatExitsDuringTheScanIsCountedOnce(t *testing.T) {
	t.Parallel()
	for _, endsAt := range []string{"11/stat", "12/stat"} { // before and after the child is read
		files := fstest.MapFS{"10/stat": statFile(1, 1, 0), "11/stat": statFile(10, 2, 0), "12/stat": statFile(10, 4, 0)}
		proc := changingProc{files, func(name string) {
			if name == endsAt {
				delete(files, "11/stat")
				files["10/stat"] = statFile(1, 1, 2)
			}
		}}
		var total float64
		for _, s := range processTreeIn(proc, 10) {
			total += s.own + s.waited
		}
		require.InDelta(t, 7, total, 0.001, endsAt)
	}
}
