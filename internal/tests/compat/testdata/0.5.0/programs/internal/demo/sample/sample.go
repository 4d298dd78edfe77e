// Package sample generates a folder of source code for the demo and the examples, so that they run on a machine that
// has none. The names and contents of the files are the same every time.
package sample

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Create generates the files in a new temporary folder whose name begins with prefix, and returns its absolute path. A
// positive limit generates only that many: the first in a depth-first walk by name. The caller removes the folder.
// After an error, nothing is left.
func Create(ctx context.Context, prefix string, limit int) (string, error) {
	temp, err := filepath.Abs(os.TempDir())
	if err != nil {
		return "", err
	}
	folder, err := os.MkdirTemp(temp, prefix)
	if err != nil {
		return "", fmt.Errorf("generate sample files: %w; set TMPDIR to a writable folder", err)
	}
	if err := Recreate(ctx, folder, limit); err != nil {
		return "", errors.Join(err, os.RemoveAll(folder))
	}
	return folder, nil
}

// Recreate generates the files again in a folder that Create returned, which need not exist. It keeps the files that
// are still there.
func Recreate(ctx context.Context, folder string, limit int) error {
	if err := fill(ctx, folder, limit); err != nil {
		return fmt.Errorf("generate sample files in %s: %w", folder, err)
	}
	return nil
}

func fill(ctx context.Context, folder string, limit int) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	if info, err := os.Lstat(folder); err != nil || !info.IsDir() {
		return errors.New("not a folder")
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // nothing is buffered
	all := paths()
	if limit > 0 {
		all = all[:min(limit, len(all))]
	}
	for i, path := range all {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if i == 0 || filepath.Dir(path) != filepath.Dir(all[i-1]) {
			if err := root.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				return err
			}
		}
		file, err := root.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			return err
		}
		_, err = file.Write(content(path, uint64(i)))
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}
