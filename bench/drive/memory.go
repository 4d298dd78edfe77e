package drive

import (
	"fmt"
	"os"
	"slices"

	"github.com/coppicehq/coppice/bench/wire"
)

// residentMB returns the resident memory of a process, or 0 without /proc.
func residentMB(pid int) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	var size, resident int
	_, _ = fmt.Sscan(string(text), &size, &resident)
	return float64(resident*os.Getpagesize()) / 1e6
}

// memoryValues returns the peaks of evenly spaced readings in the first, middle and last fifth of a run.
func memoryValues(readings []float64) map[string]float64 {
	values := map[string]float64{}
	if n := len(readings); n > 0 {
		for i, name := range []string{wire.FirstMB, wire.MiddleMB, wire.LastMB} {
			from := 2 * i * n / 5
			values[name] = slices.Max(readings[from:max((2*i+1)*n/5, from+1)])
		}
	}
	return values
}
