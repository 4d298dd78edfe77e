package cleanupjournal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/coppicehq/coppice/engine"
)

// Cleanup is the journal entry: the work to do after an album is removed, planned before the removal. It is
// self-contained, so the job need not look up anything that no longer exists.
type Cleanup struct {
	Album   string   `json:"album"`
	Effects []Effect `json:"effects"` // in this order; each may be repeated
}

// Kind names the job.
func (Cleanup) Kind() string { return "cleanupjournal.cleanup" }

// Effect is one step: the removal of a file or an empty folder, by its path relative to the library's folder.
type Effect struct {
	Remove string `json:"remove"`
}

// plan lists an album's files and folders, children before their folders.
func (l *Library) plan(album string) (Cleanup, error) {
	c := Cleanup{Album: album}
	err := filepath.WalkDir(filepath.Join(l.Folder, album), func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(l.Folder, path)
		c.Effects = append(c.Effects, Effect{Remove: filepath.ToSlash(relative)})
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil // a row without files needs no cleanup, and gets one that does nothing
	}
	slices.Reverse(c.Effects)
	return c, err
}

// apply performs the steps. It is idempotent: a path that no longer exists counts as removed.
func (l *Library) apply(c Cleanup) (removed int, err error) {
	for _, e := range c.Effects {
		if !filepath.IsLocal(e.Remove) {
			return removed, engine.Fatal(fmt.Errorf("%q is outside of the library", e.Remove))
		}
		switch err := os.Remove(filepath.Join(l.Folder, filepath.FromSlash(e.Remove))); {
		case err == nil:
			removed++
		case !errors.Is(err, fs.ErrNotExist):
			return removed, err
		}
	}
	return removed, nil
}

// Register registers the cleanup's handler. Its guard skips an obsolete cleanup: if an album of the same
// name exists again, the files belong to it.
func (l *Library) Register(reg *engine.Registry) error {
	return engine.Work(reg, func(_ context.Context, job *engine.Job[Cleanup]) (int, error) {
		return l.apply(job.Args)
	}, engine.Guard(func(ctx context.Context, job *engine.Job[Cleanup]) (string, error) {
		exists, err := l.Has(ctx, job.Args.Album)
		if err != nil || !exists {
			return "", err
		}
		return "album " + job.Args.Album + " is there again", nil
	}))
}
