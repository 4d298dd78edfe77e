package testcpu

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Of returns what processes and all their descendants have used. The time of a live process is exact. Linux adds that of an ended
// process to its parent's, which it reports in steps of 10 ms.
func Of(pids ...int) (used time.Duration) {
	for _, pid := range pids {
		used += ofFamily(pid)
	}
	return used
}

// ofFamily starts again if a child ends meanwhile, because the child's time would count twice or not at all.
func ofFamily(pid int) time.Duration {
	for {
		before := children(pid)
		used := ofProcess(pid) + Of(before...)
		if slices.Equal(before, children(pid)) {
			return used
		}
	}
}

// ofProcess includes the children that have ended.
func ofProcess(pid int) time.Duration {
	var own unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|2), &own) != nil { // the clock of clock_getcpuclockid(3)
		return 0
	}
	used := time.Duration(own.Nano())
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	_, afterName, _ := strings.Cut(string(stat), ") ")
	const firstTime, afterTimes = 13, 15 // cutime and cstime
	if fields := strings.Fields(afterName); len(fields) > afterTimes {
		for _, field := range fields[firstTime:afterTimes] {
			steps, _ := strconv.Atoi(field)
			used += time.Duration(steps) * 10 * time.Millisecond
		}
	}
	return used
}

func children(pid int) (pids []int) {
	lists, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/children")
	for _, list := range lists {
		text, _ := os.ReadFile(list) //nolint:gosec // a file of /proc
		for field := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(field)
			pids = append(pids, child)
		}
	}
	return pids
}
