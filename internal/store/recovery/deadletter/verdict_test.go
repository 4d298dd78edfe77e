package deadletter_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

func TestWhichRefusalsFailARetryByFilter(t *testing.T) {
	t.Parallel()
	for because, fails := range map[deadletter.RefusedBecause]bool{
		deadletter.RefusedUndecided: true, deadletter.RefusedOften: true, deadletter.RefusedUndone: true, deadletter.RefusedBusy: true,
		deadletter.RefusedClosing: true, deadletter.RefusedUnreadable: true,

		deadletter.RefusedOrphan: false, deadletter.RefusedCancelled: false, deadletter.RefusedGone: false, deadletter.RefusedRejected: false,
		deadletter.RefusedWithRejected: false, deadletter.RefusedGivenUp: false, deadletter.RefusedRerun: false, deadletter.RefusedRequired: false,
	} {
		for _, restored := range []int64{0, 3} {
			tally := refusing(deadletter.Tally{Restored: restored}, deadletter.Refusal{Because: because})
			assert.Equal(t, fails, len(tally.Shortfalls()) > 0, because)
			assert.Equal(t, fails, len(tally.Failing()) > 0, because)
		}
	}
}

func refusing(t deadletter.Tally, r deadletter.Refusal) deadletter.Tally {
	t.RefusedBy, t.Refusals = map[deadletter.RefusedBecause]int64{r.Because: 1}, []deadletter.Refusal{r}
	return t
}

func TestShortfallsOfARetry(t *testing.T) {
	t.Parallel()
	orphan := deadletter.Refusal{Because: deadletter.RefusedOrphan}
	deleted := deadletter.Refusal{Because: deadletter.RefusedNotDead}
	retried := deadletter.Refusal{Because: deadletter.RefusedNotDead, State: tree.Ready}
	some := deadletter.Tally{Named: true, Restored: 1}
	for name, test := range map[string]struct {
		tally deadletter.Tally
		want  string
	}{
		"an empty selection":             {deadletter.Tally{}, ""},
		"entries were purged":            {deadletter.Tally{Restored: 5, Lost: 2}, "at least 2"},
		"a job lacks a child":            {deadletter.Tally{Restored: 5, Cancelled: 1}, "it cancelled 1 job"},
		"its child was superseded":       {deadletter.Tally{Skipped: 1, Cancelled: 1}, ""},
		"only an orphan is named":        {refusing(deadletter.Tally{Named: true}, orphan), "(orphan)"},
		"an orphan is named with others": {refusing(some, orphan), ""},
		"a named entry was deleted":      {refusing(some, deleted), "(not_dead)"},
		"a colleague has retried one":    {refusing(some, retried), ""},
	} {
		got := strings.Join(test.tally.Shortfalls(), "; ")
		assert.Contains(t, got, test.want, name)
		assert.Equal(t, test.want == "", got == "", name)
	}
}

func TestOrphansDoNotCrowdAFailureOutOfTheList(t *testing.T) {
	t.Parallel()
	orphan, undecided := deadletter.Refusal{Because: deadletter.RefusedOrphan}, deadletter.Refusal{Because: deadletter.RefusedUndecided}
	all := append(slices.Repeat([]deadletter.Refusal{orphan}, 10), undecided)
	assert.Equal(t, []deadletter.Refusal{orphan, orphan, undecided}, deadletter.FirstRefusals(all, 3))
}
