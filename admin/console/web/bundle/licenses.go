package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

// licenses returns the license of every npm package that is not only a development tool.
func licenses(dir string) ([]byte, error) {
	files := os.DirFS(dir)
	text, err := fs.ReadFile(files, "package-lock.json")
	if err != nil {
		return nil, err
	}
	var lock struct {
		Packages map[string]struct {
			Version string
			Dev     bool
		}
	}
	if err := json.Unmarshal(text, &lock); err != nil {
		return nil, fmt.Errorf("read package-lock.json: %w", err)
	}
	out := []byte("The Coppice console is licensed under the Apache License 2.0. It includes the following software.\n")
	for _, folder := range slices.Sorted(maps.Keys(lock.Packages)) {
		if folder == "" || lock.Packages[folder].Dev {
			continue
		}
		license, err := fs.ReadFile(files, folder+"/LICENSE")
		if err != nil {
			return nil, fmt.Errorf(`%w; run "npm ci"`, err)
		}
		name := strings.TrimPrefix(folder, "node_modules/")
		out = fmt.Appendf(out, "\n=== %s %s\n\n%s\n", name, lock.Packages[folder].Version, strings.TrimSpace(string(license)))
	}
	return out, nil
}
