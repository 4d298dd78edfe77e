package pglocal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// downloads is the folder of the binaries that were fetched, one folder a version.
func downloads(base string) string { return filepath.Join(base, "binaries") }

// publishedVersions are the releases that can be fetched, by major version.
func publishedVersions() map[int]string {
	return map[int]string{14: "14.18.0", 15: "15.13.0", 16: "16.9.0", 17: "17.5.0", 18: "18.3.0"}
}

// downloadPrefix starts the names of the temporary folders that binaries are unpacked in.
const downloadPrefix = ".fetching-"

// removeStaleDownloads removes the temporary folders of killed downloads, recognized by their age.
func removeStaleDownloads(folder string) {
	entries, _ := os.ReadDir(folder) // errors are ignored: the next download tries again
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && strings.HasPrefix(entry.Name(), downloadPrefix) && time.Since(info.ModTime()) > 24*time.Hour {
			_ = os.RemoveAll(filepath.Join(folder, entry.Name()))
		}
	}
}

// fetch is the fetchFunc of a repository. The binaries appear in folder complete or not at all.
func (r repository) fetch(ctx context.Context, major int, folder string) (bin string, err error) {
	version, ok := publishedVersions()[major]
	if !ok {
		return "", fmt.Errorf("no binaries of PostgreSQL %d are published", major)
	}
	if err := makeFolders(folder); err != nil {
		return "", err
	}
	removeStaleDownloads(folder)
	work, err := os.MkdirTemp(folder, downloadPrefix)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()

	jar, unpacked := filepath.Join(work, "postgres.jar"), filepath.Join(work, "unpacked")
	if err := r.download(ctx, thisPlatform().jarPath(version), jar); err != nil {
		return "", err
	}
	if err := unpackJar(ctx, jar, unpacked); err != nil {
		return "", fmt.Errorf("unpack PostgreSQL %s: %w", version, err)
	}
	if err := runnable(ctx, unpacked); err != nil {
		return "", fmt.Errorf("the downloaded PostgreSQL %s does not run on this system: %w", version, err)
	}
	target := filepath.Join(folder, version)
	if err := install(ctx, unpacked, target, filepath.Join(work, "replaced")); err != nil {
		return "", err
	}
	return filepath.Join(target, "bin"), nil
}

// runnable returns an error unless folder holds a server that runs.
func runnable(ctx context.Context, folder string) error {
	bin, ok := serverFolder(filepath.Join(folder, "bin"))
	if !ok {
		return errors.New("initdb, postgres or pg_ctl is missing or not executable")
	}
	_, err := inspect(ctx, bin)
	return err
}

// install renames unpacked to target. It keeps a working copy that another program installed first, and moves a
// broken one to trash.
func install(ctx context.Context, unpacked, target, trash string) error {
	err := os.Rename(unpacked, target)
	if err == nil || runnable(ctx, target) == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err() // the other copy could not be checked
	}
	if os.Rename(target, trash) != nil {
		return err
	}
	return os.Rename(unpacked, target)
}
