package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/tree"
)

// An attempt has one outcome, but a handler can ask for several. It may return errors.Join(err, FanOut(...)), where the fan-out
// wins and the error has no effect. Or it may return FanOut after CompleteTx has committed, and the children are never created.
// The job looks successful in both cases, so what the worker ignores is recorded as a warning of the job.

// ignoredReturn is a part of a handler's return value that has no effect.
type ignoredReturn struct {
	warning string // says what happened, without any text of the application
	err     string // the text of the ignored errors; "": only children were ignored
}

// ignoredAfterCommit describes an error that a handler returned after its transaction had ended the attempt.
// did says how, as in "fanned out".
func ignoredAfterCommit(err error, did string) ignoredReturn {
	after := "after its transaction had " + did
	if children, found := otherFanOuts(err, nil); found {
		return ignoredReturn{
			warning: fmt.Sprintf("a handler returned FanOut %s, so %s; add children in the transaction, with FanOutTx", after, notCreated(children)),
			err:     joinedText(err, nil),
		}
	}
	return ignoredReturn{warning: "a handler " + describeReturn(find[controlError](err)) + " " + after + "; that commit stands, and this was ignored", err: errorText(err)}
}

// ignoredForKeys describes the children that a committed FanOutTx has left out. A handler that returns FanOut may repeat its children
// on purpose. But one that marks a row as queued for the second time expects a second job.
func ignoredForKeys(children int) ignoredReturn {
	return ignoredReturn{warning: "a transaction with FanOutTx committed, but " + notCreated(children) + ", because an earlier round used the same tree.Key"}
}

// ignoredInJoin describes the errors and children that lose to the first control error in err, if there are any.
func ignoredInJoin(err error) (_ ignoredReturn, ok bool) {
	applied := find[controlError](err)
	if applied == nil {
		return ignoredReturn{}, false
	}
	var ignored ignoredReturn
	switch applied.action {
	case actFanOut, actSnooze, actSkip: // the other outcomes store the whole text of err
		ignored.err = joinedText(err, applied)
	}
	switch children, found := otherFanOuts(err, applied); {
	case found:
		ignored.warning = fmt.Sprintf("a handler %s together with a further FanOut, which was ignored, so %s", describeReturn(applied), notCreated(children))
	case ignored.err != "":
		ignored.warning = fmt.Sprintf("a handler %s together with an error, which was ignored", describeReturn(applied))
	}
	return ignored, ignored.warning != ""
}

// otherFanOuts counts the children of the fan-outs in err's chain, except those of applied.
func otherFanOuts(err error, applied *controlError) (children int, found bool) {
	walk(err, func(e error) bool {
		if c, ok := any(e).(*controlError); ok && c != applied && c.action == actFanOut {
			children += len(c.nodes)
			found = true
		}
		return false
	})
	return children, found
}

// joinedText returns the text of the errors that are joined with applied or with a fan-out. An error that merely wraps one of
// those adds context to it, and is not an error of its own.
func joinedText(err error, applied *controlError) string {
	isOutcome := func(e error) bool {
		c, ok := any(e).(*controlError)
		return ok && (c == applied || c.action == actFanOut)
	}
	var texts []string
	walk(err, func(e error) bool {
		if joined, _ := unwrap(e); len(joined) > 1 && walk(e, isOutcome) {
			for _, part := range joined {
				if part != nil && !walk(part, isOutcome) {
					texts = append(texts, errorText(part))
				}
			}
		}
		return false
	})
	return strings.Join(texts, "\n")
}

// describeReturn says what a handler did whose first control error is c, which is nil if there is none.
func describeReturn(c *controlError) string {
	if c != nil {
		switch c.action {
		case actFanOut:
			return "returned FanOut"
		case actSnooze:
			return "returned Snooze"
		case actSkip:
			return "returned Skip"
		case actCancel:
			return "returned Cancel"
		}
	}
	return "failed"
}

func notCreated(children int) string {
	if children == 1 {
		return "1 child was not created"
	}
	return fmt.Sprintf("%d children were not created", children)
}

// warnOfIgnored records and logs a warning. It tries only once, because the attempt's outcome must not depend on it.
func (r *runner) warnOfIgnored(a *jobAttempt, ignored ignoredReturn, log *faultlog.Log) {
	c := a.claim
	warning := attempt.JobWarning{Text: ignored.warning, Round: c.Round, Error: tree.CleanText(ignored.err, tree.MaxErrorBytes)}
	ctx, cancel := context.WithTimeout(r.fanOuts.ctx, r.config.callTimeout(0))
	defer cancel()
	attrs := []any{"job_id", int64(c.ID), "kind", c.Kind}
	if err := attempt.WarnOfJob(ctx, r.client.db, c.RootID, c.ID, c.Queue, warning); err != nil {
		attrs = append(attrs, "not_recorded", err)
	}
	log.Failed(errors.New(warning.String()), attrs...)
}
