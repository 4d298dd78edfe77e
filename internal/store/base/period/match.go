package period

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// DefaultField is the field of a param's encrypted default.
func DefaultField(param string) payload.Field {
	return payload.Field{Type: "default of a param", Name: param}
}

// Schedule is the part of a definition that decides the periods of runs that are started by hand.
type Schedule struct {
	Name   string
	Cron   *cron.Schedule
	Params []params.Param // as they are stored
	Now    time.Time      // from which the defaults count
}

// Match returns the period of a run with the given params. Unless the other params are those of its tick, it has only a value.
// If several ticks share the value, the run makes up the first missing one, or else repeats the latest.
func (s Schedule) Match(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, given map[string]string) (Period, error) {
	p := s.match(db.Cipher(), given)
	if p.Kind == "" || p.Kind == ByTick {
		return p, nil
	}
	records, err := List(ctx, db, tx, Query{Schedule: s.Name, Kind: p.Kind, From: p.Start, To: p.Start})
	for _, r := range records {
		if p.Position = r.Position; r.Missing && !r.State.Live() {
			break
		}
	}
	return p, err
}

func (s Schedule) match(cipher payload.Cipher, given map[string]string) Period {
	declared := slices.Clone(s.Params)
	for i, p := range declared {
		if p.Default == nil {
			continue
		}
		if plain, err := cipher.Decrypt(DefaultField(p.Name), []byte(*p.Default)); err == nil {
			declared[i].Default = new(string(plain))
		}
	}
	calendar := NewCalendar(s.Cron, declared)
	at := s.Now
	values, err := params.Resolve(declared, given, at.In(s.Cron.Location()))
	if err != nil {
		return Period{}
	}
	p := calendar.At(at)
	own := map[string]string{}
	if name := calendar.Param(); name != "" && values[name] != p.Value {
		own[name] = values[name]
		if p, err = calendar.Parse(values[name]); err != nil {
			return Period{}
		}
		at = p.Tick
	}
	if usual, err := params.Resolve(declared, own, at.In(s.Cron.Location())); err != nil || !maps.Equal(usual, values) {
		return Period{Value: p.Value}
	}
	p.Tick = s.Now
	return p
}

// paramsIn returns the values that the args of a root have for the params, or nil if they cannot be read.
func (s Schedule) paramsIn(cipher payload.Cipher, kind string, args []byte) map[string]string {
	var fields map[string]any
	if cipher.Decode(payload.Args(kind), args, &fields) != nil {
		return nil
	}
	values := map[string]string{}
	for _, p := range s.Params {
		if field, ok := fields[p.Name]; ok {
			if values[p.Name], ok = field.(string); !ok {
				return nil
			}
		}
	}
	return values
}

// schedulesSQL reads schedules_pkey, without locks. The rest of a condition follows it.
const schedulesSQL = `SELECT name, cron, zone, params::text, now() + clock_offset_us * interval '1 microsecond' FROM {s}.schedules
	WHERE name > '' AND params IS NOT NULL AND `

// readSchedules returns the schedules that meet a condition and have a date or time param, if this host knows their zones.
func readSchedules(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, condition string, args ...any) (all []Schedule, err error) {
	var name, expression, zone, declared string
	var now time.Time
	err = pgdb.QueryTx(ctx, tx, db.SQL(schedulesSQL+condition), args, pgdb.ScanEach([]any{&name, &expression, &zone, &declared, &now}, func() {
		parsed, err := cron.Parse(expression, zone)
		s := Schedule{Name: name, Cron: parsed, Now: now}
		if err == nil && json.Unmarshal([]byte(declared), &s.Params) == nil && KindOf(s.Params) != ByTick {
			all = append(all, s)
		}
	}))
	return all, err
}

// mayRecordSQL reads the catalog. A role that may only insert jobs must still be able to.
const mayRecordSQL = `SELECT bool_and(has_table_privilege(to_regclass(format('%I.%I', {name}, t)), p)) IS TRUE AND count(to_regclass(
		format('%I.%I', {name}, t))) = count(*)
	FROM (VALUES ('schedules', 'SELECT'), ('periods', 'SELECT'), ('period_runs', 'SELECT'), ('period_runs', 'INSERT'), ('period_runs', 'UPDATE'),
		('period_changes', 'INSERT')) AS needed(t, p)`

// OfInsert returns the run, without its ID, that the root of a pipeline file would be. It has no kind if the tree is no run of a
// period, and no schedule if its params name none. Of several schedules of the file, the file's own comes first.
func OfInsert(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root *tree.Spec) (Run, error) {
	var allowed bool
	if err := pgdb.QueryTx(ctx, tx, db.SQL(mayRecordSQL), nil, pgdb.ScanTxRow(&allowed)); err != nil || !allowed {
		return Run{}, err
	}
	const ofFile = `kind = $1::text AND queues[1] = $2::text ORDER BY kind <> '` + params.RootKindPrefix + `' || name, name`
	schedules, err := readSchedules(ctx, db, tx, ofFile, root.Kind, root.Queue)
	var other Run
	for _, s := range schedules {
		given := s.paramsIn(db.Cipher(), root.Kind, root.Args)
		if given == nil {
			continue
		}
		p, err := s.Match(ctx, db, tx, given)
		p.Tick = s.Now
		run := Run{Schedule: s.Name, Period: p, Cause: "insert"}
		if err != nil || p.Kind != "" {
			return run, err
		}
		if other.Schedule == "" && p.Value != "" {
			other = run
			other.Uncompared = s.hasUnreadableDefault(db.Cipher())
		}
	}
	return other, err
}

// leaveSQL takes the run $1 from its period, which goes back to its latest other run. Without one, a period that was due counts as
// skipped. It uses the primary keys and period_runs_period, and locks the period.
const leaveSQL = `WITH own AS (
		SELECT r.*, p.tick <> r.tick OR r.cause IN ('tick', 'backfill') AS was_due, (SELECT max(o.root_id + 0) FROM {s}.period_runs o
			WHERE (o.schedule, o.starts_at, o.position, o.kind) = (r.schedule, r.starts_at, r.position, r.kind) AND o.root_id <> r.root_id) AS other
		FROM {s}.period_runs r JOIN {s}.periods p ON ` + periodOfRun + ` AND p.root_id = r.root_id WHERE r.root_id = $1::bigint
	), skipped AS (
		UPDATE {s}.periods p SET state = CASE WHEN r.other IS NULL THEN 'skipped' ELSE 'ended' END, reason = 'params', root_id = NULL FROM own r
		WHERE ` + periodOfRun + ` AND (r.other IS NOT NULL OR r.was_due)
	), forgotten AS (
		DELETE FROM {s}.periods p USING own r WHERE ` + periodOfRun + ` AND r.other IS NULL AND NOT r.was_due
	) INSERT INTO {s}.period_changes (root_id, job_id, event) SELECT other, other, 'retried' FROM own WHERE other IS NOT NULL
	ON CONFLICT DO NOTHING`

// FollowEdit moves a run to the period that the new args of its root name. A tick's run keeps its period if only other params change,
// because that is how an operator corrects it. The root must be locked.
func FollowEdit(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, kind string, args []byte) error {
	runs, err := OfTrees(ctx, db, tx, []tree.ID{root})
	if err != nil || len(runs) == 0 {
		return err
	}
	r := runs[root]
	schedules, err := readSchedules(ctx, db, tx, `name = $1::text`, r.Schedule)
	if err != nil || len(schedules) == 0 {
		return err
	}
	s := schedules[0]
	s.Now = r.Tick
	given := s.paramsIn(db.Cipher(), kind, args)
	param, _ := params.Period(s.Params)
	if given[param.Name] == "" || (given[param.Name] == r.Value && (r.Cause == "tick" || r.Cause == "backfill")) {
		return nil
	}
	p, err := s.Match(ctx, db, tx, given)
	if err != nil || (p.Kind != "" && p.Kind == r.Kind && p.Start.Equal(r.Start)) {
		return err
	}
	if err := db.ExecTx(ctx, tx, leaveSQL, int64(root)); err != nil {
		return err
	}
	r.Key = p.Key
	r.Value = p.Value
	return Start(ctx, db, tx, r)
}
