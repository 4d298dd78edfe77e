package enginetest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"
)

// RequireShape stops the test, with a diff, unless the jobs have the shape. A shape has one line for each job, in order,
// with children indented below their parent:
//
//	album completed result=2
//	  resize completed x2
//	  resize dead key=broken.jpg reason=fatal
//
// A line has the job's kind, and then any of its state, key=, queue=, attempt=, round=, reason=, args= and result=. What
// is left out may have any value. The values of args and result are JSON. Others that contain spaces are quoted as in Go.
// x2 stands for two such jobs in a row, with their children. The stages that pipelines have not reached may all be left out.
func (jobs Jobs) RequireShape(t testing.TB, shape string) {
	t.Helper()
	want, err := parseShape(shape)
	check(t, err, "read the shape")
	var got []placed
	jobs.walk(0, func(j *Job, depth int) { got = append(got, placed{j, depth}) })
	reached := slices.DeleteFunc(slices.Clone(got), func(p placed) bool { return p.unreached })
	if slices.EqualFunc(want, reached, func(l shapeLine, p placed) bool { return l.matches(p) }) {
		return
	}
	edits := align(len(want), len(got), func(i, j int) bool { return want[i].matches(got[j]) })
	if len(edits) == len(want) && len(edits) == len(got) {
		return
	}
	used := map[string][]string{} // by kind: the terms that the shape has
	for _, line := range want {
		for _, term := range line.terms {
			if !slices.Contains(used[line.kind], term.name) {
				used[line.kind] = append(used[line.kind], term.name)
			}
		}
	}
	lines := make([]string, len(edits))
	for n, e := range edits {
		switch {
		case e.i < 0:
			lines[n] = "+ " + got[e.j].format(used[got[e.j].Kind])
		case e.j < 0:
			lines[n] = "- " + want[e.i].text
		default:
			lines[n] = "  " + want[e.i].text
		}
	}
	t.Fatalf("enginetest: the jobs have another shape (- want, + got)\n%s", limitLines(withContext(lines)))
}

// RequireShape is [Jobs.RequireShape] for the job and its descendants.
func (j *Job) RequireShape(t testing.TB, shape string) {
	t.Helper()
	Jobs{j}.RequireShape(t, shape)
}

// String returns the jobs in the form of [Jobs.RequireShape], with their errors as comments. A long list is cut off.
func (jobs Jobs) String() string {
	var lines []string
	jobs.walk(0, func(j *Job, depth int) { lines = append(lines, placed{j, depth}.format(nil)) })
	return cmp.Or(limitLines(lines), "# none")
}

// placed is a job at its depth in a list.
type placed struct {
	*Job
	depth int
}

// termNames returns the terms of a line, in the order in which they are printed.
func termNames() []string {
	return []string{"state", "key", "queue", "attempt", "round", "reason", "args", "result"}
}

func (j *Job) term(name string) string {
	switch name {
	case "state":
		return string(j.State)
	case "key":
		return j.Key
	case "queue":
		return j.Options.Queue
	case "attempt":
		return strconv.Itoa(j.Attempt)
	case "round":
		return strconv.Itoa(j.Round)
	case "reason":
		return string(j.Reason)
	case "args":
		return cmp.Or(string(j.Args), "null")
	}
	return cmp.Or(string(j.Result), "null")
}

func isJSONTerm(name string) bool { return name == "args" || name == "result" }

// format returns the job's line, with its state, key and reason, and the other named terms.
func (p placed) format(more []string) string {
	parts := []string{strings.Repeat("  ", p.depth) + quote(p.Kind)}
	for _, name := range termNames() {
		switch v := p.term(name); {
		case v == "", name != "state" && name != "key" && name != "reason" && !slices.Contains(more, name):
		case name == "state":
			parts = append(parts, v)
		case isJSONTerm(name):
			parts = append(parts, name+"="+shorten(v))
		default:
			parts = append(parts, name+"="+quote(v))
		}
	}
	if p.Error != "" {
		parts = append(parts, "# "+shorten(p.Error))
	}
	return strings.Join(parts, " ")
}

func quote(word string) string {
	if word == "" || strings.ContainsFunc(word, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }) ||
		strings.ContainsAny(word[:1], `"#`) {
		return strconv.Quote(word)
	}
	return word
}

// shapeLine is the description of one job.
type shapeLine struct {
	depth int
	kind  string
	terms []term
	text  string // indented, without a count
}

type term struct{ name, value string }

func (l *shapeLine) matches(p placed) bool {
	return l.depth == p.depth && l.kind == p.Kind && !slices.ContainsFunc(l.terms, func(t term) bool {
		if isJSONTerm(t.name) {
			return len(diffJSON("", json.RawMessage(p.term(t.name)), json.RawMessage(t.value))) > 0
		}
		return p.term(t.name) != t.value
	})
}

const (
	contextLines = 3  // unchanged lines around a difference
	maxLines     = 60 // of a list of jobs in a message
)

// withContext replaces the unchanged lines of a diff that are far from any difference.
func withContext(lines []string) (out []string) {
	changed := func(line string) bool { return line[0] != ' ' }
	for i, line := range lines {
		switch {
		case slices.ContainsFunc(lines[max(i-contextLines, 0):min(i+contextLines+1, len(lines))], changed):
			out = append(out, line)
		case len(out) == 0 || out[len(out)-1] != "  ...":
			out = append(out, "  ...")
		}
	}
	return out
}

func limitLines(lines []string) string {
	if more := len(lines) - maxLines; more > 0 {
		lines = append(lines[:maxLines], fmt.Sprintf("# more lines: %d", more))
	}
	return strings.Join(lines, "\n")
}
