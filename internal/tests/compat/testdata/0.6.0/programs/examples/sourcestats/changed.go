package sourcestats

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Changed explains why a completed tree and a walk disagree. It compares each file of the folder at path with the
// result of its job, in tree order, and describes the first file that has changed. It returns "" if none has. It
// rereads every file and every job.
func Changed(ctx context.Context, st *store.Store, root tree.ID, path string) (string, error) {
	path, err := absolute(path)
	if err != nil {
		return "", err
	}
	c := comparer{store: st, root: root, path: path}
	return c.folder(ctx, root, ".")
}

type comparer struct {
	store *store.Store
	root  tree.ID
	path  string
}

func (c *comparer) folder(ctx context.Context, id tree.ID, path string) (string, error) {
	seen := map[string]bool{}
	last := ""
	var after tree.ID
	for {
		children, next, err := c.store.Children(ctx, c.root, id, after, store.MaxPage)
		if err != nil {
			return "", err
		}
		for _, child := range children {
			seen[child.ChildKey], last = true, child.ChildKey
			change, err := c.child(ctx, child, filepath.Join(path, child.ChildKey))
			if change != "" || err != nil {
				return change, err
			}
		}
		if next == 0 {
			return c.added(path, seen, last)
		}
		after = next
	}
}

func (c *comparer) child(ctx context.Context, child store.ChildRow, path string) (string, error) {
	if child.Kind == (FolderArgs{}).Kind() {
		return c.folder(ctx, child.ID, path)
	}
	job, err := c.store.Job(ctx, child.ID)
	if err != nil {
		return "", err
	}
	var then FileStats
	if err := json.Unmarshal(job.Result, &then); err != nil {
		return "", fmt.Errorf("result of job %d: %w", job.ID, err)
	}
	full := filepath.Join(c.path, path)
	now, err := Measure(full)
	switch {
	case os.IsNotExist(err):
		return full + " is gone: its job had read it", nil
	case err != nil:
		return fmt.Sprintf("%s cannot be read any more: %v", full, err), nil
	case now != then:
		return fmt.Sprintf("%s has changed since its job read it (%d bytes then, %d now)", full, then.Bytes, now.Bytes), nil
	}
	return "", nil
}

// added finds entries of a folder that have no job. It ignores those after the last child, which a limit may have
// excluded.
func (c *comparer) added(path string, seen map[string]bool, last string) (string, error) {
	full := filepath.Join(c.path, path)
	entries, err := list(full)
	if os.IsNotExist(err) {
		return full + " is gone: it was there when the jobs were made", nil
	}
	if err != nil {
		return "", err
	}
	for _, e := range entries {
		if !seen[e.Name()] && e.Name() < last {
			return filepath.Join(full, e.Name()) + " is new: it was not there when the jobs were made", nil
		}
	}
	return "", nil
}
