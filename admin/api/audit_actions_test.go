package api_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

type auditActions struct {
	Actions []view.AuditAction
	Next    string
}

func TestAuditActionsShowABulkOperationAsOneEntry(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	assert.Contains(t, f.get("/audit/actions").body, `"actions":[]`)
	decode[object](f.post("/queues/mail/pause", object{}))
	f.InsertDead(f.Worker(), 30)
	retry := f.MustStartBulk(storetest.RetryAll())
	f.RunBulk(retry.ID)
	decode[object](f.post("/queues/mail/resume", object{}))

	all := decode[auditActions](f.get("/audit/actions"))
	require.Len(t, all.Actions, 3)
	assert.Empty(t, all.Next)
	entry := all.Actions[1]
	assert.Equal(t, []any{retry.ID, "bulk_start", 1, false}, []any{entry.Bulk, entry.Row.Action, entry.Counts["restore"], entry.More})

	// Every row is counted on exactly one page, and the parts of the operation share a key.
	keys := map[string]bool{}
	rows := 0
	for cursor, more := "", true; more; more = cursor != "" {
		page := decode[auditActions](f.get("/audit/actions?limit=1&cursor=" + cursor))
		for _, action := range page.Actions {
			keys[action.Key] = true
			for _, n := range action.Counts {
				rows += n
			}
		}
		cursor = page.Next
	}
	assert.Len(t, keys, 3)
	assert.Equal(t, f.QueryInt(`SELECT count(*) FROM coppice.audit`), rows)

	assert.Len(t, decode[auditActions](f.get("/audit/actions?action=queue_resume")).Actions, 1)
	f.as(api.RoleViewer, "mail").get("/audit/actions").requireProblem(403, "outside-queues")
	for _, query := range []string{"since=yesterday", "cursor=x", "limit=x", "job=x", "after=0"} {
		assert.Equal(t, 422, f.get("/audit/actions?"+query).status, query)
	}
}
