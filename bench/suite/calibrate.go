package suite

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/coppicehq/coppice/bench/record"
)

const (
	hashed = 32 << 20 // bytes
	synced = 15       // writes
)

// calibrate times a fixed computation and disk write. If they vary between runs, the machine had other load and the
// figures are unreliable.
func calibrate(folder string) (record.Calibration, error) {
	began := time.Now()
	block, sum := make([]byte, 1<<20), sha256.New()
	for range hashed / len(block) {
		sum.Write(block)
	}
	out := record.Calibration{CPU: milliseconds(time.Since(began))}
	file, err := os.CreateTemp(folder, "fsync-")
	if err != nil {
		return out, fmt.Errorf("calibrate: %w", err)
	}
	defer os.Remove(file.Name()) //nolint:errcheck // the folder is removed too
	defer file.Close()           //nolint:errcheck // the content is not needed
	took := make([]float64, synced)
	for i := range took {
		began := time.Now()
		if _, err := file.Write(block[:8<<10]); err != nil {
			return out, fmt.Errorf("calibrate: %w", err)
		}
		if err := file.Sync(); err != nil {
			return out, fmt.Errorf("calibrate: %w", err)
		}
		took[i] = milliseconds(time.Since(began))
	}
	slices.Sort(took)
	out.Fsync = took[len(took)/2]
	return out, nil
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
