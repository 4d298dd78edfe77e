package worker

import (
	"cmp"
	"crypto/sha256"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/util/human"
)

// maxHashedBytes is more than any valid file has.
const maxHashedBytes = 64 << 20

// fileVersion identifies the text of a file, and the folder that has its programs.
type fileVersion struct {
	hash   string
	folder string // without symbolic links
}

// hashFiles returns the version of each file by its path. It omits those that it cannot read, or not twice.
func (f *Options) hashFiles() map[string]fileVersion {
	if f.DryRun || len(f.Program) > 0 {
		return nil
	}
	l := f.newLoading()
	l.listFiles()
	hashes := map[string]fileVersion{}
	for _, path := range l.paths {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue
		}
		file, err := os.Open(path) //nolint:gosec // G304: the user names the file
		if err != nil {
			continue
		}
		hash := sha256.New()
		_, _ = io.CopyN(hash, file, maxHashedBytes) // loading the file reports an error
		_ = file.Close()
		folder, _ := filepath.EvalSymlinks(filepath.Dir(path)) // likewise
		hashes[path] = fileVersion{hash: string(hash.Sum(nil)), folder: folder}
	}
	return hashes
}

// describeChanges names the pipelines and the files of kinds that differ between two setups.
func describeChanges(old, next *setup) string {
	byVerb := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(next.versions)) {
		before, had := old.versions[name]
		after := next.versions[name]
		if had && before.folder != after.folder && !slices.Contains(byVerb["switched to"], after.folder) {
			byVerb["switched to"] = append(byVerb["switched to"], after.folder)
		}
		if !had {
			byVerb["added"] = append(byVerb["added"], name)
		} else if before.hash != after.hash {
			byVerb["changed"] = append(byVerb["changed"], name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(old.versions)) {
		if _, kept := next.versions[name]; !kept {
			byVerb["removed"] = append(byVerb["removed"], name)
		}
	}
	var parts []string
	for _, verb := range slices.Sorted(maps.Keys(byVerb)) {
		parts = append(parts, verb+" "+human.OneLine(strings.Join(byVerb[verb], ", "), 500))
	}
	return cmp.Or(strings.Join(parts, "; "), describeUnchanged(next))
}

// describeUnchanged names the folders that were read. A worker that was started inside a release's folder cannot know of a link to
// it, so its user may expect another one.
func describeUnchanged(s *setup) string {
	folders := map[string]bool{}
	for _, version := range s.versions {
		folders[version.folder] = true
	}
	if len(folders) == 0 {
		return "no file has changed"
	}
	return "no file has changed in " + human.OneLine(strings.Join(slices.Sorted(maps.Keys(folders)), ", "), 500)
}
