package standing

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// This file reads what [Schedule.Classify] needs, for a trigger, an insert and an edit.

// DefaultField is the field of a param's encrypted default.
func DefaultField(param string) payload.Field {
	return payload.Field{Type: "default of a param", Name: param}
}

// Match classifies a run with the given params. The schedule's defaults may be encrypted.
func (s Schedule) Match(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, cause string, given map[string]string) (_ period.Run, err error) {
	s, readable := s.decrypted(db.Cipher())
	r := s.Request(cause, given)
	var records []period.Record
	if r.Usual && r.Period.Kind != period.ByTick {
		records, err = period.List(ctx, db, tx, period.Query{Schedule: s.Name, Kind: r.Period.Kind, From: r.Period.Start, To: r.Period.Start})
	}
	run := s.Classify(r, records)
	run.Uncompared = !readable && !r.Usual
	return run, err
}

// decrypted returns the schedule with plain defaults, and whether this program has the keys for all of them.
func (s Schedule) decrypted(cipher payload.Cipher) (_ Schedule, readable bool) {
	s.Params = slices.Clone(s.Params)
	readable = true
	for i, p := range s.Params {
		if p.Default == nil {
			continue
		}
		if plain, err := cipher.Decrypt(DefaultField(p.Name), []byte(*p.Default)); err == nil {
			s.Params[i].Default = new(string(plain))
		} else {
			readable = false
		}
	}
	return s, readable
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
		if err == nil && json.Unmarshal([]byte(declared), &s.Params) == nil && period.KindOf(s.Params) != period.ByTick {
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
func OfInsert(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root *tree.Spec) (period.Run, error) {
	var allowed bool
	if err := pgdb.QueryTx(ctx, tx, db.SQL(mayRecordSQL), nil, pgdb.ScanTxRow(&allowed)); err != nil || !allowed {
		return period.Run{}, err
	}
	const ofFile = `kind = $1::text AND queues[1] = $2::text ORDER BY kind <> '` + params.RootKindPrefix + `' || name, name`
	schedules, err := readSchedules(ctx, db, tx, ofFile, root.Kind, root.Queue)
	var other period.Run
	for _, s := range schedules {
		given := s.paramsIn(db.Cipher(), root.Kind, root.Args)
		if given == nil {
			continue
		}
		run, err := s.Match(ctx, db, tx, Inserted, given)
		if err != nil || run.Kind != "" {
			return run, err
		}
		if other.Schedule == "" && run.Value != "" {
			other = run
		}
	}
	return other, err
}

// FollowEdit moves a run to the period that the new args of its root name. A tick's run keeps its period if only other params change,
// because that is how an operator corrects it. The root must be locked.
func FollowEdit(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, kind string, args []byte) error {
	runs, err := period.OfTrees(ctx, db, tx, []tree.ID{root})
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
	ofTick := r.Cause != Triggered && r.Cause != Inserted
	if given[param.Name] == "" || (ofTick && given[param.Name] == r.Value) {
		return nil
	}
	plain, _ := s.decrypted(db.Cipher())
	if request := plain.Request(r.Cause, given); request.Usual && request.Period.Kind == r.Kind && request.Period.Start.Equal(r.Start) {
		return nil
	}
	edited, err := s.Match(ctx, db, tx, r.Cause, given)
	if err != nil {
		return err
	}
	edited.Root = root
	return period.Move(ctx, db, tx, edited)
}
