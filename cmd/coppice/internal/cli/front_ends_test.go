package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// frontEndCase is one request in the words of both front ends, on the jobs of newFrontEndFixture.
type frontEndCase struct {
	command    string
	path, body string
	want       string // fields of the result, as JSON; or the exit code and the type of problem
	audit      string // an action that it records; "": it records none
}

func frontEndCases() []frontEndCase {
	const retention = "/queues/mail/retention"
	return []frontEndCase{
		{"dlq retry 4 --only", "/dead-letters/retry", `{"ids": [4], "only": true}`, `{"jobs": 1}`, "restore"},
		{"dlq retry --tree 5", "/dead-letters/retry", `{"filter": {"tree": 5}}`, `{"matched": 2}`, "restore"},
		{"dlq retry --all --canary 1 --dry-run", "/dead-letters/retry", `{"filter": {"all": true}, "canary": {"trees": 1}, "dry_run": true}`, `{"jobs": 4}`, ""},
		{"dlq retry --until 2d --dry-run", "/dead-letters/plan", `{"filter": {"until": "2d"}}`, `{"matched": 2}`, ""},
		{"dlq retry 4 --rate 5 --spread 1m", "/dead-letters/retry", `{"ids": [4], "rate": 5, "spread": 60}`, "2 invalid-request", ""},
		{"dlq delete 20 5", "/dead-letters/delete", `{"ids": [20, 5]}`, `{"deleted": 1}`, "delete"},
		{"dlq delete --queue mail --kept=false", "/dead-letters/delete", `{"filter": {"queue": "mail", "kept": false}}`, `{"matched": 1}`, "delete"},
		{"dlq delete --where parent=7 --dry-run", "/dead-letters/delete", `{"filter": {"parent": 7}, "dry_run": true}`, `{"stalled": 1}`, ""},
		{"dlq delete --orphans=false", "/dead-letters/delete", `{"filter": {"orphans": false}, "as_of": "2001-01-01T00:00:00Z"}`, "2 empty-filter", ""},
		{"dlq delete --queue=", "/dead-letters/delete", `{"filter": {"queue": ""}}`, "2 invalid-filter", ""},
		{"dlq delete --since 1h --until 2h", "/dead-letters/delete", `{"filter": {"since": "1h", "until": "2h"}}`, "2 invalid-filter", ""},
		{"dlq keep --queue mail", "/dead-letters/keep", `{"filter": {"queue": "mail"}, "max_matched": 2}`, `{"changed": 1}`, "keep"},
		{"dlq keep 20 21 5 --dry-run", "/dead-letters/keep", `{"ids": [20, 21, 5], "dry_run": true}`, `{"matched": 2, "changed": 1}`, ""},
		{"dlq unkeep --all", "/dead-letters/unkeep", `{"filter": {"all": true}, "max_matched": 4}`, `{"changed": 1, "expired": 1}`, "unkeep"},
		{"dlq unkeep 21 --dry-run", "/dead-letters/unkeep", `{"ids": [21], "dry_run": true}`, `{"changed": 1, "expired": 1}`, ""},
		{"dlq edit --queue mail --priority 3", "/dead-letters/edit", `{"filter": {"queue": "mail"}, "priority": 3}`, `{"written": 2}`, "edit"},
		{`dlq edit --each {"20":{"a":1}} --retry --dry-run`, "/dead-letters/edit", `{"each": [{"id": 20, "patch": {"a": 1}}], "retry": {}, "dry_run": true}`, `{"changed": 1}`, ""},
		{"dlq dismiss 4 5 --why gone", "/dead-letters/dismiss", `{"ids": [4, 5], "reason": "gone"}`, `{"changed": 1, "finalizers": 1}`, "dismiss"},
		{"dlq dismiss --queue mail --dry-run", "/dead-letters/dismiss", `{"filter": {"queue": "mail"}, "dry_run": true}`, `{"changed": 2}`, ""},
		{"dlq dismiss 4 --why=", "/dead-letters/dismiss", `{"ids": [4], "reason": ""}`, "2 invalid-request", ""},
		{"dlq undismiss --queue old", "/dead-letters/undismiss", `{"filter": {"queue": "old"}}`, `{"changed": 1}`, "undismiss"},
		{"dlq undismiss --cause 3fa9c2d1", "/dead-letters/undismiss", `{"filter": {"cause": "3fa9c2d1"}}`, "2 invalid-request", ""},
		{"dlq delete --dismissed --all", "/dead-letters/dismissed/delete", `{"filter": {"all": true}}`, `{"changed": 1}`, "delete"},
		{"dlq complete 4 --result [1]", "/dead-letters/complete", `{"ids": [4], "result": [1]}`, `{"changed": 1}`, "complete"},
		{"dlq complete --queue mail --result null", "/dead-letters/complete", `{"filter": {"queue": "mail"}, "result": null}`, `{"changed": 2}`, "complete"},
		{"dlq complete 4", "/dead-letters/complete", `{"ids": [4]}`, "2 invalid-request", ""},
		{"dlq edit 20", "/dead-letters/edit", `{"ids": [20]}`, "2 invalid-request", ""},

		{"job cancel 5", "/jobs/5/cancel", `{}`, `{"changed": 1}`, "cancel"},
		{"job cancel 1 --dry-run", "/jobs/1/cancel", `{"dry_run": true}`, "2 job-has-children", ""},
		{"job cancel --queue media", "/jobs/cancel", `{"filter": {"queue": "media"}}`, "2 job-has-children", ""},
		{"job cancel 4", "/jobs/4/cancel", `{}`, "1 job-not-live", ""},
		{"job dead-letter 1 --below", "/jobs/1/dead-letter", `{"below": true}`, `{"stopping": 1}`, "dead_letter"},
		{"tree hold 5", "/trees/5/hold", `{}`, `{"tree": 1}`, "hold"},
		{"job hold 5 4 --dry-run", "/jobs/hold", `{"ids": [5, 4], "dry_run": true}`, `{"not_live": [4]}`, ""},
		{"job release 30", "/jobs/30/release", `{}`, `{"changed": 1}`, "release"},
		{"job run-now 30", "/jobs/30/run-now", `{}`, `{"changed": 1}`, "run_now"},
		{"job rescue 6", "/jobs/6/rescue", `{}`, `{"changed": 1}`, "rescue"},
		{"job seal 31", "/jobs/31/seal", `{}`, `{"changed": 1}`, "seal"},
		{"job priority 5 7", "/jobs/5/priority", `{"priority": 7}`, `{"changed": 1}`, "priority"},
		{"job priority --tree 5 7", "/jobs/priority", `{"filter": {"tree": 5}, "priority": 7}`, `{"matched": 4}`, "bulk_start"},

		{"job move 5 --to-kind new", "/jobs/5/move", `{"to_kind": "new"}`, `{"changed": 1}`, "move"},
		{"tree move 5 --to-queue new", "/trees/5/move", `{"to_queue": "new"}`, `{"changed": 3}`, "move"},
		{"job move --tree 5 --to-queue new", "/jobs/move", `{"filter": {"tree": 5}, "to_queue": "new"}`, `{"matched": 4}`, "move"},
		{"job move 1 --below --to-kind new", "/jobs/1/move", `{"below": true, "to_kind": "new"}`, "2 invalid-request", ""},
		{"job move 5", "/jobs/5/move", `{}`, "2 invalid-request", ""},
		{"dlq move --queue mail --to-kind new", "/dead-letters/edit", `{"filter": {"queue": "mail"}, "to_kind": "new"}`, `{"written": 2}`, "move"},
		{"dlq move 4 --to-queue mail", "/dead-letters/edit", `{"ids": [4], "to_queue": "mail"}`, "1 move-refused", ""},
		{"signal send --signal approve --dry-run", "/signals/send", `{"name": "approve", "dry_run": true}`, `{"matched": 0}`, ""},
		{"signal reject --signal=", "/signals/reject", `{"name": ""}`, "2 invalid-request", ""},

		{"tree rerun 40", "/trees/40/rerun", `{}`, `{"tree": 100, "repeated": 3}`, "rerun"},
		{"tree rerun 40 --from key:42", "/trees/40/rerun", `{"from": "key:42"}`, `{"from": 41, "reused": 1}`, "rerun"},
		{"tree rerun 40 --from id:42 --dry-run", "/trees/40/rerun", `{"from": "id:42", "dry_run": true}`, `{"from": 42}`, ""},
		{"tree rerun 40 --from 42", "/trees/40/rerun", `{"from": "42"}`, "1 rerun-refused", ""},
		{"tree rerun 40 --from=", "/trees/40/rerun", `{"from": ""}`, "2 invalid-request", ""},
		{"tree rerun --where parent=40 --from 42", "/trees/rerun", `{"where": ["parent=40"], "from": "42"}`, `{"jobs": 2, "matched": 1, "reused": 1}`, "rerun"},
		{"tree rerun 40 --skip 42", "/trees/40/rerun", `{"skip": ["42"]}`, `{"repeated": 2}`, "rerun"},
		{"tree rerun 40 --skip typo", "/trees/40/rerun", `{"skip": ["typo"]}`, "1 rerun-refused", ""},
		{"tree rerun 40 --skip=", "/trees/40/rerun", `{"skip": [""]}`, "2 invalid-request", ""},
		{"tree rerun --where parent=40 --skip 42", "/trees/rerun", `{"where": ["parent=40"], "skip": ["42"]}`, `{"skipped": 1}`, "rerun"},
		{"tree rerun 20 --replace", "/trees/20/rerun", `{"replace": true}`, `{"cancelled_dead_letters": 1}`, "rerun"},
		{"tree rerun 1", "/trees/1/rerun", `{}`, "1 rerun-refused", ""},

		{"queue fair mail", "/queues/mail/fair", `{"fair": true}`, `{"fair": true, "changed": true}`, "queue_fair"},
		{"queue fair mail --off", "/queues/mail/fair", `{"fair": false}`, `{"fair": false, "changed": false}`, ""},
		{"queue logs mail all", "/queues/mail/logs", `{"keep": "all"}`, `{"changed": true}`, "queue_logs"},
		{"queue logs mail failed", "/queues/mail/logs", `{"keep": "failed"}`, `{"changed": false}`, ""},
		{"queue logs mail some", "/queues/mail/logs", `{"keep": "some"}`, "2 invalid-request", ""},
		{"queue retention mail --history forever", retention, `{"history": "forever"}`, `{"history_retention_seconds": 315360000}`, "history_retention"},
		{"queue retention mail --history default", retention, `{"history": "default"}`, `{"history_default": true}`, "history_retention"},
		{"queue retention mail --dead 1min --dead-floor none", retention, `{"dead": "60s", "dead_floor": "none", "confirm": true}`, `{"expired": 1}`, "dead_floor"},
		{"queue retention mail --dead 0 --dead 2h --dry-run", retention, `{"dead": "2h", "dry_run": true}`, `{"expired": 1, "changed": true}`, ""},
		{"queue retention mail --dead 1min --history none", retention, `{"dead": "1min", "history": "none"}`, "1 below-retention-floor", ""},
		{"queue retention mail --archive required", retention, `{"archive": "required"}`, `{"archive": "required", "changed": true}`, "dead_archive"},
		{"queue retention mail --archive none", retention, `{"archive": "none"}`, `{"changed": false}`, ""},
		{"queue retention mail --archive /mnt", retention, `{"archive": "/mnt"}`, "2 invalid-request", ""},
		{"queue retention mail --dead none", retention, `{"dead": "none"}`, "2 invalid-request", ""},
	}
}

// newFrontEndFixture has the album tree, the old dead letters 20 and 21 (kept), the held job 30, the open job 31
// and the finished tree 40. Job 22 is dismissed.
func newFrontEndFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.addAlbumTree()
	f.addFinishedTree(row{"child_key": "42"}, row{})
	f.exec(`UPDATE {s}.dead_jobs SET failed_at = date_trunc('day', now())`)
	f.insert("dead_jobs", row{"id": 20, "queue": "mail", "failed_at": "2026-01-01"})
	f.insert("dead_jobs", row{"id": 21, "queue": "mail", "failed_at": "2026-01-01", "kept": true})
	f.insert("dead_jobs", row{"id": 22, "queue": "old", "failed_at": "2026-01-01"})
	f.run("dlq", "dismiss", "22", "--why", "test", "--yes", "--actor", "setup").ok()
	f.insert("jobs", row{"id": 30, "state": "scheduled", "run_at": "2999-01-01", "held": true})
	f.insert("jobs", row{"id": 31, "state": "waiting", "round": 1, "sealed": false})
	f.run("queue", "retention", "mail", "--dead", "1d", "--dead-floor", "1h", "--history", "9d", "--yes", "--actor", "setup").ok()
	return f
}

// callAPI posts to the API as the admin "ann".
func (f *fixture) callAPI(path, body string) map[string]any {
	f.t.Helper()
	handler, err := api.New(api.Config{
		Store: f.store, Context: f.t.Context(),
		Authenticator: api.AuthenticatorFunc(func(*http.Request) (api.Identity, error) {
			return api.Identity{Actor: "ann", Role: api.RoleAdmin}, nil
		}),
	})
	require.NoError(f.t, err)
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/api/v1"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	handler.ServeHTTP(w, r)
	return parseJSON[map[string]any](f.t, w.Body.String())
}

// effects returns what an operation may have changed, and the actions that "ann" has recorded.
func (f *fixture) effects() (state, audit []string) {
	f.t.Helper()
	require.NoError(f.t, f.Pool.QueryRow(f.t.Context(), strings.ReplaceAll(`SELECT ARRAY(
			SELECT (id, state, held, priority, queue, kind, args)::text FROM {s}.jobs
			UNION SELECT (id, state, kept, priority, queue, kind, args)::text FROM {s}.dead_jobs
			UNION SELECT (dead_retention, dead_floor, history_retention)::text FROM {s}.queues WHERE name = 'mail' ORDER BY 1),
		ARRAY(SELECT DISTINCT action FROM {s}.audit WHERE actor = 'ann' ORDER BY 1)`, "{s}", f.Schema)).Scan(&state, &audit))
	return state, audit
}

func TestFrontEndsAgreeWithoutChanges(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFrontEndFixture(t)
	before, _ := f.effects()
	for _, c := range frontEndCases() {
		if c.audit == "" {
			c.run(t, f, f)
			after, audit := f.effects()
			require.Equal(t, before, after, c.command)
			require.Empty(t, audit, c.command)
		}
	}
}

func TestFrontEndsMakeTheSameChanges(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, c := range slices.DeleteFunc(frontEndCases(), func(c frontEndCase) bool { return c.audit == "" }) {
		t.Run(c.command, func(t *testing.T) {
			t.Parallel()
			command, server := newFrontEndFixture(t), newFrontEndFixture(t)
			c.command += " --yes"
			c.run(t, command, server)
			state, audit := command.effects()
			serverState, serverAudit := server.effects()
			require.Equal(t, state, serverState)
			require.Equal(t, audit, serverAudit)
			require.Contains(t, audit, c.audit)
		})
	}
}

// run sends the case to both front ends, and compares their results.
func (c frontEndCase) run(t *testing.T, command, server *fixture) {
	t.Helper()
	ran, response := command.run(strings.Fields(c.command+" --json --actor ann")...), server.callAPI(c.path, c.body)
	if problem, failed := response["type"].(string); failed || ran.code != 0 {
		got := fmt.Sprintf("%d %s", ran.code, strings.TrimPrefix(problem, "urn:coppice:problem:"))
		assert.Equal(t, c.want, got, "%s\n%s%v", c.command, ran.err, response)
		return
	}
	ran.out = regexp.MustCompile(` \(see coppice .*?\)`).ReplaceAllString(ran.out, "") // only the command line suggests commands
	printed, want := readJSON[map[string]any](ran), parseJSON[map[string]any](t, c.want)
	assert.Subset(t, printed, want, c.command)
	assert.Subset(t, response, want, c.command)
	if b, started := response["bulk"].(map[string]any); started { // the API does not wait for its end
		_, err := bulk.Run(t.Context(), pgdb.Of(server.store), dlqtype.BulkID(b["id"].(float64)), nil)
		require.NoError(t, err)
		return
	}
	delete(response, "as_of")
	delete(response, "requeued")
	assert.Equal(t, printed, response, c.command)
}

func TestAFalseSwitchIsNeverIgnoredSilently(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFrontEndFixture(t)
	for _, c := range []struct{ command, path, field, more string }{
		{"job hold", "/jobs/hold", "held", `, "dry_run": true, "below": true`},
		{"tree hold", "/trees/hold", "stalled", `, "dry_run": true`},
		{"dlq retry", "/dead-letters/retry", "orphans", `, "dry_run": true`},
		{"dlq retry", "/dead-letters/plan", "orphans", ""},
		{"", "/dead-letters/plan", "roots", `, "quick": true`},
		{"dlq keep", "/dead-letters/keep", "orphans", ""},
		{"dlq edit --priority 1", "/dead-letters/edit", "orphans", `, "priority": 1`},
	} {
		if flag := "--" + c.field + "=false"; c.command != "" {
			assert.Contains(t, f.run(strings.Fields(c.command+" --all --dry-run "+flag)...).err, flag+" is no")
		}
		all := f.callAPI(c.path, `{"filter": {"all": true}`+c.more+"}")
		got := f.callAPI(c.path, fmt.Sprintf(`{"filter": {"all": true, %q: false}%s}`, c.field, c.more))
		assert.Equal(t, all["matched"], got["matched"], c.path)
		assert.NotContains(t, all, "filter_warnings")
		assert.Contains(t, fmt.Sprint(got["filter_warnings"]), `"`+c.field+`": false is no condition`, c.path)
	}
}

func TestAConfirmedRetentionPurgesNoMoreThanItCounted(t *testing.T) {
	t.Parallel()
	f := newFrontEndFixture(t)
	f.terminal, f.stdin, f.beforeRead = true, "y\n", func() { f.exec(`UPDATE {s}.dead_jobs SET kept = false`) }
	f.run("queue", "retention", "mail", "--dead", "2h").fails(1, "2 match now, more than the 1 confirmed")
	require.Contains(t, f.run("queue", "retention", "mail").ok(), "1d")
}

func TestReaperRetentionHasADryRun(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	dry := f.run("reaper", "retention", "--keep-audit", "2d", "--dry-run")
	require.Contains(t, dry.ok(), "2d")
	require.Contains(t, dry.err, "would permanently delete audit rows")
	require.NotContains(t, f.run("reaper", "retention").ok(), "2d")
}
