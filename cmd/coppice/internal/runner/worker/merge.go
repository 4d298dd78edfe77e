package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
)

// merger combines the files of --config, and refuses those that contradict each other.
type merger struct {
	*Loading
	path  string                // of the file that is being added
	file  *workconfig.Config    // its contents
	first map[string]definition // by the description of what is defined
}

// definition is the value that a file gives a name or setting.
type definition struct {
	path  string
	value any
}

// addFiles reads the files and folders of --config.
func (l *Loading) addFiles() {
	l.listFiles()
	m := &merger{Loading: l, first: map[string]definition{}}
	for _, m.path = range l.paths {
		c, p, err := l.machine.Load(m.path)
		if p != nil {
			c = &p.Config
		}
		l.declared = append(l.declared, c.SecretsIn(l.machine.Env)...)
		switch {
		case err != nil && p != nil:
			l.skip(m.path, p.Name, err)
		case err != nil:
			l.skip(m.path, "", err)
		case p != nil:
			l.versions[p.Name] = l.hashes[m.path]
			m.addPipeline(p)
		default:
			l.versions[m.path] = l.hashes[m.path]
			m.addConfig(c)
		}
	}
	if l.Queues != nil { // it lists those of the other kinds
		for _, file := range l.pipelines {
			for _, queue := range file.QueueNames() {
				l.Queues[queue] = cmp.Or(l.Queues[queue], l.slots[queue])
			}
		}
	}
	var pipelines []*workconfig.Pipeline
	for _, file := range l.pipelines {
		if !slices.Contains(l.broken, file.Name) { // otherwise a need may mean the other file of this name
			pipelines = append(pipelines, file.Pipeline)
		}
	}
	l.fail("", workconfig.CheckNeeds(pipelines, l.broken...))
}

// skip records why a file or folder cannot be used. pipeline is its name, if that is known.
func (l *Loading) skip(path, pipeline string, err error) {
	l.fail(path, err)
	l.broken = append(l.broken, pipeline)
}

// failf records an error at a field of the file that is being added.
func (m *merger) failf(field, format string, args ...any) {
	m.errs = append(m.errs, &workconfig.FileError{File: m.path, Line: m.file.LineOf(field), Problem: fmt.Sprintf(format, args...)})
}

func (m *merger) overridden(flag string) bool { return m.flags.Given(flag) }

func (m *merger) addConfig(c *workconfig.Config) {
	m.file = c
	m.configs = append(m.configs, c)
	// A worker runs all its kinds in all its queues, so one file cannot have queues of its own.
	queues := slices.Sorted(maps.Keys(c.Queues))
	m.agree("queue", "queues", `"queues"`, fmt.Sprint(queues))
	if c.Concurrency > 0 {
		m.Concurrency = c.Concurrency
		m.agree("concurrency", "concurrency", `"concurrency"`, c.Concurrency)
	}
	if m.Queues == nil {
		m.Queues = c.Queues
	}
	for _, queue := range queues {
		if slots := c.Queues[queue]; slots > 0 {
			m.Queues[queue] = slots
			m.agreeOnSlots("queues", queue, slots)
		}
	}
	for _, kind := range c.Kinds {
		if !m.overridden("timeout") {
			kind.Timeout = cmp.Or(kind.Timeout, c.Timeout)
		}
		m.Kinds = append(m.Kinds, kind)
	}
	m.defineKinds()
	m.addSettings(c)
}

func (m *merger) addPipeline(p *workconfig.Pipeline) {
	m.file = &p.Config
	file, err := pipelinefile.ForWorkers(m.path, p)
	if err != nil || !m.define("name", "pipeline", p.Name) { // the kinds of its steps would collide too
		m.skip(m.path, p.Name, err)
		return
	}
	m.pipelines = append(m.pipelines, file)
	for _, kind := range file.OwnKindNames() {
		m.define("steps", "kind", kind)
	}
	m.defineKinds()
	for _, queue := range file.QueueNames() {
		if p.Concurrency > 0 && !m.overridden("concurrency") {
			m.slots[queue] = p.Concurrency
			m.agreeOnSlots("concurrency", queue, p.Concurrency)
		}
	}
	m.addSettings(&p.Config)
	if p.Schedule != nil { // without one, a pipeline that no schedule can hold is started by inserts
		if _, err := schedules.Prepare(file.Definition(), payload.NewCipher(m.flags.Codec), true); err != nil {
			m.failf("schedule", "schedule: %v", err)
		}
	}
}

// defineKinds checks the file's "kinds".
func (m *merger) defineKinds() {
	for _, kind := range m.file.Kinds {
		field := "kinds." + kind.Name
		m.define(field, "kind", kind.Name)
		isSelected := len(m.flags.Kinds) == 0 || slices.Contains(m.flags.Kinds, kind.Name)
		if err := checkRegistration(kind); err != nil && isSelected {
			m.failf(field, "%s: %v", field, err)
		}
	}
}

// checkRegistration returns the error with which the engine would refuse the handler of a kind.
func checkRegistration(kind *workconfig.Kind) error {
	unused := func(context.Context, *runner.Job, *engine.Children) (json.RawMessage, error) { return nil, nil }
	switch err := runner.Register(engine.NewRegistry(), kind.Name, unused, kind.Options()...); {
	case errors.Is(err, engine.ErrRegistered):
		return fmt.Errorf("every worker already has a handler for %q; choose another name", kind.Name)
	case err != nil:
		return errors.New(strings.TrimPrefix(err.Error(), "coppice: "))
	}
	return nil
}

// addSettings takes over the settings that apply to the whole process.
func (m *merger) addSettings(c *workconfig.Config) {
	m.Secrets = append(m.Secrets, c.Secrets...)
	if c.Lease != 0 {
		m.Lease = c.Lease
		m.agree("lease", "lease", `"lease"`, c.Lease)
	}
	if c.Grace != nil {
		m.Grace = c.Grace
		m.agree("grace", "grace", `"grace"`, workconfig.GraceText(*c.Grace))
	}
	if c.KillAfter != nil {
		m.KillAfter = c.KillAfter
		m.agree("kill-after", "kill_after", `"kill_after"`, *c.KillAfter)
	}
}

// define refuses a name that is taken, and reports whether it was free.
func (m *merger) define(field, noun, name string) bool {
	what := fmt.Sprintf("the %s %q", noun, name)
	if first, taken := m.first[what]; taken {
		m.failf(field, "%s and %s both define %s; rename one", first.path, m.path, what)
		return false
	}
	m.first[what] = definition{path: m.path}
	return true
}

// agree refuses a setting to which an earlier file has given another value, unless a flag overrides both.
func (m *merger) agree(flag, field, what string, value any) {
	if first, given := m.first[what]; !given {
		m.first[what] = definition{m.path, value}
	} else if first.value != value && !m.overridden(flag) {
		m.failf(field, "%s is %v in %s, but %v in %s; make them equal, pass --%s, or run two workers",
			what, first.value, first.path, value, m.path, flag)
	}
}

func (m *merger) agreeOnSlots(field, queue string, slots int) {
	m.agree("concurrency", field, fmt.Sprintf("the concurrency of queue %q", queue), slots)
}
