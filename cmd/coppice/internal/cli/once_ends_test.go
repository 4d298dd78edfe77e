//go:build unix

package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestWhatTheEndOfAProgramSaysOfOnceOnlyWork(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const asks = "effect_in_flight"
	say := func(outcome string) string { return "echo " + outcome + ` > "$COPPICE_OUTCOME_FILE"` }
	ends := []struct{ script, want string }{
		{"false", asks},
		{"exit 65", asks},
		{"exit 124", asks},
		{say("completed"), asks},
		{say("retry"), asks},
		{say("fatal"), asks},
		{say("cancel"), asks},
		{say("not_done complete"), asks},
		{say("not_done retry soon"), asks},
		{say("not_done") + "; kill -9 $$", asks},
		{say("not_done"), "attempts_spent"},
		{say("not_done the bank is closed") + "; exit 7", "attempts_spent"},
		{say("not_done retry 1s"), "attempts_spent"},
		{say("not_done") + "; exit 65", "fatal"},
		{say("not_done fatal no such account"), "fatal"},
		{say("skip"), ""},
	}
	var pipeline strings.Builder
	for i, end := range ends {
		fmt.Fprintf(&pipeline, "  end%d: {once: true, max_attempts: 1, script: '%s'}\n", i, end.script)
	}
	d := newServedDir(t, yearlyPeriodsHeader+pipeline.String()+"  unstartable: {once: true, max_attempts: 1, command: [./garbled]}\n")
	d.write("garbled", "\x00")
	assert.NoError(t, os.Chmod(d.path("garbled"), 0o700))
	d.serveFile()
	d.runAndServe(triggerPayday)
	reasonOf := func(step string) string {
		return d.column("SELECT reason FROM {s}.dead_jobs WHERE kind = 'p:" + step + "'")
	}
	for i, end := range ends {
		assert.Equal(t, end.want, reasonOf(fmt.Sprint("end", i)), end.script)
	}
	assert.Equal(t, "attempts_spent", reasonOf("unstartable"))

	d = newPayroll(t, yearlyPeriodsHeader+"  end: {once: true, script: '"+say("not_done cancel")+"'}\n") // it would cancel the others too
	d.runAndServe(triggerPayday)
	assert.Equal(t, "cancelled", d.column("SELECT state FROM {s}.history WHERE kind = 'p:end'"))
}
