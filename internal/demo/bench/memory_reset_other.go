//go:build !linux

package bench

// resetPeakMemory is not supported on this system.
func resetPeakMemory() bool { return false }
