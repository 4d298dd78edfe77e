package doctorcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// passAbandoned is the age from which a pass that has not recorded its end counts as failed. Scheduled passes time out
// after a minute.
const passAbandoned = 2 * time.Minute

// checkPasses returns a problem for each type of reaper pass that has failed at least twice since it last succeeded,
// and notes for other failures. now is the database's time.
func checkPasses(ctx context.Context, st *store.Store, now time.Time) (problems []storetype.Problem, notes []string, err error) {
	for _, name := range []string{reaper.PassRescue, reaper.PassUpkeep, reaper.PassPurge, reaper.PassHistory} {
		passes, err := st.Passes(ctx, name, retention.MaxPasses)
		if err != nil {
			return nil, nil, err
		}
		passes = slices.DeleteFunc(passes, func(p storetype.Pass) bool { return inconclusive(p, now) })
		status := `"coppice reaper status --pass ` + shell.Quote(name) + `"`
		switch n := failedInARow(passes); n {
		case 0:
			if p, found := failingProcess(passes, now); found {
				notes = append(notes, fmt.Sprintf("the %s passes of process %d on %s keep failing, though others succeed: %s; see %s",
					name, p.PID, human.OneLine(p.Host, 60), passFailure(p), status))
			}
		case 1:
			notes = append(notes, fmt.Sprintf("the last %s pass failed: %s; see %s", name, passFailure(passes[0]), status))
		default:
			problems = append(problems, storetype.Problem{
				Check: "reaper",
				Detail: fmt.Sprintf("the last %s %s passes failed, the latest %s ago: %s",
					human.Count(n), name, human.Duration(max(now.Sub(passes[0].StartedAt), 0)), passFailure(passes[0])),
				Remedy: "see " + status + `, fix the cause, and try again with "coppice reaper run"`,
			})
		}
	}
	return problems, notes, nil
}

// inconclusive reports whether a pass may still be running, or was interrupted because its program stopped.
func inconclusive(p storetype.Pass, now time.Time) bool {
	if p.Took == nil {
		return now.Sub(p.StartedAt) < passAbandoned
	}
	for line := range strings.Lines(p.Error) { // a pass joins its errors, one per line
		if !strings.Contains(line, context.Canceled.Error()) {
			return false
		}
	}
	return p.Error != ""
}

// passFailure returns why a pass failed, or "" if it succeeded.
func passFailure(p storetype.Pass) string {
	if p.Took == nil {
		return "it did not record a result; check the reaper's log"
	}
	return human.OneLine(p.Error, 500)
}

// failedInARow counts the failures at the start of passes, which are listed newest first.
func failedInARow(passes []storetype.Pass) int {
	if i := slices.IndexFunc(passes, func(p storetype.Pass) bool { return passFailure(p) == "" }); i >= 0 {
		return i
	}
	return len(passes)
}

// failingProcess returns the latest pass of a reaper that ran recently and whose last three passes failed.
func failingProcess(passes []storetype.Pass, now time.Time) (storetype.Pass, bool) {
	type process struct {
		host string
		pid  int
	}
	own := map[process][]storetype.Pass{}
	for _, p := range passes {
		own[process{p.Host, p.PID}] = append(own[process{p.Host, p.PID}], p)
	}
	for _, p := range passes {
		if now.Sub(p.StartedAt) < reaperTimeout && failedInARow(own[process{p.Host, p.PID}]) >= 3 {
			return p, true
		}
	}
	return storetype.Pass{}, false
}
