// Package workconfig reads the files of "coppice work" and "coppice run", which docs/reference/programs.md and docs/reference/pipeline-file.md describe.
package workconfig

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/shellscript"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc/yamldoc"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Limits of the file and its settings.
const (
	MaxFileBytes   = yamldoc.MaxBytes
	MaxSteps       = 20_000 // in a file of more than 1 MiB
	MaxConcurrency = 10_000
	MaxGrace       = 24 * time.Hour
)

// Config is the settings of a worker. A zero field was not given.
type Config struct {
	Queues      map[string]int // the concurrency of each queue to serve; 0: Concurrency
	Concurrency int            // of each queue
	Timeout     time.Duration  // of an attempt, unless its kind or job has one
	Lease       time.Duration  // as in engine.WorkerConfig
	Grace       *time.Duration // how long jobs may continue after a shutdown has begun; may be [UnlimitedGrace]
	KillAfter   *time.Duration // the time between SIGTERM and SIGKILL
	Kinds       []*Kind        // in the order of the file

	// Secrets are values that the worker has read, such as the secrets of webhooks. No program inherits a variable that
	// contains one.
	Secrets []string
	// Passed has NAME=VALUE for each variable that "pass_env" or "secrets" names.
	Passed      []string
	secretNames map[string]bool // see [Config.SecretVariables]

	// Warnings are about what is valid, but probably a mistake. Commands show them through [Config.WarningsWith].
	Warnings []string
	warningState

	lineOf map[string]int // see [Config.LineOf]
}

// Kind says how the jobs of one kind run. Either Command or Webhook is set.
type Kind struct {
	Name    string
	Timeout time.Duration
	Backoff *tree.Backoff
	Circuit *engine.CircuitConfig

	Command *program.Command // in a pipeline, it has placeholders; see [Kind.CommandFor]
	Webhook runner.Handler

	template template
	locate   func() (*program.Command, error) // nil unless the folder is bound; see [loader.locator]
}

// Options returns the settings that commands and webhooks share.
func (k *Kind) Options() []engine.HandlerOption {
	options := []engine.HandlerOption{engine.HandlerTimeout(k.Timeout)}
	if k.Backoff != nil {
		options = append(options, engine.HandlerBackoff(*k.Backoff))
	}
	if k.Circuit != nil {
		options = append(options, engine.Circuit(*k.Circuit))
	}
	return options
}

// loader holds what the parts of a file need besides their own values.
type loader struct {
	folder
	resolvesLinks bool // see [Machine.ResolvesLinks]

	config *Config
	path   string
	getenv func(name string) string // nil: the file runs on other machines, so programs and secrets are not looked up
	lacks  func(noun, name string)  // see [Machine.Lacks]

	fileSecrets *value // the "secrets" at the top of the file, which all its commands get

	assumedOldShell string // for tests, whose machine has a new bash

	params       []scheduletype.Param
	sampleParams map[string]string // a harmless value for each param, with which placeholders are checked
	// found has the path of each program by its name and PATH. It is nil once a pipeline is loaded, since a step may install programs.
	found map[[2]string]string

	reading
}

// reading is what a loader needs only until the file has been read.
type reading struct {
	lines      []string
	isSmall    bool                // see [smallFileBytes]
	byVariable map[string][]string // the names of the steps, by their [resultVariable]
	facts      map[*yaml.Node]*shellscript.Facts
	fileFacts  map[string]*shellscript.Facts // of the files that commands run, by path
	words      map[string]scriptWords
}

func (l *loader) load(path string, parse func(text string, mustBeJSON bool) error) error {
	text, err := input.TextFile(path, MaxFileBytes)
	if err != nil {
		return err
	}
	if l.dir, err = filepath.Abs(filepath.Dir(path)); err != nil {
		return err
	}
	if l.resolvesLinks {
		if err := l.bind(filepath.Base(path)); err != nil {
			return err
		}
	}
	if err := parse(text, strings.EqualFold(filepath.Ext(path), ".json")); err != nil {
		if l.config != nil {
			l.config.noteSecretsIn(text)
		}
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func (l *loader) parse(text string, mustBeJSON bool) error {
	node, err := l.parseSyntax(text, mustBeJSON, "kinds or steps")
	if err != nil {
		return err
	}
	root := value{node: node}
	l.config.noteLines(root)
	known := l.settings()
	_ = root.entries(func(name, entry value) error { // the kinds need the secrets, which may follow them; errors are reported below
		if name.node.Value != "secrets" || entry.isNull() {
			return nil
		}
		return known["secrets"](entry)
	})
	if err = root.object(known); err == nil && len(l.config.Kinds) == 0 {
		return root.errorf(`"kinds" must have at least one kind`)
	}
	return err
}

// settings returns the fields at the top of the file.
func (l *loader) settings() fields {
	c := l.config
	killAfter := func(v value) error {
		c.KillAfter = new(time.Duration)
		return duration(c.KillAfter, 0, MaxGrace)(v)
	}
	return fields{
		"queues":      l.queues,
		"concurrency": integer(&c.Concurrency, 1, MaxConcurrency),
		"timeout":     parsed(&c.Timeout, Timeout),
		"lease":       duration(&c.Lease, time.Second, time.Hour),
		"grace":       parsed(&c.Grace, fileGrace),
		"kill_after":  killAfter,
		"secrets":     l.secrets(kept(&l.fileSecrets)),
		"kinds":       l.kinds,
	}
}

// queues reads a name, a list of names, or an object with the concurrency of each.
func (l *loader) queues(v value) error {
	l.config.Queues = map[string]int{}
	add := func(name value, concurrency int) error {
		text, err := name.text()
		if err != nil {
			return err
		}
		l.config.Queues[text] = concurrency
		return name.wrap(validate.Queue(text))
	}
	if len(v.node.Content) == 0 && v.node.Kind != yaml.ScalarNode {
		return v.errorf("is empty; omit it to serve every queue")
	}
	if v.node.Kind != yaml.MappingNode {
		return v.oneOrMore(func(name value) error { return add(name, 0) })
	}
	return v.entries(func(name, entry value) error {
		var concurrency int
		if !entry.isNull() {
			if err := integer(&concurrency, 1, MaxConcurrency)(entry); err != nil {
				return err
			}
		}
		return add(name, concurrency)
	})
}

func (l *loader) kinds(v value) error {
	if err := checkExpansion(v); err != nil {
		return err
	}
	l.config.noteLines(v)
	return v.allEntries(l.kind)
}

func (l *loader) kind(name, v value) error {
	k := &Kind{Name: name.node.Value}
	if err := validate.Kind(k.Name); err != nil {
		return name.wrap(err)
	}
	if v.node.Kind != yaml.MappingNode {
		return v.errorf(`expected an object with "command" or "webhook"`)
	}
	var command commandValues
	var webhook *value
	known := l.commandFields(&command)
	known["secrets"] = l.secrets(kept(&command.secrets)) // a webhook can have them too, for its responses
	known["webhook"] = kept(&webhook)
	if len(l.params) > 0 {
		known["allow_options"] = parsed(&k.template.allowOptions, boolean)
	}
	known["timeout"] = parsed(&k.Timeout, Timeout)
	known["backoff"] = k.readBackoff
	circuitGiven := false
	known["circuit"] = func(v value) error { circuitGiven = true; return k.readCircuit(v) }
	err := v.object(known)
	switch {
	case err != nil:
	case webhook != nil && command.first != nil:
		err = command.first.errorf(`cannot be used with "webhook"`)
	case webhook != nil:
		if !circuitGiven {
			k.Circuit = &engine.CircuitConfig{}
		}
		err = l.webhook(k, *webhook)
	case command.work() == nil:
		err = name.errorf(`needs "command" or "webhook", or a "script"`)
	default:
		if l.named != "" {
			k.locate = l.locator(&command)
		}
		if k.Command, err = l.command(&command); err == nil {
			err = l.readTemplate(&k.template, &command, false)
		}
		if err == nil {
			review{loader: l, template: &k.template, owner: v}.check(&command)
		}
	}
	l.config.Kinds = append(l.config.Kinds, k)
	return err
}

func (k *Kind) readBackoff(v value) error {
	b := tree.DefaultBackoff()
	k.Backoff = &b
	err := v.object(fields{
		"base": duration(&b.Base, 0, tree.MaxDuration), "cap": duration(&b.Cap, 0, tree.MaxDuration),
		"factor": parsed(&b.Factor, input.Float), "jitter": parsed(&b.Jitter, input.Share),
	})
	if err != nil {
		return err
	}
	return v.wrap(b.Check())
}

// readCircuit reads true, false, or the settings of a circuit.
func (k *Kind) readCircuit(v value) error {
	c := &engine.CircuitConfig{}
	k.Circuit = c
	if v.node.Kind == yaml.ScalarNode {
		if on, err := boolean(v.node.Value); err != nil {
			return v.errorf("expected true, false, or an object with the circuit's settings")
		} else if !on {
			k.Circuit = nil
		}
		return nil
	}
	const shortest, longest = 10 * time.Millisecond, 24 * time.Hour
	return v.object(fields{
		"failures": integer(&c.Failures, 1, 10_000), "probes": integer(&c.Probes, 1, 10_000),
		"within": duration(&c.Within, shortest, longest), "cooldown": duration(&c.Cooldown, shortest, longest),
		"share": parsed(&c.Share, func(text string) (float64, error) {
			share, err := input.Share(text)
			if err == nil && (share < 0 || share > 1) {
				err = fmt.Errorf("%v is outside 0 to 1", share)
			}
			if share == 0 {
				share = -1 // zero would mean the default
			}
			return share, err
		}),
	})
}

// Timeout parses the timeout of an attempt: a duration, a number of seconds, or "none".
func Timeout(text string) (time.Duration, error) {
	if strings.EqualFold(strings.TrimSpace(text), "none") {
		return tree.NoTimeout, nil
	}
	d, err := input.DurationOrSeconds(text)
	if err == nil && (d <= 0 || d > tree.MaxDuration) {
		err = fmt.Errorf(`invalid timeout %q: expected more than 0 and at most 3650d, or "none"`, text)
	}
	return d, err
}
