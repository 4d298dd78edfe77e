//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneCommandCoversAWholeWindowOfNeededPeriods(t *testing.T) {
	t.Parallel()
	f := newFeeders(t)
	f.define("up", "load")
	f.define("down", "total up:load")
	f.exec(`UPDATE {s}.schedules SET job = replace(job::text, '"step"', '"from": "-59d", "step"')::json WHERE name = 'down'`)
	f.start("up", 2)
	f.drain("up")
	f.start("down", 3)
	problem := f.problems("unmet_need")[0]
	require.Contains(t, problem.Text, `"coppice schedule backfill up --period 2025-01-03..2025-03-01,2025-03-03 --rerun --dry-run"`)
	require.Contains(t, problem.Text, "has not run", "one of them follows the first run")
	f.follow(problem.Command)
	require.Empty(t, f.problems("unmet_need"))

	f.start("up", 3)
	f.drain("down")
	f.drain("up")
	require.Contains(t, f.problems("outdated_steps")[0].Text, "has a new run", "its first")
}
