//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATriggerOfAPeriodWarnsOfItsOtherDates(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nparams: {day: {date: -1d}, since: {date: -7d}}\nsteps: {s: {command: [echo]}}\n")
	d.run("schedule", "create", "s", "--cron", "@manual", "--overlap", "allow", "--job", d.path("p.yaml")).ok()
	require.Contains(t, d.run("schedule", "trigger", "s", "--param", "day=2025-03-10").err, "since counts from now, not from the given day")
	require.NotContains(t, d.run("schedule", "trigger", "s").err, "counts from now")
}
