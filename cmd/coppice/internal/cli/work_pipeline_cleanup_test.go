//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCleanupInAnotherLanguageNeverGetsAnEmptyParam(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
params: {day: {date: -1d}}
steps: {a: {command: [sh, do, a]}}
on_failure: {command: [awk, -f, clean.awk]}`)
	failWith := func(cleanup string) {
		d.write("clean.awk", cleanup)
		d.insertDocument(`{"kind": "pipeline:p", "queue": "p", "args": {"day": ".."}, "children": [{"kind": "p:a", "key": "a"}],
			"on_failure": {"kind": "p:on_failure", "queue": "p"}}`)
		d.serveFile()
	}
	failWith(`BEGIN { print "out/" ENVIRON["day"] >> "ran" }`)
	d.ran("")
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs"), `no valid value for the param "day"`)

	failWith(`BEGIN { name = "day"; print "out/" ENVIRON[name] >> "ran" }`) // as hidden as in a compiled program
	d.ran("out/coppice-invalid-param")
}
