package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
)

const editConflict = "urn:coppice:problem:edit-conflict"

func TestAnEditFromAnOldCopyIsAConflict(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, table, command, path, keys string }{
		{"live", "jobs", "job edit 1", "/jobs/edit", ""},
		{"dead", "dead_jobs", "dlq edit 1", "/dead-letters/edit", ""},
		{"encrypted", "dead_jobs", "dlq edit 1", "", "k:MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			const seen, first, second = `{"to":"a","cc":"b"}`, `{"to":"x","cc":"b"}`, `{"to":"a","cc":"y"}`
			f.insert(c.table, row{"id": 1, "args": seen})
			if c.keys != "" {
				f.env[app.KeysEnv] = c.keys
				f.run("encryption", "reencrypt", "--yes").ok()
			}
			edit := func(flags string) result { return f.runWords(c.command + " " + flags) }
			edit("--args " + first + " --from-args " + seen).ok()

			edit("--args "+second).fails(exitFailed, "would undo an earlier edit of")
			edit("--dry-run --args "+second).fails(exitFailed, "would undo an earlier edit of")
			edit("--set to=z --from-args "+seen).fails(exitFailed, "the args have changed")
			if c.path != "" {
				assert.Equal(t, editConflict, f.callAPI(c.path, `{"ids": [1], "args": `+second+`}`)["type"])
				assert.Equal(t, editConflict, f.callAPI(c.path, `{"ids": [1], "args": {"to":"z","cc":"b"}, "if_args": `+seen+`}`)["type"])
				assert.EqualValues(t, 0, f.callAPI(c.path, `{"ids": [1], "patch": {"cc":"b"}, "if_args": {"cc": "b", "to": "x"}}`)["changed"])
			}

			edit("--set cc=y --from-args " + first).ok()
			edit(`--args {"to":"x","cc":"z"}`).ok()
			edit("--args " + seen).ok()
			edit("--set to=x --set bcc=c").ok()
			edit("--args " + second + ` --from-args {"to":"x","cc":"b","bcc":"c"}`).ok()
		})
	}
}

func TestAConflictingEditRetriesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1, "args": `{"to":"a","cc":"b"}`})
	letters, by := dlq.New(f.store), dlq.By{Actor: "ann"}
	require.NoError(t, letters.Edit(t.Context(), by, 1, dlq.Edit{Patch: []byte(`{"to":"x"}`)}))
	stale := dlq.Edit{Args: []byte(`{"to":"a","cc":"y"}`)}
	assert.ErrorIs(t, letters.Edit(t.Context(), by, 1, stale), dlq.ErrEditConflict)
	_, err := letters.EditAndRetry(t.Context(), by, 1, stale, dlq.Options{})
	assert.ErrorIs(t, err, dlq.ErrEditConflict)
	f.runWords(`dlq edit 1 --retry --args {"to":"a","cc":"y"}`).fails(exitFailed, "edit of to;")
	assert.JSONEq(t, `{"to":"x","cc":"b"}`, f.runWords("dlq show 1 --args").ok())

	f.runWords("queue hide q").ok()
	guess := func(args string) any {
		return f.callAPI("/dead-letters/edit", `{"ids": [1], "args": 1, "if_args": `+args+`}`)["detail"]
	}
	assert.Equal(t, guess(`{}`), guess(`{"to":"x","cc":"b"}`), "hidden args cannot be guessed")
	f.runWords(`dlq edit 1 --retry --reveal --args {"to":"x","cc":"y"} --from-args {"to":"x","cc":"b"}`).ok()
}

func TestAnUpdateOfAScheduleAppliesToTheVersionThatWasSeen(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runWords(`schedule create digest --cron @daily --kind k --args {"to":"a","cc":"b"}`).ok()
	version := func() string {
		return readJSON[view.ScheduleDetail](f.runWords("schedule show digest --json")).Schedule.UpdatedAt.Format(time.RFC3339Nano)
	}
	seen := version()
	f.runWords("schedule pause digest").ok()
	f.runWords(`schedule update digest --args {"to":"x","cc":"b"} --if-updated-at ` + seen).ok()
	f.runWords(`schedule update digest --args {"to":"a","cc":"y"} --if-updated-at `+seen).fails(exitFailed, "has changed since it was read")
	update := func(version string) map[string]any {
		return f.callAPI("/schedules/digest", `{"job": {"kind": "other"}, "if_updated_at": "`+version+`"}`)
	}
	assert.Equal(t, editConflict, update(seen)["type"])
	assert.Equal(t, true, update(version())["changed"])
	assert.Equal(t, true, f.callAPI("/schedules/digest", `{"jitter": "5m"}`)["changed"])
}
