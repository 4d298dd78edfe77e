package bench

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"
)

// peakMemory returns the peak resident memory of this process, in bytes, or 0 if it is unknown. Linux's getrusage would report
// at least the peak of the program that started this one.
func peakMemory() uint64 {
	status, _ := os.ReadFile("/proc/self/status")
	_, value, _ := strings.Cut(string(status), "\nVmHWM:")
	var kib uint64
	_, _ = fmt.Sscan(value, &kib)
	return kib << 10
}

// resetPeakMemory returns unused memory to the OS and resets peakMemory to the current usage. It reports whether it
// succeeded.
func resetPeakMemory() bool {
	debug.FreeOSMemory()
	// 5 resets the high-water mark (proc_pid_clear_refs(5)).
	return os.WriteFile("/proc/self/clear_refs", []byte("5"), 0) == nil
}
