package workcmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/external/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/external/workconfig"
)

// setup is what a worker runs: the kinds of its configuration files or its flags, and its pipelines.
type setup struct {
	*workconfig.Config
	pipelines []*pipelinefile.File
	configs   []*workconfig.Config // of the other files
	slots     map[string]int       // the concurrency that pipelines give their queues
	only      []string             // the kinds that --kind selects; nil: all
}

// kindNames returns the kinds that the worker runs.
func (s *setup) kindNames() []string { return s.namesWith((*pipelinefile.File).KindNames) }

// namesWith returns the worker's kinds, but of each pipeline only those that a function lists.
func (s *setup) namesWith(of func(*pipelinefile.File) []string) (names []string) {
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

func isYAML(name string) bool {
	return slices.Contains([]string{".yaml", ".yml"}, strings.ToLower(filepath.Ext(name)))
}

// configNames returns the files and folders to read, given the values of --config and the operands, as from --config *.yaml.
// If the flag names only files of kinds, the last one applies, so that a caller can replace the file that a wrapper script passes.
func configNames(a *app.App, flags, operands []string) []string {
	combines := func(name string) bool {
		info, err := os.Stat(name)
		return err == nil && info.IsDir() || workconfig.IsPipeline(name)
	}
	if len(flags) < 2 || len(operands) > 0 || slices.ContainsFunc(flags, combines) {
		return slices.Concat(flags, operands)
	}
	last := flags[len(flags)-1]
	a.Hint("note: only the last --config applies, %s; to combine files of kinds, list them last, as in --config a.yaml b.yaml", last)
	return []string{last}
}

// listFiles replaces each folder by its YAML files and its pipelines in JSON, since other JSON there is probably data. It lists a
// file once, however often it is named.
func listFiles(names []string) (paths []string, err error) {
	seen := map[string]bool{}
	for _, name := range names {
		found := []string{name}
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			if found, err = filesIn(name); err != nil {
				return nil, err
			}
		}
		for _, path := range found {
			full, err := filepath.Abs(path)
			if err != nil {
				return nil, err
			}
			if !seen[full] {
				seen[full], paths = true, append(paths, path)
			}
		}
	}
	return paths, nil
}

func filesIn(folder string) (paths []string, err error) {
	entries, err := os.ReadDir(folder)
	for _, entry := range entries {
		path := filepath.Join(folder, entry.Name())
		if !entry.IsDir() && !strings.HasPrefix(entry.Name(), ".") &&
			(isYAML(path) || strings.EqualFold(filepath.Ext(path), ".json") && workconfig.IsPipeline(path)) {
			paths = append(paths, path)
		}
	}
	if err == nil && len(paths) == 0 {
		err = fmt.Errorf("the folder %s has no .yaml or .yml file", folder)
	}
	return paths, err
}

// merger combines the files of --config, and refuses those that contradict each other.
type merger struct {
	*setup
	overridden func(flag string) bool
	path       string                // of the file that is being added
	first      map[string]definition // by the description of what is defined
}

// definition is the value that a file gives a name or setting.
type definition struct {
	path  string
	value any
}

// loadFiles reads the files and folders of --config. overridden reports whether the command line has a flag.
func loadFiles(a *app.App, names []string, overridden func(flag string) bool) (*setup, error) {
	paths, err := listFiles(names)
	if err != nil {
		return nil, err
	}
	m := &merger{setup: &setup{Config: &workconfig.Config{}, slots: map[string]int{}}, overridden: overridden, first: map[string]definition{}}
	for _, m.path = range paths {
		add := m.addConfig
		if workconfig.IsPipeline(m.path) {
			add = m.addPipeline
		}
		if err := add(a); err != nil {
			return nil, err
		}
	}
	if m.Queues != nil { // it lists those of the other kinds
		for _, file := range m.pipelines {
			for _, queue := range file.QueueNames() {
				m.Queues[queue] = cmp.Or(m.Queues[queue], m.slots[queue])
			}
		}
	}
	var pipelines []*workconfig.Pipeline
	for _, file := range m.pipelines {
		pipelines = append(pipelines, file.Pipeline)
	}
	return m.setup, workconfig.CheckNeeds(pipelines)
}

func (m *merger) addConfig(a *app.App) error {
	c, err := workconfig.Load(m.path, a.Env)
	if err != nil {
		return err
	}
	m.configs = append(m.configs, c)
	// A worker runs all its kinds in all its queues, so one file cannot have queues of its own.
	errs := []error{m.agree("queue", `"queues"`, fmt.Sprint(slices.Sorted(maps.Keys(c.Queues))))}
	if c.Concurrency > 0 {
		m.Concurrency, errs = c.Concurrency, append(errs, m.agree("concurrency", `"concurrency"`, c.Concurrency))
	}
	if m.Queues == nil {
		m.Queues = c.Queues
	}
	for queue, slots := range c.Queues {
		if slots > 0 {
			m.Queues[queue], errs = slots, append(errs, m.agreeOnSlots(queue, slots))
		}
	}
	for _, kind := range c.Kinds {
		if !m.overridden("timeout") {
			kind.Timeout = cmp.Or(kind.Timeout, c.Timeout)
		}
		m.Kinds, errs = append(m.Kinds, kind), append(errs, m.define("kind", kind.Name))
	}
	return cmp.Or(append(errs, m.addSettings(c))...)
}

func (m *merger) addPipeline(a *app.App) error {
	p, err := workconfig.LoadPipeline(m.path, a.Env)
	if err != nil {
		return err
	}
	file, err := pipelinefile.ForWorkers(m.path, p)
	if err != nil {
		return err
	}
	m.pipelines = append(m.pipelines, file)
	errs := []error{m.define("pipeline", p.Name)}
	for _, kind := range file.KindNames() {
		errs = append(errs, m.define("kind", kind))
	}
	for _, queue := range file.QueueNames() {
		if p.Concurrency > 0 && !m.overridden("concurrency") {
			m.slots[queue], errs = p.Concurrency, append(errs, m.agreeOnSlots(queue, p.Concurrency))
		}
	}
	return cmp.Or(append(errs, m.addSettings(&p.Config))...)
}

// addSettings takes over the settings that apply to the whole process.
func (m *merger) addSettings(c *workconfig.Config) error {
	m.Secrets = append(m.Secrets, c.Secrets...)
	var errs []error
	if c.Lease != 0 {
		m.Lease, errs = c.Lease, append(errs, m.agree("lease", `"lease"`, c.Lease))
	}
	if c.Grace != nil {
		m.Grace, errs = c.Grace, append(errs, m.agree("grace", `"grace"`, *c.Grace))
	}
	if c.KillAfter != nil {
		m.KillAfter, errs = c.KillAfter, append(errs, m.agree("kill-after", `"kill_after"`, *c.KillAfter))
	}
	return errors.Join(errs...)
}

// define refuses a name that is taken.
func (m *merger) define(noun, name string) error {
	what := fmt.Sprintf("the %s %q", noun, name)
	if first, taken := m.first[what]; taken {
		return fmt.Errorf("%s and %s both define %s; rename one", first.path, m.path, what)
	}
	m.first[what] = definition{path: m.path}
	return nil
}

// agree refuses a setting to which an earlier file has given another value, unless a flag overrides both.
func (m *merger) agree(flag, what string, value any) error {
	if first, given := m.first[what]; given && first.value != value && !m.overridden(flag) {
		return fmt.Errorf("%s is %v in %s, but %v in %s; make them equal, pass --%s, or run two workers",
			what, first.value, first.path, value, m.path, flag)
	}
	m.first[what] = definition{m.path, value}
	return nil
}

func (m *merger) agreeOnSlots(queue string, slots int) error {
	return m.agree("concurrency", fmt.Sprintf("the concurrency of queue %q", queue), slots)
}
