package workconfig

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
)

// This file gives a script the results of its dependencies as variables.
//
// A script gets all results, because a file that it calls may read any of them. One that the script itself names has priority: it
// replaces an inherited variable, and is exempt from maxResultVariableBytes. If a result cannot be a variable, the step fails
// if its code reads that variable (readers.go).

// maxResultVariableBytes limits a script's results together. Those of thousands of dependencies would not fit in an environment.
const maxResultVariableBytes = 256 << 10

var notInVariable = regexp.MustCompile(`\W`)

// resultVariable returns the variable that holds the result of a step, such as list_shops for "list-shops".
func resultVariable(step string) string { return notInVariable.ReplaceAllString(step, "_") }

// isVariableName reports whether a shell can expand a word of letters, digits and underscores as a variable.
func isVariableName(word string) bool { return word != "" && (word[0] < '0' || word[0] > '9') }

// findResults finds the dependencies that a step's script names, and refuses a variable that cannot hold the result that it suggests.
func (l *pipelineLoader) findResults(s *Step) error {
	t := &s.Kind.template
	if t.script == "" {
		return nil
	}
	words, known := l.words[t.script] // aliases may repeat a long script
	if !known {
		words = wordsOf(t.script)
		put(&l.words, t.script, words)
	}
	s.results = map[string]string{}
	for _, step := range s.Job.After {
		name := resultVariable(step)
		switch other, repeated := s.results[name]; {
		case !words.expanded[name] && (!words.bare[name] || repeated || t.isTaken(name)):
		case t.isTaken(name):
			return fmt.Errorf("$%s could mean the result of the step %q, or the param or variable of that name; rename the step", name, step)
		case repeated && other != step:
			return fmt.Errorf("$%s could mean the result of %q or of %q; rename one of these steps", name, other, step)
		default:
			s.results[name] = step
		}
	}
	for _, name := range slices.Sorted(maps.Keys(words.expanded)) {
		// A script that also has the word without a dollar sign may set the variable itself.
		if _, ok := s.results[name]; ok {
			l.noteSetting(name, setting{at: s.at})
		} else if !words.bare[name] && len(l.byVariable[name]) > 0 && !t.isTaken(name) {
			if step := l.byVariable[name][0]; l.outside[step] != nil && len(l.byVariable[name]) == 1 {
				return fmt.Errorf("$%s would be empty; %s", name, notForInner(step))
			}
			return fmt.Errorf(`$%s would be empty, because the step %q is not in this step's "after"`, name, l.byVariable[name][0])
		}
	}
	return nil
}

// NeedsInputs reports whether the step's command, and that of its rows, needs [Values.Inputs].
func (s *Step) NeedsInputs() bool { return s.Script() != "" && len(s.Job.After) > 0 }

// Results are the variables that a script gets from its dependencies. They are small even if the results are not.
type Results struct {
	Omitted []string // says of each result that is not a variable, up to a limit, why not
	Skipped []string // the dependencies that have not completed

	env   []string // NAME=VALUE
	bytes int      // of env
	err   error    // the step reads a variable that cannot be set
}

var (
	errNoDependency = errors.New("this run has no result of it for this step")
	errOtherMeaning = errors.New("that variable has another meaning")
)

// Results converts the [Values.Inputs] of a step.
func (s *Step) Results(inputs map[string]json.RawMessage) *Results {
	r := &Results{}
	if !s.NeedsInputs() {
		return r
	}
	code := sync.OnceValue(s.template().readers) // most steps get all their results, and need no search
	for _, name := range slices.Sorted(maps.Keys(s.results)) {
		step := s.results[name]
		raw, found := inputs[step]
		err := errNoDependency
		if found {
			err = r.add(&s.Kind.template, name, raw)
		}
		if err != nil {
			r.omit(step, err, code().of(name, false))
		}
	}
	r.addUnnamed(s, inputs, code)
	for step, raw := range inputs {
		if raw == nil {
			r.Skipped = append(r.Skipped, step)
		}
	}
	return r
}

// addUnnamed adds the results that the script does not name, the smallest first.
func (r *Results) addUnnamed(s *Step, inputs map[string]json.RawMessage, code func() *readers) {
	steps := slices.Compact(slices.SortedFunc(slices.Values(s.Job.After), func(a, b string) int {
		return cmp.Or(len(inputs[a])-len(inputs[b]), strings.Compare(a, b))
	}))
	uses := map[string]int{}
	for _, step := range steps {
		uses[resultVariable(step)]++
	}
	for _, step := range steps {
		name := resultVariable(step)
		raw, found := inputs[step]
		_, isInherited := os.LookupEnv(name)
		switch {
		case s.results[name] == step, !isVariableName(name):
		case s.Kind.template.isTaken(name), s.results[name] != "": // the file has said what it means
			r.omit(step, errOtherMeaning, "")
		case isInherited, uses[name] > 1:
			r.omit(step, errOtherMeaning, code().of(name, true))
		case !found:
			r.omit(step, errNoDependency, code().of(name, false))
		case r.bytes+len(name)+len(raw) > maxResultVariableBytes && code().of(name, false) == "":
			r.omit(step, fmt.Errorf("the results together are longer than %d KiB", maxResultVariableBytes>>10), "")
		default:
			if err := r.add(&s.Kind.template, name, raw); err != nil {
				r.omit(step, err, code().of(name, false))
			}
		}
	}
}

func (r *Results) add(t *template, name string, raw json.RawMessage) error {
	text := strings.TrimRight(placeholder.Text(raw), "\r\n") // as $(...) does
	err := t.checkScriptValue(text)
	if err == nil {
		r.env = append(r.env, name+"="+text)
		r.bytes += len(name) + len(text)
	}
	return err
}

// omit records why a result is not a variable. That fails the step if it has a reader.
func (r *Results) omit(step string, reason error, reader string) {
	name := resultVariable(step)
	if reader == "" {
		if len(r.Omitted) < maxWarnings {
			r.Omitted = append(r.Omitted, fmt.Sprintf("the result of %q is not in $%s: %v; see $COPPICE_INPUTS_FILE", step, name, reason))
		}
		return
	}
	remedy := "read it from $COPPICE_INPUTS_FILE"
	switch {
	case errors.Is(reason, errNoDependency):
		remedy = "start a new run"
	case errors.Is(reason, errOtherMeaning):
		remedy = "rename the step"
	}
	if reader != ownCode {
		remedy += fmt.Sprintf(`, or begin the script with "unset %s" if nothing needs it`, name)
	}
	r.err = cmp.Or(r.err, fmt.Errorf("the result of %q cannot be $%s, which %s may read: %w; %s", step, name, reader, reason, remedy))
}
