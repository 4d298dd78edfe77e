package workconfig

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/internal/util/human"
)

// This file collects the warnings of a file. They never change how it runs.

// maxWarnings is how many of a file's warnings are shown. A generated file may repeat one mistake in every step.
const maxWarnings = 20

// position is where a warning points.
type position struct {
	file string
	line int
	path string
}

func (p position) String() string { return fmt.Sprintf("%s: line %d: %s", p.file, p.line, p.path) }

// warningState is what a [Config] keeps in order to warn.
type warningState struct {
	warned map[string]bool      // the line and text of each warning, which aliases would repeat
	silent map[int]bool         // the places in Warnings of those that ask no question
	unset  map[string]string    // for a warning about an empty variable, the variable's name
	setAt  map[string][]setting // where the file sets each variable

	mistakes []Mistake
}

// setting is a place where the file gives a variable its value.
type setting struct {
	at    position
	value *string // nil: it differs between runs
}

func (l *loader) positionOf(v value) position { return position{l.path, v.node.Line, v.path} }

// positionIn returns the position of a line of a text. Only a block after "|" keeps the lines of the file.
func (l *loader) positionIn(v value, line int) position {
	at := l.positionOf(v)
	if v.node.Style&yaml.LiteralStyle != 0 {
		at.line += line
	}
	return at
}

// warnf adds a warning, and returns its text.
func (c *Config) warnf(at position, format string, args ...any) string {
	text := human.Sanitize(fmt.Sprintf(format, args...))
	key := fmt.Sprint(at.line, " ", text)
	if at.line > 0 { // otherwise the step comes from the command line
		text = human.Sanitize(at.String()) + ": " + text
	}
	if !c.warned[key] {
		put(&c.warned, key, true)
		c.Warnings = append(c.Warnings, text)
	}
	return text
}

// advisef adds a warning that asks no question, so that no file which runs unattended on a terminal stops for it.
func (c *Config) advisef(at position, format string, args ...any) {
	place := len(c.Warnings)
	if c.warnf(at, format, args...); len(c.Warnings) > place {
		put(&c.silent, place, true)
	}
}

// put stores a value in a map that may be nil.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// noteSetting records that the file sets a variable. Of two different values, one differs from any flag, so two are enough.
func (c *Config) noteSetting(name string, s setting) {
	known := c.setAt[name]
	if len(known) == 0 || (len(known) == 1 && known[0].value != nil && s.differsFrom(*known[0].value)) {
		put(&c.setAt, name, append(known, s))
	}
}

func (s setting) differsFrom(value string) bool { return s.value == nil || *s.value != value }

// WarningsWith returns the warnings to show if --env gives these variables, as NAME=VALUE. The file's own values override them.
func (c *Config) WarningsWith(env []string) []string {
	return c.warningsWith(env, "%s: this value overrides --env %s; remove it to use the flag's")
}

// WarningsWith is [Config.WarningsWith] for a pipeline, in which the flag overrides the file.
func (p *Pipeline) WarningsWith(env []string) []string {
	return p.warningsWith(env, "%s: --env %s overrides this value, and any other in the file; to keep it, rename the variable or omit the flag")
}

// AsksWith reports whether a command asks before it uses the file, because of one of the warnings of [Pipeline.WarningsWith].
func (p *Pipeline) AsksWith(env []string) bool {
	asking := p.Config
	asking.Warnings = nil
	for i, text := range p.Warnings {
		if !p.silent[i] {
			asking.Warnings = append(asking.Warnings, text)
		}
	}
	return len(asking.WarningsWith(env)) > 0
}

// warningsWith quotes no value, since it may be a secret.
func (c *Config) warningsWith(env []string, conflict string) (warnings []string) {
	given := map[string]bool{}
	for _, variable := range slices.Backward(env) { // the last value of a name wins
		name, value, _ := strings.Cut(variable, "=")
		if i := slices.IndexFunc(c.setAt[name], func(s setting) bool { return s.differsFrom(value) }); i >= 0 && !given[name] {
			warnings = append(warnings, fmt.Sprintf(conflict, c.setAt[name][i].at, name))
		}
		given[name] = true
	}
	for _, text := range c.Warnings {
		if !given[c.unset[text]] {
			warnings = append(warnings, text)
		}
	}
	if more := len(warnings) - maxWarnings; more > 1 {
		return append(warnings[:maxWarnings], fmt.Sprintf("the file has %s more warnings", human.Count(more)))
	}
	return warnings
}

// NoteRow adds the warnings about a step's command that depend on the columns of its rows.
func (p *Pipeline) NoteRow(s *Step, row json.RawMessage, params map[string]string) {
	values := placeholder.Values{Params: params}
	if s.Script() == "" && json.Unmarshal(row, &values.Row) == nil {
		p.warnOfUndoubled(s.at, values, s.Args)
	}
}

func (c *Config) warnOfUndoubled(at position, values placeholder.Values, args []string) {
	if text := values.Undoubled(args); text != "" {
		c.warnf(at, "%s reaches the program as %s; to pass both pairs of braces, write {%[1]s}", text, text[1:len(text)-1])
	}
}
