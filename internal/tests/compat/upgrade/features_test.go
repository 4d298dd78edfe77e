package upgrade_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// seeded is what the users of a seeded database know. Jobs are named by their IDs.
type seeded struct {
	Results                  map[string]string // the right result of each root
	Unapproved               []string
	Imports                  map[string]string // by queue
	Admin, Operator, Revoked string            // tokens
	Cookie                   string
	RemoteJob, Worker, Claim string
	RetryBulk, ReleaseBulk   string
}

const (
	reportResult = "134"
	remoteJob    = `{"kind": "resize", "queue": "remote"}`
	remoteWorker = `{"queues": ["remote"], "kinds": ["resize"], "lease": "1h"}`
	approval     = `{"kind": "sum", "children": [{"kind": "coppice.signal", "wait_for": {"name": "approve"}}]}`
)

func (s site) importRows() string {
	s.t.Helper()
	return s.output(`{"Value": 1}`+"\n"+`{"Value": 2, "Fault": "dies"}`+"\n", s.bin.coppice,
		"tree", "insert", "--each", "-", "--format", "jsonl", "--kind", "item", "--parent-kind", "sum", "--queue", s.queue)
}

// seedFeatures leaves every kind of state that 0.2.0 added, as after a crash of all workers in an outage.
func seedFeatures(s site) seeded {
	k := seeded{Results: map[string]string{}, Imports: map[string]string{}}
	unapproved := func(id, result string) string {
		k.Results[id], k.Unapproved = result, append(k.Unapproved, id)
		return id
	}
	for _, queue := range []string{plain, encrypted, "remote", "mail", "leap"} {
		s.coppice("queue retention --yes --dead forever --history 3650d", queue)
	}
	var services []*process
	for _, s := range []site{s, s.in(encrypted)} {
		services = append(services, s.service("outage"))
		for _, args := range []string{`{}`, `{"Dies": "square 2"}`, `{"Hangs": "spread"}`} {
			unapproved(s.report(args), reportResult)
		}
		for _, args := range []string{`{}`, `{"Dies": "list"}`, `{"Dies": "publish"}`} {
			id := s.report(args)
			k.Results[id] = reportResult
			s.approve(id)
		}
		k.Imports[s.queue] = s.importRows()
		k.Results[k.Imports[s.queue]] = "3"
		s.await(1, `schedules WHERE name = '`+s.queue+`'`)
		s.coppice("schedule trigger --yes", s.queue)
	}
	s.await(2, `schedule_runs WHERE job_id IS NOT NULL`)
	for _, id := range list[string](s.t, s.db.Pool, `SELECT job_id::text FROM coppice.schedule_runs`) {
		unapproved(id, reportResult)
	}
	for _, args := range []string{`{"Hangs": "square 3"}`, `{"Dies": "sum"}`, `{"Dies": "spread"}`, `{"Dies": "double 1"}`} {
		unapproved(s.report(args), reportResult)
	}
	unapproved(s.insert(`{"kind": "report", "args": {"Dies": "list"}, "expect": ["approve"], "on_dead": "fail"}`), reportResult)
	unapproved(s.insert(approval), "100")
	rejected := []string{unapproved(s.insert(approval), "100"), unapproved(s.report(`{}`), reportResult)}
	unapproved(s.insert(`{"kind": "sum", "children": [{"kind": "coppice.signal", "wait_for": {"name": "approve", "timeout": 1}}]}`), "100")
	s.coppice("impact set shop blocking")
	k.Results[list[string](s.t, s.db.Pool, `SELECT coppice.insert_tree('{"kind": "sum", "max_running": 1, "subject": "user:7", "origin": "shop",
		"children": [{"kind": "item", "args": {"Value": 1, "Fault": "hangs"}}, {"kind": "item", "args": {"Value": 2}}]}')::text`)[0]] = "3"

	// No worker runs the first job of the backfill, and its other two ticks wait for it.
	s.coppice("schedule create daily --yes --cron @daily --zone Europe/Berlin --start 2100-01-01 --paused --kind item")
	s.coppice("schedule create leap --yes --missed skip --overlap queue --kind mail --queue leap --cron", "0 0 29 2 *")
	s.coppice("schedule backfill leap --yes --from 2016-01-01 --to 2025-01-01")
	s.await(1, `jobs WHERE queue = 'leap'`)
	s.await(4, `jobs WHERE progress = 0.5`)
	s.await(1, `dead_jobs WHERE reason = 'signal_timeout'`)
	s.await(0, `jobs WHERE closing IS NOT NULL OR state IN ('ready', 'running') AND progress IS DISTINCT FROM 0.5 AND NOT parked AND queue <> 'leap'`)
	for _, id := range rejected {
		s.coppice("signal reject --yes", id, "approve")
	}
	for _, p := range services {
		require.NoError(s.t, p.Process.Kill())
		require.Error(s.t, p.Wait())
		assert.NotContains(s.t, p.out.String(), "SQLSTATE")
	}
	s.exec(`UPDATE coppice.workers SET expires_at = now() + interval '1 hour'`) // no rescue before the end
	s.coppice("reaper run")
	unapproved(s.report(`{}`), reportResult) // a run that has not begun
	seedAPI(s, &k)

	for range 2 {
		id := s.insert(`{"kind": "item", "args": {"Value": 5}, "tags": ["held"]}`)
		k.Results[id] = "5"
		s.coppice("job hold --yes", id)
	}
	s.coppice("job release --tag held --rate 10 --no-wait --yes")
	k.ReleaseBulk = list[string](s.t, s.db.Pool, `SELECT id::text FROM coppice.job_bulks`)[0]
	s.coppice("bulk pause", k.ReleaseBulk)

	// A dump must stay valid for years. A later seal_by marks a blocked job, and must stay.
	s.exec(`UPDATE coppice.idempotency_keys SET expires_at = '2100-01-01'; UPDATE coppice.api_sessions SET expires_at = '2100-01-01';
		UPDATE coppice.workers SET expires_at = '2100-01-01'; UPDATE coppice.jobs SET seal_by = '2100-01-01' WHERE seal_by < '2100-01-01'`)
	return k
}

// seedAPI leaves tokens, a session, an idempotency key, a token's bulk retry, and a remote worker with an unacknowledged claim.
func seedAPI(s site, k *seeded) {
	k.Admin, k.Revoked = s.coppice("token create admin --role admin"), s.coppice("token create revoked")
	k.Operator = s.coppice("token create operator --role operator --queue mail")
	s.coppice("token revoke revoked")
	for range 3 {
		id := s.insert(`{"kind": "mail", "queue": "mail", "args": 7, "subject": "user:8"}`)
		k.Results[id] = "7"
		s.coppice("job dead-letter --yes", id)
	}
	api, admin := s.serve(), bearer(k.Admin)
	k.Cookie = api.call(http.StatusOK, "POST /session", "", admin).cookie
	k.RemoteJob = api.call(http.StatusOK, "POST /jobs", remoteJob, admin, "Idempotency-Key: k").ID.String()
	k.Results[k.RemoteJob] = "512"
	k.Worker = api.call(http.StatusOK, "POST /workers", remoteWorker, admin).Worker
	k.Claim = api.claim(k.Worker, k.Admin)
	const retry = `{"filter": {"queue": ["mail"], "subject": ["user:8"]}, "canary": {"trees": 1, "within": "3650d"}}`
	k.RetryBulk = api.call(http.StatusOK, "POST /dead-letters/retry", retry, bearer(k.Operator)).Bulk.ID.String()
	s.await(1, `jobs WHERE queue = 'mail'`) // the canary, which no worker runs
	api.stop()
	s.coppice("bulk pause", k.RetryBulk)
}

// requireEveryFeature keeps a seeded database from passing because it has too little in it.
func requireEveryFeature(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	const secret = `::text LIKE '%coppice.encrypted%'`
	for _, rows := range []string{
		`jobs WHERE kind = 'coppice.signal'`, `history WHERE kind = 'coppice.signal'`, `dead_jobs WHERE reason = 'rejected'`,
		`dead_jobs WHERE reason = 'signal_timeout'`, `jobs WHERE meta::text LIKE '%coppice.early.%'`,
		`jobs WHERE kind = 'report' AND round = 0`, `jobs WHERE kind = 'report.spread' AND state = 'running'`,
		`jobs WHERE kind = 'report.total' AND NOT sealed`, `dead_jobs WHERE kind = 'report'`, `dead_jobs WHERE kind = 'report.square'`,
		`dead_jobs WHERE kind = 'report.sum'`, `dead_jobs WHERE kind = 'report.publish'`, `history WHERE kind = 'report'`,
		`jobs WHERE args` + secret, `jobs WHERE checkpoint` + secret, `jobs WHERE meta` + secret, `dead_jobs WHERE args` + secret,
		`results WHERE value` + secret, `history WHERE result` + secret, `schedules WHERE job` + secret,
		`schedules WHERE owner IS NOT NULL`, `schedules WHERE paused_at IS NOT NULL`, `schedules WHERE backfill IS NOT NULL`, `schedule_runs`,
		`jobs WHERE tree_limit = 1 AND parked`, `origins`, `queue_stats`, `idempotency_keys`, `api_sessions`,
		`api_tokens WHERE queues IS NOT NULL`, `api_tokens WHERE revoked_at IS NOT NULL`, `workers WHERE claim_ids IS NOT NULL`,
		`bulks WHERE owner IS NOT NULL AND state = 'paused'`, `bulk_outcomes`, `job_bulks WHERE state = 'paused'`,
	} {
		assert.Positive(t, count(t, pool, rows), rows)
	}
}

// finishFeatures does what the users and operators of a seeded database would, and checks every result.
func finishFeatures(s site, k seeded) {
	t, pool := s.t, s.db.Pool
	api, admin := s.serve(), bearer(k.Admin)
	api.call(http.StatusUnauthorized, "GET /queues", "", bearer(k.Revoked))
	api.call(http.StatusForbidden, "POST /queues/default/pause", "{}", bearer(k.Operator))
	api.call(http.StatusOK, "GET /bulks/"+k.RetryBulk, "", bearer(k.Operator))
	for _, path := range []string{"status", "stats", "queues", "trees", "dead-letters", "signals", "schedules/leap", "bulks", "workers", "audit", "reaper"} {
		api.call(http.StatusOK, "GET /"+path, "", "Cookie: "+k.Cookie)
	}
	assert.Equal(t, k.RemoteJob, api.call(http.StatusOK, "POST /jobs", remoteJob, admin, "Idempotency-Key: k").ID.String())
	api.call(http.StatusGone, "POST /workers/"+k.Worker+"/claim", `{"limit": 1}`, admin) // the migration has shut it out
	eventually(t, "its job is rescued and due", func() bool {
		s.coppice("reaper run")
		return count(t, pool, `jobs WHERE id = `+k.RemoteJob+` AND state <> 'running' AND run_at <= now()`) == 1
	})
	worker := api.call(http.StatusOK, "POST /workers", remoteWorker, admin).Worker
	claim := api.claim(worker, k.Admin)
	assert.NotEqual(t, k.Claim, claim)
	api.call(http.StatusOK, "POST /workers/"+worker+"/settle",
		fmt.Sprintf(`{"outcomes": [{"id": %s, "claim": %s, "outcome": "complete", "result": 512}]}`, k.RemoteJob, claim), admin)
	api.stop()
	assert.Contains(t, s.coppice("impact show user:7 --json"), `"blocking"`)
	for queue, id := range k.Imports {
		require.Equal(t, id, s.in(queue).importRows(), "a repeated import finds its tree")
	}

	keyed := s.in(encrypted)
	running := []*process{s.service("work"), keyed.service("work"), start(t, keyed.command(s.bin.coppice, "work", "--kind", "mail", "--", "cat"))}
	for _, id := range []string{k.RetryBulk, k.ReleaseBulk} {
		s.coppice("bulk resume", id)
		s.coppice("bulk watch", id)
	}
	s.coppice("dlq retry --yes --queue default --queue encrypted")
	for _, id := range k.Unapproved {
		s.in(s.value(`queue FROM coppice.jobs WHERE id = ` + id)).approve(id) // an encrypted run's signal needs the key
	}
	for id, want := range k.Results {
		assert.Equal(t, want, keyed.coppice("tree wait --timeout 2m", id), "the result of job %s", id)
	}
	s.await(3, `history WHERE queue = 'leap' AND state = 'completed'`) // the backfill
	s.await(0, `jobs`)
	s.coppice("reaper run --drain")
	s.coppice("doctor")
	for _, p := range running {
		assert.NotContains(t, p.stop(t), "SQLSTATE")
	}
	assert.Empty(t, list[string](t, pool, `SELECT error FROM coppice.dead_jobs`))
	assert.Equal(t, []int{13}, list[int](t, pool, `SELECT DISTINCT count(*) FROM coppice.history
		WHERE root_id IN (SELECT id FROM coppice.history WHERE kind = 'report') GROUP BY root_id`), "the jobs of each run")
}
