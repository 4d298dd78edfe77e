//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAProgramLosesNeitherChildrenNorItsCheckpoint(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
kinds: {child: {command: [sh, do, child]}}
steps:
  skips: {script: 'cp child.json "$COPPICE_FAN_OUT_FILE"; echo skip >"$COPPICE_OUTCOME_FILE"', finalizer: [date]}
  empty: {script: ': >"$COPPICE_FAN_OUT_FILE"; echo skip >"$COPPICE_OUTCOME_FILE"', finalizer: [date]}
  large: {script: sh page "$(printf %070000d 0)", finalizer: [date]}
  invalid: {script: sh page '"', finalizer: [date]}
  fits: {script: 'sh page 7; echo soon >>"$COPPICE_PROGRESS_FILE"', finalizer: [sh, -c, 'sh do "$COPPICE_CHECKPOINT"']}
`)
	d.write("child.json", `{"kind": "child"}`)
	d.write("page", `echo "{\"checkpoint\": \"$1\"}" >"$COPPICE_PROGRESS_FILE"; cp child.json "$COPPICE_FAN_OUT_FILE"`)
	d.insertRun()
	d.serveFile()
	d.ran(`"7" child`)
	assert.Equal(t, "invalid large skips", d.column("SELECT child_key FROM {s}.dead_jobs ORDER BY 1"))
	for step, want := range map[string]string{"skips": "would drop them", "large": "last checkpoint", "invalid": "last checkpoint"} {
		assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs WHERE child_key = '"+step+"'"), want)
	}
}
