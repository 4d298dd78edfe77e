package suite

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// machine describes this machine, from /proc where available.
func machine(ctx context.Context, ready []program) record.Machine {
	m := record.Machine{
		Processor: line("/proc/cpuinfo", "model name"), Cores: runtime.NumCPU(),
		System: runtime.GOOS + "/" + runtime.GOARCH, Go: runtime.Version(),
	}
	kilobytes, _, _ := strings.Cut(line("/proc/meminfo", "MemTotal"), " ")
	n, _ := strconv.ParseUint(kilobytes, 10, 64)
	m.Memory = n << 10
	for _, p := range ready {
		if p.tool == wire.Node {
			out, _ := exec.CommandContext(ctx, p.command[0], "--version").Output()
			m.Node = strings.TrimSpace(string(out))
		}
	}
	return m
}

// line finds the first value of a name in a file of lines like "name : value"; "": there is none.
func line(file, name string) string {
	text, _ := os.ReadFile(file)
	for l := range strings.Lines(string(text)) {
		key, value, found := strings.Cut(l, ":")
		if found && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// commit returns the repository's commit, with a plus if files have changed; "" if unknown.
func commit(ctx context.Context) string {
	out, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=12", "HEAD").Output()
	if err != nil {
		return ""
	}
	id := strings.TrimSpace(string(out))
	if changed, _ := exec.CommandContext(ctx, "git", "status", "--porcelain", "--untracked-files=no").Output(); len(changed) > 0 {
		id += "+"
	}
	return id
}
