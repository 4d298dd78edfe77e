// Package footprint measures what a job library adds to an application: upgraded modules, memory at startup and binary size.
// Its functions run in the folder of the benchmarks' module.
package footprint

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	coppice = "github.com/coppicehq/coppice"
	river   = "github.com/riverqueue/river"
)

// Result is the cost of one library.
type Result struct {
	Upgraded      []string // the modules of the application's go.mod whose versions rose, apart from River's own
	InitBytes     int      // allocated by the initializers of all packages
	BinaryBytes   int64    // with the go command's default flags
	StrippedBytes int64    // with -ldflags="-s -w"
}

// Measure adds the program of a library, "coppice" or "river", to an application with this go.mod. It builds the program in the
// folder dir, which must not exist, and runs it on an empty database.
func Measure(ctx context.Context, library string, goMod []byte, dir, database string) (r Result, err error) {
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("footprint", "hello", library))); err != nil {
		return r, err
	}
	if err := os.WriteFile(filepath.Join(dir, "go.mod"), goMod, 0o600); err != nil {
		return r, err
	}
	if r.Upgraded, err = add(ctx, library, dir); err != nil {
		return r, err
	}
	if r.StrippedBytes, err = build(ctx, dir, "-s -w"); err != nil {
		return r, err
	}
	if r.BinaryBytes, err = build(ctx, dir, ""); err != nil {
		return r, err
	}
	hello := exec.CommandContext(ctx, filepath.Join(dir, "hello.exe"))
	hello.Env = append(os.Environ(), "GODEBUG=inittrace=1", "DATABASE_URL="+database)
	trace, err := hello.CombinedOutput()
	if err != nil {
		return r, fmt.Errorf("run the program: %w\n%s", err, trace)
	}
	for _, match := range regexp.MustCompile(`(?m)^init .* (\d+) bytes,`).FindAllStringSubmatch(string(trace), -1) {
		n, _ := strconv.Atoi(match[1])
		r.InitBytes += n
	}
	return r, nil
}

// add makes the application require a library at the version of the other benchmarks, and returns what that upgrades.
func add(ctx context.Context, library, dir string) (upgraded []string, err error) {
	before, err := requirements(ctx, dir)
	if err != nil {
		return nil, err
	}
	own, err := requirements(ctx, ".")
	if err != nil {
		return nil, err
	}
	root, err := filepath.Abs("..")
	if err != nil {
		return nil, err
	}
	edit := []string{"mod", "edit", "-require", coppice + "@v0.0.0", "-replace", coppice + "=" + root}
	if library == "river" {
		edit = []string{"mod", "edit", "-require", river + "@" + own[river]}
	}
	if _, err := goCommand(ctx, dir, edit...); err != nil {
		return nil, err
	}
	if _, err := goCommand(ctx, dir, "list", "-mod=mod", "-deps", "."); err != nil { // tidy would drop the application's requirements
		return nil, err
	}
	after, err := requirements(ctx, dir)
	if err != nil {
		return nil, err
	}
	for path, version := range before {
		if after[path] != "" && after[path] != version && !strings.HasPrefix(path, river) {
			upgraded = append(upgraded, path)
		}
	}
	slices.Sort(upgraded)
	return upgraded, nil
}

// requirements returns the versions in a folder's go.mod, by module.
func requirements(ctx context.Context, dir string) (map[string]string, error) {
	out, err := goCommand(ctx, dir, "mod", "edit", "-json")
	if err != nil {
		return nil, err
	}
	var file struct {
		Require []struct{ Path, Version string }
	}
	if err := json.Unmarshal(out, &file); err != nil {
		return nil, err
	}
	versions := map[string]string{}
	for _, r := range file.Require {
		versions[r.Path] = r.Version
	}
	return versions, nil
}

func build(ctx context.Context, dir, linkerFlags string) (size int64, err error) {
	if _, err := goCommand(ctx, dir, "build", "-buildvcs=false", "-ldflags="+linkerFlags, "-o", "hello.exe", "."); err != nil {
		return 0, err
	}
	info, err := os.Stat(filepath.Join(dir, "hello.exe"))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func goCommand(ctx context.Context, dir string, args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOFLAGS=", "GOWORK=off", "CGO_ENABLED=0")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, &stderr)
	}
	return out, nil
}
