package worker

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/util/shell"
)

// This file warns of pipelines that a worker's flags leave out, in whole or in part, although they seem to be meant.

// maxSubfolderEntries limits the search in a subfolder, which may hold a million files of data.
const maxSubfolderEntries = 200

// warnOfSubfolders names a pipeline in each subfolder that --config does not read.
func (l *Loading) warnOfSubfolders() {
	for _, folder := range l.flags.Configs {
		for _, sub := range firstEntries(folder) {
			if path := l.unreadPipelineIn(sub); path != "" {
				l.warnings = append(l.warnings, fmt.Sprintf("%s is a pipeline, but does not run, because subfolders are not read; "+
					"add --config %s, or begin the folder's name with a dot", path, shell.Quote(sub)))
			}
		}
	}
}

// unreadPipelineIn returns a pipeline in a folder, unless the worker reads a file there. A link to one counts.
func (l *Loading) unreadPipelineIn(folder string) (found string) {
	for _, path := range firstEntries(folder) {
		if !IsYAML(path) {
			continue
		}
		info, _ := os.Stat(path) // without it, no file is the same
		isRead := slices.ContainsFunc(l.paths, func(read string) bool {
			other, _ := os.Stat(read) // likewise
			return os.SameFile(info, other)
		})
		if isRead {
			return ""
		}
		if found == "" && workconfig.IsPipeline(path) {
			found = path
		}
	}
	return found
}

// firstEntries returns some paths in a folder, without the hidden ones. Anything but a readable folder has none.
func firstEntries(folder string) (paths []string) {
	if info, err := os.Stat(folder); err != nil || !info.IsDir() { // opening a pipe may never end
		return nil
	}
	dir, err := os.Open(folder) //nolint:gosec // G304: the user names the folder
	if err != nil {
		return nil
	}
	defer func() { _ = dir.Close() }()
	names, _ := dir.Readdirnames(maxSubfolderEntries) // what it has read is enough for a warning
	for _, name := range slices.Sorted(slices.Values(names)) {
		if !strings.HasPrefix(name, ".") {
			paths = append(paths, filepath.Join(folder, name))
		}
	}
	return paths
}

// warnOfRootQueues warns if --queue takes the steps of a pipeline, and leaves its root. The root stays in the pipeline's own queue even if
// every step names another, so nothing else suggests that this queue needs a worker.
func (l *Loading) warnOfRootQueues() {
	for _, file := range l.pipelines {
		var isServed, usesOwnQueue bool
		for _, s := range file.WithInner() {
			switch {
			case s.Job.WaitFor != nil:
			case s.Job.Queue == nil, *s.Job.Queue == file.Name:
				usesOwnQueue = true
			case slices.Contains(l.flags.Queues, *s.Job.Queue):
				isServed = true
			}
		}
		if isServed && !usesOwnQueue && !slices.Contains(l.flags.Queues, file.Name) {
			l.warnings = append(l.warnings, fmt.Sprintf("%s: line %d: name: a run ends with a job in the queue %s, which --queue leaves out, "+
				"so no run completes unless another worker serves it; add --queue %[3]s", file.Path, file.LineOf("name"), file.Name))
		}
	}
}
