//go:build unix

package ledger

import (
	"cmp"
	"fmt"
)

// ending is what the test tells a waiting program to do.
type ending struct {
	code    string // its exit code, or "kill"
	outcome string // for its outcome file
	result  any
}

func (e ending) String() string {
	return fmt.Sprint(e.code, " ", cmp.Or(e.outcome, "-"), " ", cmp.Or[any](e.result, ""))
}

// notDone is the only failure that says what has become of the work.
func notDone() ending { return ending{code: "1", outcome: "not_done"} }

// unclearEndings are the ways in which a step that is cut can fail, by their names in a script.
func unclearEndings() map[string]ending {
	return map[string]ending{
		"error":   {code: "1"}, // of a later line
		"timeout": {code: "124"},
		"fatal":   {code: "65"},
		"missing": {code: "127"},
		"killed":  {code: "kill"},
		"typo":    {code: "0", outcome: "completed"},
		"retry":   {code: "0", outcome: "retry"},
		"cancel":  {code: "0", outcome: "cancel"},
	}
}

// cut makes a step fail in one of those ways.
func (s *scenario) cut(kind string, words []string) {
	way, found := unclearEndings()[cmp.Or(cmp.Or(words...), "error")]
	if !found {
		s.t.Fatalf("unknown way %q; doc.go lists the lines of a script", words)
	}
	s.broken[kind] = way
}

// failProgram enters the failure of a program in the ledger, and returns its ending.
func (s *scenario) failProgram(j *job, e *execution) ending {
	way := s.broken[j.unit.kind()]
	if way == notDone() || !s.isGuarded(j) {
		s.logf(eventIndent+"%v fails", e)
		j.saidNotDone = true
		return notDone()
	}
	s.logf(eventIndent+"%v fails, and does not say whether it has happened", e)
	j.mustAsk = true
	s.mayHavePerformed(j, e)
	return way
}

// checkQuestion checks property 5, at the first rest after a program has failed.
func (s *scenario) checkQuestion(j *job) {
	switch {
	case j.mustAsk && !j.isUndecided():
		s.fail(doubtAsks, "job %d (%v) is %s, %s %s", j.ID, j.unit, j.Place, j.State, j.Reason)
	case j.saidNotDone && j.isUndecided():
		s.fail(notDoneIsBelieved, "job %d (%v)", j.ID, j.unit)
	}
	j.mustAsk, j.saidNotDone = false, false
}
