package worker

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/human"
)

// This file notices the deployments that would otherwise give wrong results under a clean status.

// diskCheckInterval is how often a worker compares the files on disk with those that it has loaded.
const diskCheckInterval = 10 * time.Second

// watchDisk records for the status whether the files have changed, until ctx ends. After a "git pull" without a reload, the old
// files call the new programs.
func (r *workRun) watchDisk(ctx context.Context) {
	for backoff.Sleep(ctx, diskCheckInterval) == nil {
		config := r.config.Load()
		isSame := maps.EqualFunc(config.hashes, r.flags.hashFiles(), func(a, b fileVersion) bool { return a.hash == b.hash })
		if r.config.Load() == config { // otherwise a reload has just read them
			r.record.setChangedOnDisk(!isSame)
		}
	}
}

// takeOverDefinitions lets the files of a starting worker apply at once, unless another worker has other versions of them. A version
// that first appeared later would otherwise stay until its declaration had expired, although its workers have exited. A cluster waits
// for that, because the workers of other nodes are not known at home.
func takeOverDefinitions(ctx context.Context, db *pgdb.DB, config *setup, declared []schedule.Definition) error {
	if is, err := cluster.Is(ctx, db); is || err != nil || len(declared) == 0 {
		return nil //nolint:nilerr // the start goes on to report a database that fails
	}
	digests := map[string]string{}
	for _, file := range config.pipelines {
		digests[file.Name] = file.Digest
	}
	local, err := Local(ctx, db)
	if err != nil {
		return err
	}
	var crashed []int64 // a release that crashes is a usual reason to roll back
	for _, w := range local {
		if HasExited(w) {
			crashed = append(crashed, int64(w.ID))
		}
	}
	return schedules.RetireUnserved(ctx, db, declared, digests, crashed)
}

// warnOfDataLeftBehind follows a reload that has switched to another folder. A retry runs there, without the files that the earlier
// steps of its run have written beside the old programs.
func (r *workRun) warnOfDataLeftBehind(ctx context.Context, db *pgdb.DB, old, next *setup) {
	warned := map[string]bool{}
	for _, file := range next.pipelines {
		from := old.versions[file.Name].folder
		to := next.versions[file.Name].folder
		if from == "" || from == to || warned[from] {
			continue
		}
		since, err := cluster.CallHome(ctx, db, func(home *pgdb.DB) (time.Time, error) { return schedules.OldestUnfinishedRun(ctx, home, file.Name) })
		if err != nil || since.IsZero() { // the reload has succeeded, and must not fail for a warning
			continue
		}
		if path := firstFileLeftBehind(from, to, since); path != "" {
			warned[from] = true
			r.Hint("warning: %s has unfinished runs, and %s was written since they began, but their remaining steps now run in %s; "+
				"copy such files before you retry, and let steps keep their data outside the folder", file.Name, human.OneLine(path, 300), to)
		}
	}
}

// firstFileLeftBehind returns a file in one folder that was written after a time, and that another folder lacks. It ignores hidden
// files and caches, and gives up in a large folder.
func firstFileLeftBehind(from, to string, since time.Time) (found string) {
	const maxEntries = 10_000
	var seen int
	_ = fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error { // the function returns no error
		seen++
		switch {
		case err != nil, path == ".":
			return nil //nolint:nilerr // what cannot be read is not examined
		case seen > maxEntries:
			return fs.SkipAll
		case entry.IsDir() && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "__pycache__"):
			return fs.SkipDir
		case !entry.Type().IsRegular() || strings.HasPrefix(entry.Name(), "."):
			return nil
		}
		info, err := entry.Info()
		if _, lacks := os.Lstat(filepath.Join(to, path)); err == nil && lacks != nil && info.ModTime().After(since) {
			found = filepath.Join(from, path)
			return fs.SkipAll
		}
		return nil
	})
	return found
}
