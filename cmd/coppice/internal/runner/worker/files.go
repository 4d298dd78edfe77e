package worker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
)

// setup is what a worker runs: the kinds of its configuration files or its flags, and its pipelines.
type setup struct {
	*workconfig.Config
	pipelines []*pipelinefile.File
	configs   []*workconfig.Config // of the other files
	slots     map[string]int       // the concurrency that pipelines give their queues
	only      []string             // the kinds that --kind selects; nil: all

	mistakes map[string][]workconfig.Mistake // by the same names as versions
	leftOut  []string                        // the pipelines that it lacks because of those

	// These are for comparing setups at a reload.
	versions     map[string]fileVersion // of each file, by the name of its pipeline or else by its path
	hashes       map[string]fileVersion // by path, from before the files were read
	emptyFolders map[string]bool        // it has all folders of --config

	secretVariables []string // NAME=VALUE, of all files, even for kinds that --kind leaves out
}

// kindNames returns the kinds that the worker runs.
func (s *setup) kindNames() []string { return s.namesWith((*pipelinefile.File).KindNames) }

// namesWith returns the worker's kinds, but of each pipeline only those that a function lists.
func (s *setup) namesWith(of func(*pipelinefile.File) []string) []string {
	names := []string{} // nil would be NULL in SQL
	for _, kind := range s.Kinds {
		names = append(names, kind.Name)
	}
	for _, file := range s.pipelines {
		names = append(names, of(file)...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return !s.selects(name) })
}

func (s *setup) selects(kind string) bool { return s.only == nil || slices.Contains(s.only, kind) }

func (s *setup) hasCommands() bool {
	return len(s.pipelines) > 0 || slices.ContainsFunc(s.Kinds, func(k *workconfig.Kind) bool { return k.Command != nil })
}

// passes reports whether any command is given a variable by name.
func (s *setup) passes(name string) bool {
	sets := func(env []string) bool {
		return slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, name+"=") })
	}
	return slices.ContainsFunc(s.Kinds, func(k *workconfig.Kind) bool { return k.Command != nil && sets(k.Command.Env) }) ||
		slices.ContainsFunc(s.pipelines, func(f *pipelinefile.File) bool { return sets(f.Env) || sets(f.Passed) })
}

// IsYAML reports whether a file is YAML, by its name.
func IsYAML(name string) bool {
	return slices.Contains([]string{".yaml", ".yml"}, strings.ToLower(filepath.Ext(name)))
}

// listFiles sets the paths to read. It lists a file once, however often it is named.
func (l *Loading) listFiles() {
	seen := map[string]bool{}
	for _, name := range l.flags.Configs {
		found := []string{name}
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			found = l.filesIn(name)
		}
		for _, path := range found {
			if full, err := filepath.Abs(path); err != nil {
				l.skip(path, "", err)
			} else if !seen[full] {
				seen[full] = true
				l.paths = append(l.paths, path)
			}
		}
	}
}

// filesIn returns a folder's YAML files and its pipelines in JSON, since other JSON there is probably data. It follows links, of which
// the folder of a Kubernetes ConfigMap consists. It lists a YAML file that cannot be read, so that no pipeline vanishes unnoticed.
func (l *Loading) filesIn(folder string) (paths []string) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		l.skip(folder, "", err)
		return nil
	}
	for _, entry := range entries {
		path := filepath.Join(folder, entry.Name())
		info, _ := os.Stat(path) // reading it reports the error
		switch {
		case strings.HasPrefix(entry.Name(), "."), info != nil && info.IsDir():
		case info != nil && !info.Mode().IsRegular(): // reading a pipe may never end
			if IsYAML(path) {
				l.skip(path, "", errors.New("is not a regular file"))
			}
		case IsYAML(path), l.isJSONPipeline(path):
			paths = append(paths, path)
		}
	}
	l.emptyFolders[folder] = len(paths) == 0
	if len(paths) == 0 && !l.flags.Reload { // with it, a worker can wait for its first file
		l.skip("", "", fmt.Errorf("the folder %s has no .yaml or .yml file", folder))
	}
	return paths
}

// isJSONPipeline warns of a file that it cannot read, which may also be another user's data.
func (l *Loading) isJSONPipeline(path string) bool {
	if !strings.EqualFold(filepath.Ext(path), ".json") {
		return false
	}
	file, err := os.Open(path) //nolint:gosec // G304: the user names the folder
	if err != nil {
		l.warnings = append(l.warnings, fmt.Sprintf("%v; if it is a pipeline, it does not run", workconfig.FileErrors(path, err)[0]))
		return false
	}
	_ = file.Close()
	is, invalid := workconfig.Recognize(path)
	if invalid != nil && !l.flags.DryRun && !l.flags.Reload { // it may be data, which must not stop a start
		l.warnings = append(l.warnings, fmt.Sprintf("%v; if it is a pipeline, it does not run", workconfig.FileErrors(path, invalid)[0]))
		return false
	}
	return is
}
