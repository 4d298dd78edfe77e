package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// newSparingFixture has two dead letters with different causes, and two live jobs. It returns the cause of the first, in the queue mail.
func newSparingFixture(t *testing.T) (f *fixture, cause string) {
	t.Helper()
	f = newFixture(t)
	for i, queue := range []string{"mail", "sms-bulk"} {
		text, args := []string{"mailbox full", "gateway refused the number"}[i], fmt.Sprintf(`{"customer": %d}`, i+7)
		f.insert("dead_jobs", row{
			"id": i + 1, "queue": queue, "args": args, "error": text, "fingerprint": tree.Fingerprint(text), "failed_at": "2026-01-01",
		})
		f.insert("jobs", row{"id": i + 11, "queue": queue, "args": args})
	}
	causes, err := dlq.New(f.store).Causes(t.Context(), dlq.Filter{Queue: "mail"}, 0)
	require.NoError(t, err)
	return f, causes.Causes[0].ID
}

func TestAnActionThatDestroysRefusesWhatItWouldIgnore(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, cause := newSparingFixture(t)
	before, _ := f.effects()
	fingerprint := tree.Fingerprint("mailbox full")
	mistyped := "o" + fingerprint[1:]
	type condition struct{ flag, field, problem string }
	shared := []condition{
		{"--where queue!=mial", `"where": "queue!=mial"`, `did you mean "mail"`},
		{"--where queue!=mai1", `"where": "queue!=mai1"`, `did you mean "mail"`},
		{"--where args.custmer!=7", `"where": "args.custmer!=7"`, "check its spelling"},
		{"--where args.custmer=null", `"where": "args.custmer=null"`, "check its spelling"},
		{"--where args!~customer=7", `"where": "args!~customer=7"`, "args.customer!=7"},
		{"--where=", `"where": null`, "omit"},
		{"--queue=", `"queue": null`, "omit"},
		{"--tag=", `"tag": ""`, "omit it"},
	}
	dead := append([]condition{
		{"--exclude-cause 0badc0de", `"exclude_cause": "0badc0de"`, "would spare nothing"},
		{"--exclude-cause " + cause + " --exclude-cause 0badc0de", `"exclude_cause": ["` + cause + `", "0badc0de"]`, "0badc0de"},
		{"--orphans=false", `"orphans": false`, "omit it"},
		{"--orphans=false", `"roots": false`, "omit it"},
		{"--args {}", `"args": {}`, "omit it"},
		{"--where fingerprint!=" + fingerprint[:8], `"where": "fingerprint!=` + fingerprint[:8] + `"`, "not a whole fingerprint"},
		{"--where fingerprint!=" + cause, `"where": "fingerprint!=` + cause + `"`, "not a whole fingerprint"},
		{"--where fingerprint!=" + mistyped, `"where": "fingerprint!=` + mistyped + `"`, "did you mean"},
		{"--until 6m", `"until": "6m"`, "6min or 180d"},
		{"--where finished<now-6m", `"where": "finished<now-6m"`, "6min or 180d"},
		{"--id=", `"id": ""`, ""},
		{"--id=,", `"id": []`, ""},
		{"--tree=", `"tree": 0`, ""},
		{"--kept=", `"kept": null`, ""},
		{"--exclude-cause=", `"exclude_cause": []`, ""},
	}, shared...)
	live := append([]condition{{"--held=false", `"held": false`, "omit it"}, {"--stalled=", `"stalled": null`, ""}}, shared...)
	for _, action := range []struct {
		command, path, more string
		conditions          []condition
	}{
		{"dlq delete", "/dead-letters/delete", "", dead},
		{"dlq dismiss", "/dead-letters/dismiss", "", dead},
		{"dlq unkeep", "/dead-letters/unkeep", "", dead},
		{"dlq complete --result null", "/dead-letters/complete", `, "result": null`, dead},
		{"job cancel", "/jobs/cancel", "", live},
		{"tree cancel", "/trees/cancel", "", live},
	} {
		for _, c := range action.conditions {
			ran := f.runWords(action.command + " --all --yes --why gone " + c.flag)
			assert.Equal(t, exitUsage, ran.code, "%s %s: %s", action.command, c.flag, ran.err)
			assert.Contains(t, ran.err, c.problem, "%s %s", action.command, c.flag)
			response := f.callAPI(action.path, `{"reason": "gone", "filter": {"all": true, `+c.field+"}"+action.more+"}")
			assert.EqualValues(t, 422, response["status"], "%s %s: %v", action.path, c.field, response)
			assert.Contains(t, response["detail"], c.problem, "%s %s", action.path, c.field)
		}
	}
	assert.EqualValues(t, 422, f.callAPI("/dead-letters/delete?queue=mail", `{"filter": {"all": true}}`)["status"])
	after, _ := f.effects()
	assert.Equal(t, before, after)
}

func TestConditionsThatSpareOrOnlyNarrowAreAccepted(t *testing.T) {
	t.Parallel()
	f, cause := newSparingFixture(t)
	f.runWords("queue pause sms").ok()
	f.runWords("queue pause mail2").ok()
	for flags, matched := range map[string]float64{
		"--exclude-cause " + cause: 1, "--where queue!=mail": 1, "--where args.customer!=7": 1, "--where args.customer!=9": 2,
		"--where queue!=sms": 2, "--where args.custmer=7": 0, "--cause 0badc0de": 0, "--kept=false": 2,
		"--where fingerprint!=" + tree.Fingerprint("mailbox full"): 1, "--where fingerprint!=" + tree.Fingerprint("other"): 2,
		"--where queue!=mail2": 2, "--until 6min": 2, "--until 1h30m": 2, "--since 6m": 0, "--where finished>now-6m": 0,
	} {
		assert.InDelta(t, matched, readJSON[map[string]any](f.runWords("dlq delete --dry-run --json " + flags))["matched"], 0, flags)
	}
	f.runWords("dlq list --until 6m --exclude-cause 0badc0de").ok()
	f.runWords("dlq retry --dry-run --until 6m --exclude-cause 0badc0de --where queue!=mial").ok()
	f.runWords("job cancel --where created<now-30m --dry-run").ok()

	f.runWords("dlq delete --yes --exclude-cause " + cause).ok()
	assert.Contains(t, f.runWords("dlq list").ok(), "mailbox full")
	assert.NotContains(t, f.runWords("dlq list").ok(), "gateway")
}

func TestGoRefusesToDestroyWithAnUnknownExclusion(t *testing.T) {
	t.Parallel()
	f, cause := newSparingFixture(t)
	letters, ctx, by := dlq.New(f.store), t.Context(), dlq.By{Actor: "ann", Reason: "gone"}
	mistyped := dlq.Filter{ExcludeCauses: []string{"0badc0de"}}
	_, err := letters.DeleteMatching(ctx, by, mistyped, nil)
	assert.ErrorIs(t, err, dlq.ErrBadFilter)
	_, err = letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: mistyped})
	assert.ErrorIs(t, err, dlq.ErrBadFilter)
	_, err = letters.Dismiss(ctx, by, dlq.Decision{Filter: mistyped})
	assert.ErrorIs(t, err, dlq.ErrBadFilter)
	_, err = letters.KeepMatching(ctx, by, false, mistyped, nil)
	assert.ErrorIs(t, err, dlq.ErrBadFilter)

	deleted, err := letters.DeleteMatching(ctx, by, dlq.Filter{ExcludeCauses: []string{cause}}, nil)
	require.NoError(t, err)
	assert.Equal(t, 1, deleted.Entries)
}
