package sourcestats

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"unicode/utf8"
)

// list returns the files and folders in a folder, sorted by name, without links and special files.
func list(folder string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(folder) // sorted by name
	if err != nil {
		return nil, err
	}
	kept := entries[:0]
	for _, e := range entries {
		if !e.IsDir() && !e.Type().IsRegular() {
			continue
		}
		if !utf8.ValidString(e.Name()) {
			return nil, fmt.Errorf("the name of %q is not valid UTF-8, so no job can carry it", filepath.Join(folder, e.Name()))
		}
		kept = append(kept, e)
	}
	return kept, nil
}

// absolute returns the absolute path of a root, and an error if it is not a folder. Workers may run in a
// different folder from the program that inserts the jobs.
func absolute(root string) (string, error) {
	info, err := os.Stat(root) // follows a link, since the caller named this path
	if err != nil {
		return "", err
	}
	if !info.IsDir() {
		return "", fmt.Errorf("%s is not a folder", root)
	}
	return filepath.Abs(root)
}

// quota is how many files may still be taken; negative: any number.
type quota int

// newQuota converts a caller's limit, in which zero means all.
func newQuota(files int) quota {
	if files <= 0 {
		return -1
	}
	return quota(files)
}

// spent reports whether the walk ends here.
func (q *quota) spent() bool { return *q == 0 }

// take consumes one file.
func (q *quota) take() {
	if *q > 0 {
		*q--
	}
}
