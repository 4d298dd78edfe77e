package sourcestats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/coppicehq/coppice/engine"
)

// Register registers the handlers of files and folders, for a program that runs its own worker or service.
func Register(reg *engine.Registry) error { return register(reg, new(disk)) }

// register registers the handlers of files and folders, which read from d.
func register(reg *engine.Registry, d *disk) error {
	return errors.Join(engine.Work(reg, d.measureFile), engine.Finalize(reg, addUpFolder))
}

func (d *disk) measureFile(_ context.Context, job *engine.Job[FileArgs]) (FileStats, error) {
	path := filepath.Join(job.Args.Root, filepath.FromSlash(job.Args.Path))
	if d.unreadable(job.Args.Path) {
		return FileStats{}, engine.Fatal(fmt.Errorf("open %s: %w", path, ErrAway))
	}
	stats, err := Measure(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return stats, engine.Fatal(err) // retrying cannot help
	}
	return stats, err
}

// addUpFolder reads its children's results through a cursor, a page at a time. They come in child order, which
// is the order of names, and are of two types: the kind distinguishes them.
func addUpFolder(ctx context.Context, job *engine.Job[FolderArgs], children *engine.Children) (FolderStats, error) {
	rollup := NewRollup(job.Args.Path)
	for child, err := range engine.Results[json.RawMessage](ctx, children) {
		if err != nil {
			return FolderStats{}, err
		}
		if err := addChild(rollup, child); err != nil {
			return FolderStats{}, engine.Fatal(err)
		}
	}
	rollup.AddMissing(children.Dead + children.Cancelled + children.Removed)
	return rollup.Stats(), nil
}

func addChild(rollup *Rollup, child engine.Result[json.RawMessage]) error {
	switch child.Kind {
	case FileArgs{}.Kind():
		var file FileStats
		if err := json.Unmarshal(child.Value, &file); err != nil {
			return fmt.Errorf("result of file %q: %w", child.Key, err)
		}
		rollup.AddFile(child.Key, file)
	case FolderArgs{}.Kind():
		var folder FolderStats
		if err := json.Unmarshal(child.Value, &folder); err != nil {
			return fmt.Errorf("result of folder %q: %w", child.Key, err)
		}
		rollup.AddFolder(child.Key, folder)
	default:
		return fmt.Errorf("child %q is of kind %q, which is neither a file nor a folder", child.Key, child.Kind)
	}
	return nil
}
