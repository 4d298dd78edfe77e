package dlqcmd

import (
	"cmp"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/human"
)

// retryEnd is what the exit code of a retry depends on.
type retryEnd struct {
	shortfall     string // as deadletter.Tally has judged it
	leftOut       int64  // selected dead letters that it did not restore, for any reason
	failOnRefused bool
	onlyLooked    bool // it is the dry run of a filter, which is how one finds out what would be refused
}

// failure returns why the command fails, or "".
func (e retryEnd) failure() string {
	switch {
	case e.failOnRefused && e.leftOut > 0:
		return cmp.Or(e.shortfall, "it left out "+human.Plural(e.leftOut, "dead letter"))
	case e.onlyLooked:
		return ""
	}
	return e.shortfall
}

// endOfRetry describes a result. It also describes the plan of a retry that does not start, or that nobody waits for.
func endOfRetry(r view.Retry, failOnRefused bool) retryEnd {
	return retryEnd{shortfall: r.Shortfall, leftOut: int64(r.Total()), failOnRefused: failOnRefused, onlyLooked: r.DryRun && r.Matched != nil}
}

// endOfBulk describes a bulk retry that is done, and has no shortfall by its own counts. It cannot know what vanished while the prompt
// was open, so this compares it with its plan.
func endOfBulk(b *bulk.Bulk, plan view.Retry, failOnRefused bool) retryEnd {
	end := retryEnd{failOnRefused: failOnRefused, leftOut: max(b.Refused+b.Sums.Handled, int64(plan.Trees)-b.Trees-b.Sums.Skipped)}
	if plan.Matched != nil && b.Matched < *plan.Matched {
		end.shortfall = human.Inflect(*plan.Matched-b.Matched, "planned dead letter was", "planned dead letters were") +
			" purged or otherwise handled before it started"
	}
	return end
}

// report fails the command if the retry has failed, and says why.
func (e retryEnd) report(a *app.App) error {
	why := e.failure()
	if why == "" {
		return nil
	}
	a.Hint("the retry is incomplete: %s", why)
	return app.ErrReported
}
