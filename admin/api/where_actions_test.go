package api_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestWhereKeepsToTheQueuesOfTheCaller(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.DB.Pool.Exec(t.Context(), `WITH each AS (
			SELECT row_number() OVER () AS id, queue, args::json FROM unnest('{mail,payroll}'::text[]) queue,
				unnest(ARRAY['{"site":7}', '{"site":8}', '["coppice.encrypted",1,"key","AAAA"]']) args
		), live AS (
			INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, round) SELECT id, id, 'ready', 'k', queue, args, 1 FROM each
		)
		INSERT INTO coppice.dead_jobs (id, root_id, state, reason, kind, queue, args)
		SELECT id + 10, id + 10, 'dead', 'fatal', 'k', queue, args FROM each;
		INSERT INTO coppice.dead_jobs (id, root_id, parent_id, dead, state, reason, kind, queue, args, error) VALUES
			(21, 21, NULL, 1, 'dead', 'fatal', 'k', 'payroll', '{"salary":5}', 'overpaid'),
			(22, 21, 21, 0, 'dead', 'fail_fast', 'k', 'mail', '{}', 'job 21 died in queue "payroll": overpaid');
		SELECT setval('coppice.job_ids', 100)`)
	require.NoError(t, err)
	mail := f.as(api.RoleAdmin, "mail")
	for queues, caller := range map[int]*fixture{1: mail, 2: f} {
		for _, list := range []string{"/jobs?", "/trees?", "/dead-letters?", "/dead-letters/groups?", "/dead-letters/causes?quick=true&"} {
			assert.EqualValues(t, queues, decode[object](caller.get(list + "where=args.site%3D7"))["unevaluated"], list)
		}
		for _, action := range []string{"/jobs/cancel", "/trees/cancel", "/dead-letters/retry"} {
			plan := decode[object](caller.post(action, object{"dry_run": true, "filter": object{"where": "args.site=7"}}))
			assert.EqualValues(t, queues, plan["matched"], action)
			assert.EqualValues(t, queues, plan["unevaluated"], action)
		}
	}
	for _, foreign := range []string{"root.args.salary%3D5", "error~overpaid"} {
		assert.Len(t, decode[view.DeadLetterPage](f.get("/dead-letters?where="+foreign)).Letters, 2, foreign)
		assert.Empty(t, decode[view.DeadLetterPage](mail.get("/dead-letters?where="+foreign)).Letters, foreign)
	}
	f.get("/jobs?where=arg.site%3D7").requireProblem(http.StatusUnprocessableEntity, "invalid-filter")
}
