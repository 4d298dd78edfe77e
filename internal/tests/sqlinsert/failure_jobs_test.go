package sqlinsert_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestFailureJobsAreTreatedAsInGo(t *testing.T) {
	t.Parallel()
	c := withHolders(t)
	const job, child = `"on_failure": {"kind":"f","args":{"a":"é\"\\"}`, `{"kind":"c","args":{}}`
	for _, test := range []struct{ members, problem string }{
		{job + `}, "subject": "s", "children": [{"kind": "c"}]`, ""},
		{job + `,"children":[` + child + `]}, "on_failure_when": ["stalled", "dead", "dead"], "on_failure_undoes": true`, ""},
		{`"meta": {"": "coppice.on_failure", "coppice.on_failure": "{}", "coppice.on_failure_when": "dead"}`, ""},
		{job + `}, "on_failure_when": ["dies"]`, `on_failure_when: "dies"`},
		{`"on_failure_undoes": true`, "on_failure: required"},
		{`"children": [{"kind": "c", ` + job + `}}]`, "children[0].on_failure: applies to a whole tree"},
		{job + `, "children": [{"kind": "c", "queue": ""}]}`, "on_failure.children[0].queue"},
		{job + `, "dedup_key": "d"}`, "cannot have dedup keys"},
		{job + `, ` + job + `}}`, "cannot have one of its own"},
		{job + `, "children": [` + strings.Repeat(child+",", 99) + child + `]}`, "101 jobs"},
		{`"on_failure": {"kind": "f", "args": "` + strings.Repeat("x", 16383) + `"}`, "16385 bytes"},
	} {
		document := `{"kind": "k", ` + test.members + `}`
		c.compareTree(document)
		if _, err := plan(document); test.problem == "" {
			assert.NoError(t, err)
		} else {
			assert.ErrorContains(t, err, test.problem)
		}
	}
}
