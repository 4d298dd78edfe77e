package bench

import (
	"os"
	"runtime/debug"
)

// resetPeakMemory returns unused memory to the OS and resets peakMemory to the current usage. It reports whether it
// succeeded.
func resetPeakMemory() bool {
	debug.FreeOSMemory()
	// 5 resets the high-water mark (proc_pid_clear_refs(5)).
	return os.WriteFile("/proc/self/clear_refs", []byte("5"), 0) == nil
}
