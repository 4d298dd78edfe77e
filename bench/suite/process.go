package suite

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// ticks is how many units of processor time in /proc make a second, on every Linux that Go runs on.
const ticks = 100

// stat is a process's entry in /proc. Without /proc it is zero, which means unknown.
type stat struct {
	parent  int
	own     float64 // seconds of processor time
	waited  float64 // of its children that have ended
	running bool
}

func readStat(proc fs.FS, pid string) stat {
	text, err := fs.ReadFile(proc, pid+"/stat")
	if err != nil {
		return stat{}
	}
	// The name comes second, in parentheses, and may hold anything.
	rest := string(text[strings.LastIndexByte(string(text), ')')+1:])
	fields := strings.Fields(rest)
	if len(fields) < 15 {
		return stat{}
	}
	seconds := func(i int) float64 {
		n, _ := strconv.ParseFloat(fields[i], 64)
		return n / ticks
	}
	parent, _ := strconv.Atoi(fields[1])
	return stat{parent: parent, own: seconds(11) + seconds(12), waited: seconds(13) + seconds(14), running: true}
}

// processTree returns a process and its descendants by id, or nil if the process is not running.
func processTree(pid int) map[int]stat { return processTreeIn(os.DirFS("/proc"), pid) }

func processTreeIn(proc fs.FS, pid int) map[int]stat {
	root := readStat(proc, strconv.Itoa(pid))
	if !root.running {
		return nil
	}
	all, children := map[int]stat{}, map[int][]int{}
	entries, _ := fs.ReadDir(proc, ".")
	for _, entry := range entries {
		if id, err := strconv.Atoi(entry.Name()); err == nil {
			if s := readStat(proc, entry.Name()); s.running {
				all[id], children[s.parent] = s, append(children[s.parent], id)
			}
		}
	}
	members := map[int]stat{pid: root}
	for next := children[pid]; len(next) > 0; next = append(next[1:], children[next[0]]...) {
		members[next[0]] = all[next[0]]
	}
	if readStat(proc, strconv.Itoa(pid)).waited != root.waited { // a child ended meanwhile, and may be counted nowhere
		return processTreeIn(proc, pid)
	}
	return members
}

// processorTime is what a process and its descendants have used, in seconds.
func processorTime(pid int) (total float64) {
	for _, s := range processTree(pid) {
		total += s.own + s.waited
	}
	return total
}

// preciseProcessorTime is processorTime for processes that have one thread each. It reads nanoseconds where the kernel has
// them, because hundreds of idle backends each use less than a tick.
func preciseProcessorTime(pid int) (total float64) {
	for id, s := range processTree(pid) {
		text, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(id), "schedstat"))
		first, _, _ := strings.Cut(string(text), " ")
		nanoseconds, _ := strconv.ParseFloat(first, 64)
		total += max(s.own, nanoseconds/1e9) + s.waited
	}
	return total
}

// peakMemory is the largest peak among a process and its descendants, in bytes.
func peakMemory(pid int) (peak uint64) {
	for id := range processTree(pid) {
		peak = max(peak, memory(id, "VmHWM"))
	}
	return peak
}

// memory reads a line of /proc/PID/status in bytes: VmRSS is the current resident memory, VmHWM its peak.
func memory(pid int, line string) uint64 {
	text, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "status"))
	_, rest, found := strings.Cut(string(text), "\n"+line+":")
	if !found {
		return 0
	}
	value, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	n, _ := strconv.ParseUint(value, 10, 64)
	return n << 10
}

// resetPeakMemory resets VmHWM for a process and its descendants.
func resetPeakMemory(pid int) {
	for id := range processTree(pid) {
		_ = os.WriteFile(filepath.Join("/proc", strconv.Itoa(id), "clear_refs"), []byte("5"), 0)
	}
}
