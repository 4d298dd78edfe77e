package engine

import (
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// releaseForKeys releases the job if its handler has asked for another group or limit, and reports whether it has.
func (a *jobAttempt) releaseForKeys() bool {
	if find[startgate.KeysError](a.err) == nil {
		return false
	}
	a.err = &controlError{action: actRelease, err: a.err}
	return true
}

// setNewKeys adds those keys to the outcome.
func (a *jobAttempt) setNewKeys(outcome *settle.Outcome) {
	if outcome.End != settle.Released {
		return
	}
	if wanted := find[startgate.KeysError](a.err); wanted != nil {
		settle.SetNewKeys(outcome, jobsql.Keys(wanted.Keys))
	}
}
