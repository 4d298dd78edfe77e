package main

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// within reports whether a path is one of the given ones, or below one.
func within(name string, paths ...string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(name+"/", p+"/") })
}

func hasPart(name, part string) bool { return slices.Contains(strings.Split(name, "/"), part) }

// isCovered reports whether a path belongs to a public package or to the command.
func isCovered(name string) bool {
	if within(name, "bench", "admin/console/web") { // other modules
		return false
	}
	return within(name, "cmd") || !hasPart(name, "internal")
}

// isFromRelease reports whether the workspace has the release's version of a file, rather than the current one.
//
// Tests read two kinds of files. Some are inputs that a user may still have, such as the commands of a guide or an example's pipeline
// file. These come from the release. Others must list all that the code has, as the reference and generated files do. The release's
// version of those would fail at every addition, so they are current.
func isFromRelease(name string) bool {
	switch {
	case !isCovered(name):
		return false
	case strings.HasSuffix(name, ".go"):
		return strings.HasSuffix(name, "_test.go")
	case within(name, "migrations/testdata/checksums", "engine/telemetry/testdata/alerts_test.yml"):
		return false
	default:
		return hasPart(name, "testdata") || within(name, "README.md", "docs/guides", "docs/operations", "examples")
	}
}

// assemble fills the workspace, and returns the selected folders in which the release has tests. Uncommitted changes count as current code.
func (c *check) assemble(ctx context.Context) ([]string, error) {
	archive, err := c.git(ctx, "archive", "--format=zip", "-0", c.commit)
	if err != nil {
		return nil, fmt.Errorf("read commit %s, for which the clone needs its full history: %w", c.commit, err)
	}
	release, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return nil, fmt.Errorf("read the archive of the release: %w", err)
	}
	current, err := c.git(ctx, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, fmt.Errorf("list the current files: %w", err)
	}
	if err := os.RemoveAll(c.workspace); err != nil {
		return nil, err
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(current), "\x00"), "\x00") {
		if isFromRelease(name) {
			continue
		}
		// Git lists a deleted file until the deletion is staged.
		if err := c.copyFile(os.DirFS(c.root), name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	var folders []string
	for _, file := range release.File {
		if !isFromRelease(file.Name) {
			continue
		}
		if err := c.copyFile(release, path.Clean(file.Name)); err != nil {
			return nil, err
		}
		if strings.HasSuffix(file.Name, "_test.go") {
			folders = append(folders, path.Dir(file.Name))
		}
	}
	return selectFolders(folders, c.patterns)
}

// selectFolders returns the folders that match, in the order of the patterns, so that the slowest can start first.
func selectFolders(folders, patterns []string) (selected []string, err error) {
	for _, pattern := range patterns {
		pattern = path.Clean(pattern)
		parent, isTree := strings.CutSuffix(pattern, "...")
		found := false
		for _, folder := range folders {
			if folder == pattern || (isTree && strings.HasPrefix(folder+"/", parent)) {
				found = true
				if !slices.Contains(selected, folder) {
					selected = append(selected, folder)
				}
			}
		}
		if !found {
			return nil, fmt.Errorf("the release has no tests of a public package or of the command in ./%s", pattern)
		}
	}
	if len(selected) == 0 {
		return nil, errors.New("name some packages, such as ./engine")
	}
	return selected, nil
}

func (c *check) copyFile(from fs.FS, name string) error {
	info, err := fs.Stat(from, name)
	if err != nil || info.IsDir() {
		return err
	}
	text, err := fs.ReadFile(from, name)
	if err != nil {
		return err
	}
	target := filepath.Join(c.workspace, name)
	if err := os.MkdirAll(filepath.Dir(target), 0o750); err != nil {
		return err
	}
	return os.WriteFile(target, text, info.Mode().Perm()|0o600)
}

func (c *check) git(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "git", args...) //nolint:gosec // the arguments are this command's own
	cmd.Dir = c.root
	cmd.Stderr = c.out
	return cmd.Output()
}
