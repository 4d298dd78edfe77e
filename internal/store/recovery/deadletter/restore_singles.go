package deadletter

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// restoreSinglesSQL is restoreSQL and its audit for dead letters without parent or children, which is what most outages
// leave. They have no finalizer to suspend, and lose their dedup keys in the same way. It locks and moves the given rows by their
// ctids, in id order, and returns how many jobs it moved in each queue, and how many keys it dropped in all. A row that has changed
// since it was looked up is not inserted, though it may be deleted, so the caller must roll back unless every job is counted.
// Jobs of one queue share their audit rows ([jobsql.SharedRestoresOf]). id + 0 keeps the planner from choosing dead_jobs_pkey.
var restoreSinglesSQL = sync.OnceValue(func() statement {
	return named(`WITH deleted AS (
	DELETE FROM {s}.dead_jobs d USING (SELECT unnest(@ids::bigint[]) AS id, unnest(@versions::bigint[]) AS seq, unnest(@ctids::tid[]) AS tid) u
	WHERE d.ctid = u.tid AND d.id + 0 = u.id AND d.claim_seq = u.seq
	RETURNING d.ctid AS tid, d.id, d.queue, d.dropped_key, d.once_key, d.created_at, d.deadline_at,
		CASE WHEN ` + jobsql.HasRelatives + ` THEN d.id END AS apart
), ` + jobsql.SaveDeadlines("deleted") + `, ` + keepCompletionsSQL + `, restored AS (
	INSERT INTO {s}.jobs (` + jobsql.JobColumns + `, dropped_key, dedup_ms, judged, state)
	SELECT ` + jobsql.RestartedColumns(map[string]string{
		"run_at":     `CASE WHEN @delay_us::bigint > 0 THEN statement_timestamp() + @delay_us::bigint * interval '1 microsecond' ELSE now() END`,
		"priority":   `coalesce(@priority::smallint, p.priority)`,
		"bulk_id":    `@bulk_id::bigint`,
		"restores":   restoreCountExpr,
		"stalled_at": `NULL`,
		"held":       `false`,
		"hold_below": `false`,
		"effect":     `NULL`,
	}) + `, ` + rememberedKey + `, @monitored::boolean, CASE WHEN @delay_us::bigint > 0 THEN 'scheduled' ELSE 'ready' END
	FROM {s}.dead_jobs p WHERE p.ctid = ANY (ARRAY(SELECT tid FROM deleted))
	RETURNING queue
), audited AS (
	INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
	SELECT id, NULL, 'drop_keys', queue, @actor::text, @reason::text,
		json_build_object('keys', json_build_array(json_build_object('job', id, 'key', dropped_key)))
	FROM deleted WHERE dropped_key IS NOT NULL
	UNION ALL
	SELECT only_id, only_id, 'restore', queue, @actor::text, @reason::text, concat('{"jobs":', cardinality(ids),
		CASE WHEN keyed THEN ',"keys":' || cardinality(ids) END, CASE WHEN only_id IS NULL THEN ',"ids":' || to_json(ids) END, @rest_of_detail::text)::json
	FROM (SELECT queue, dropped_key IS NOT NULL AS keyed, array_agg(id ORDER BY id) AS all_ids FROM deleted GROUP BY queue, keyed, apart) alike
	CROSS JOIN LATERAL generate_series(1, cardinality(all_ids), ` + jobsql.MaxSharedRestores + `) AS first
	CROSS JOIN LATERAL (SELECT all_ids[first : first + ` + jobsql.MaxSharedRestores + ` - 1] AS ids OFFSET 0) part
	CROSS JOIN LATERAL (SELECT CASE WHEN cardinality(ids) = 1 THEN ids[1] END AS only_id) one
)
SELECT queue, count(*), (SELECT count(dropped_key) FROM deleted) FROM restored GROUP BY queue`)
})

// allowsSingles reports whether moveSingles supports the options.
func (o *RestoreOptions) allowsSingles() bool {
	return !o.Only && !o.skips() && o.Spread == 0 && o.edit == nil
}

// moveSingles restores trees that are one job each.
func (r *restorer) moveSingles(ctx context.Context, roots []int64) error {
	detail, err := r.o.encodeAudit(r.o.auditDetail("", 0, 0, 0))
	if err != nil {
		return err
	}
	ids := slices.Clone(roots)
	slices.Sort(ids)
	out := r.out
	infos := pgdb.Column(ids, func(id int64) entryInfo { return r.entries.info[id] })
	var queue string
	var jobs int
	read := pgdb.ScanEach([]any{&queue, &jobs, &out.Keys}, func() { out.Woken, out.Jobs = append(out.Woken, queue), out.Jobs+jobs })
	err = restoreSinglesSQL().query(ctx, r.db, r.tx, read, r.requestParams(), params{
		"ids":            ids,
		"versions":       pgdb.Column(infos, func(at entryInfo) int64 { return at.seq }),
		"ctids":          pgtype.FlatArray[pgtype.TID](pgdb.Column(infos, func(at entryInfo) pgtype.TID { return jobsql.TID(at.tid) })),
		"rest_of_detail": strings.TrimPrefix(string(detail), `{"jobs":0`), // the statement supplies the counts
	})
	if err != nil || out.Jobs != len(ids) {
		return cmp.Or(err, pgdb.ErrTreeChanged)
	}
	slices.Sort(out.Woken)
	out.Roots, out.Trees, out.Entries = treeIDs(ids), len(ids), len(ids)
	return nil
}
