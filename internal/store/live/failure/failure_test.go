package failure_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

func TestCauseAttemptsAndAgeDecideTheOutcome(t *testing.T) {
	t.Parallel()
	const s, text = time.Second, "it failed"
	type attempt = failure.Attempt
	var (
		first  = claim.Claim{Attempt: 1, MaxAttempts: 10}
		third  = claim.Claim{Attempt: 3, MaxAttempts: 10}
		ninth  = claim.Claim{Attempt: 9, MaxAttempts: 10}
		last   = claim.Claim{Attempt: 10, MaxAttempts: 10}
		beyond = claim.Claim{Attempt: 11, MaxAttempts: 10}
		aging  = claim.Claim{Attempt: 1, MaxAttempts: 10, HasAge: true, AgeLeft: 10 * s}
		spent  = claim.Claim{Attempt: 10, MaxAttempts: 10, HasAge: true, AgeLeft: -s}
	)
	retry := func(d time.Duration) settle.Outcome {
		return settle.Outcome{End: settle.Retry, Outcome: tree.OutcomeTimeout, Delay: d, Error: text}
	}
	dead := func(reason tree.Reason, outcome tree.Outcome) settle.Outcome {
		return settle.Outcome{End: settle.Dead, Reason: reason, Outcome: outcome, Error: text}
	}
	snoozed := func(d time.Duration) settle.Outcome { return settle.Outcome{End: settle.Snoozed, Delay: d} }
	postponed := func(d time.Duration) settle.Outcome {
		return settle.Outcome{End: settle.Snoozed, Delay: d, Circuit: "mail"}
	}
	noAttempts, tooOld := dead(tree.ReasonAttemptsSpent, tree.OutcomeTimeout), dead(tree.ReasonAgeSpent, tree.OutcomeTimeout)

	for _, tc := range []struct {
		name    string
		job     claim.Claim
		attempt attempt
		want    settle.Outcome
	}{
		{"an error is retried", first, attempt{Cause: failure.Error, Delay: 7 * s}, retry(s)},
		{"the backoff grows", third, attempt{}, retry(4 * s)},
		{"the backoff is capped", ninth, attempt{}, retry(time.Minute)},
		{"the last attempt", last, attempt{}, noAttempts},
		{"beyond the last attempt", beyond, attempt{}, noAttempts},
		{"a retry at the maximum age", aging, attempt{Elapsed: 9 * s}, retry(s)},
		{"a retry after the maximum age", aging, attempt{Elapsed: 9*s + 1}, tooOld},
		{"attempts count before age", spent, attempt{}, noAttempts},

		{"a requested delay", third, attempt{Cause: failure.RetryAfter, Delay: 2 * s}, retry(2 * s)},
		{"a negative delay", first, attempt{Cause: failure.RetryAfter, Delay: -s}, retry(0)},
		{"a delay above the cap", first, attempt{Cause: failure.RetryAfter, Delay: time.Hour}, retry(time.Hour)},
		{"a delay in the last attempt", last, attempt{Cause: failure.RetryAfter, Delay: s}, noAttempts},
		{"a delay past the maximum age", aging, attempt{Cause: failure.RetryAfter, Delay: 11 * s}, tooOld},

		{"a snooze ignores attempts, age and cap", spent, attempt{Cause: failure.Snooze, Delay: time.Hour}, snoozed(time.Hour)},
		{"a negative snooze", first, attempt{Cause: failure.Snooze, Delay: -s}, snoozed(0)},
		{"an endless snooze", first, attempt{Cause: failure.Snooze, Delay: math.MaxInt64}, snoozed(tree.MaxDuration)},

		{"a circuit ignores attempts and cap", last, attempt{Cause: failure.Postpone, Delay: time.Hour, MinDelay: s}, postponed(time.Hour)},
		{"a circuit within the maximum age", aging, attempt{Cause: failure.Postpone, Delay: 2 * s}, postponed(2 * s)},
		{"a circuit may close just in time", aging, attempt{Cause: failure.Postpone, Delay: 20 * s, MinDelay: 9 * s, Elapsed: s}, postponed(9 * s)},
		{
			"a circuit closes too late", aging,
			attempt{Cause: failure.Postpone, MinDelay: 9*s + 1, Elapsed: s},
			dead(tree.ReasonAgeSpent, tree.OutcomePutOff),
		},

		{"a cancellation", spent, attempt{Cause: failure.Cancel}, settle.Outcome{End: settle.Cancelled, Error: text}},
		{"a shutdown", spent, attempt{Cause: failure.Shutdown}, settle.Outcome{End: settle.Released}},
		{"a fatal error", first, attempt{Cause: failure.Fatal}, dead(tree.ReasonFatal, tree.OutcomeError)},
		{"an effect in flight", first, attempt{Cause: failure.InStep}, dead(tree.ReasonEffectInFlight, tree.OutcomeTimeout)},
		{"undecodable args", first, attempt{Cause: failure.Undecodable}, dead(tree.ReasonUndecodable, tree.OutcomeUndecodable)},
		{"a bad result", first, attempt{Cause: failure.BadResult}, dead(tree.ReasonBadResult, tree.OutcomeBadResult)},
		{"a bad fan-out", first, attempt{Cause: failure.BadFanOut}, dead(tree.ReasonBadFanOut, tree.OutcomeBadFanOut)},
	} {
		// Every attempt has these fields, so each case also shows which of them its cause ignores.
		a := tc.attempt
		a.Error, a.Outcome, a.Circuit, a.Backoff = text, tree.OutcomeTimeout, "mail", tree.Backoff{Base: s, Factor: 2, Cap: time.Minute}
		assert.Equal(t, tc.want, failure.Classify(&tc.job, &a), tc.name)
	}
}

func TestOutcomeIdentifiesItsClaim(t *testing.T) {
	t.Parallel()
	job := claim.Claim{Fence: jobsql.Fence{ID: 7, Seq: 3}, ParentID: 5, Round: 2, Queue: "mail", Keys: jobsql.Keys{Limit: "smtp"}}
	want := settle.Outcome{Fence: job.Fence, ParentID: 5, Round: 2, Queue: "mail", Keys: job.Keys, End: settle.Released}
	assert.Equal(t, want, failure.OutcomeOf(&job, settle.Released))
	assert.Equal(t, want, failure.Classify(&job, &failure.Attempt{Cause: failure.Shutdown}))
}

func TestErrorAndStackAreMadeStorable(t *testing.T) {
	t.Parallel()
	got := failure.Classify(&claim.Claim{}, &failure.Attempt{Error: "a\x00b", Stack: "c\xffd"})
	assert.Equal(t, "a\u2400b", got.Error)
	assert.Equal(t, "c\uFFFDd", got.Stack)

	long := strings.Repeat("x", tree.MaxErrorBytes+tree.MaxStackBytes)
	got = failure.Classify(&claim.Claim{}, &failure.Attempt{Error: long, Stack: long})
	assert.Len(t, got.Error, tree.MaxErrorBytes)
	assert.Len(t, got.Stack, tree.MaxStackBytes)
}

func TestRetriesAreSpreadByTheJitter(t *testing.T) {
	t.Parallel()
	attempt := failure.Attempt{Backoff: tree.Backoff{Base: time.Second, Jitter: 0.5}.WithDefaults()}
	delays := map[time.Duration]bool{}
	for range 20 {
		delay := failure.Classify(&claim.Claim{Attempt: 1, MaxAttempts: 2}, &attempt).Delay
		assert.InDelta(t, 1.25, delay.Seconds(), 0.25)
		delays[delay] = true
	}
	assert.Greater(t, len(delays), 1)
}
