package downstream

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	// mentionsSQL lists the schedules that may need one of the schedules $1. It reads all schedules.
	mentionsSQL = `SELECT name FROM (SELECT name, job::text FROM {s}.schedules WHERE removed_at IS NULL OFFSET 0) c
		WHERE strpos(job, '"needs"') > 0 AND EXISTS (SELECT FROM unnest($1::text[]) AS u(name) WHERE strpos(job, to_json(u.name)::text) > 0)`

	// ranWithoutSQL takes the latest period that begins no later than u, and returns it if its step $5 completed without a need of the
	// schedule $6 and step $7. It uses the primary keys.
	ranWithoutSQL = `SELECT u.n, p.value, p.root_id FROM ` + keysSQL + ` CROSS JOIN LATERAL (
			SELECT * FROM {s}.periods WHERE schedule = u.schedule AND starts_at <= u.starts_at ORDER BY starts_at DESC LIMIT 1) p
		WHERE (SELECT true FROM {s}.period_steps s WHERE root_id = p.root_id AND name = ($5::text[])[u.n] AND state = 'completed'
			AND (SELECT true FROM {s}.need_edges WHERE job_id = s.job_id
				AND (upstream = ($6::text[])[u.n] AND step = ($7::text[])[u.n]) IS TRUE LIMIT 1) IS NULL LIMIT 1)`

	newNeedWarning = "steps that ran before they had their present needs are not repeated; backfill their periods with the option rerun"
)

// unlinkedNeed is a declared need of repeated work that no step is recorded to have used.
type unlinkedNeed struct {
	at   key // the schedule that declares it, with the period of the repeated work
	step string
	need tree.Need
}

// warnOfNewNeeds names the steps that the search could not reach, because their runs are older than their needs. It examines one period
// for each repeated one.
func (p *planner) warnOfNewNeeds(ctx context.Context) error {
	unlinked, err := p.findUnlinked(ctx)
	if err != nil || unlinked == nil {
		return err
	}
	args := append(keyArgs(pgdb.Column(unlinked, func(u unlinkedNeed) key { return u.at })),
		pgdb.Column(unlinked, func(u unlinkedNeed) string { return u.step }),
		pgdb.Column(unlinked, func(u unlinkedNeed) string { return u.need.Schedule }),
		pgdb.Column(unlinked, func(u unlinkedNeed) string { return u.need.Step }))
	var n int
	var value string
	var root tree.ID
	return pgdb.QueryTx(ctx, p.tx, p.db.SQL(ranWithoutSQL), args, pgdb.ScanEach([]any{&n, &value, &root}, func() {
		u := unlinked[n-1]
		if !slices.ContainsFunc(p.reached, func(r *run) bool { return r.root == root && r.runsStep(u.step) }) {
			p.warnings[newNeedWarning] = append(p.warnings[newNeedWarning], u.at.schedule+":"+u.step+" "+value)
		}
	}))
}

func (p *planner) findUnlinked(ctx context.Context) (found []unlinkedNeed, _ error) {
	reached := map[string][]*run{}
	for _, r := range p.reached {
		reached[r.schedule] = append(reached[r.schedule], r)
	}
	upstreams := pgdb.SortedUnique(pgdb.Column(p.reached, func(r *run) string { return r.schedule }))
	var names []string
	var next string
	err := pgdb.QueryTx(ctx, p.tx, p.db.SQL(mentionsSQL), []any{upstreams}, pgdb.ScanEach([]any{&next}, func() { names = append(names, next) }))
	if err != nil {
		return nil, err
	}
	if err := p.readDefinitions(ctx, names); err != nil {
		return nil, err
	}
	for _, name := range pgdb.Without(names, func(name string) bool { return p.definitions[name] == nil }) {
		for _, spec := range p.definitions[name].steps {
			isLinked := func(u user) bool { return u.schedule == name && u.step == nameOf(spec) }
			for _, need := range spec.Needs() {
				for _, r := range reached[need.Schedule] {
					if r.runsStep(need.Step) && !slices.ContainsFunc(r.users[need.Step], isLinked) {
						found = append(found, unlinkedNeed{key{name, r.Key}, nameOf(spec), need})
					}
				}
			}
		}
	}
	return found, nil
}

// runsStep reports whether the plan runs the step with the name, or any step if that is empty.
func (r *run) runsStep(name string) bool {
	return r.repeats && (name == "" || slices.ContainsFunc(r.byName[name], (*step).runs))
}
