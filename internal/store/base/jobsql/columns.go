package jobsql

import (
	"maps"
	"slices"
	"strings"
	"unicode"
)

// JobColumns are the columns that jobs, dead_jobs and history share, less the four that change when a job
// moves from one to another: worker_id, state, dedup_key, and the time of the move.
const JobColumns = `id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args`

// EndedColumns are the values of JobColumns that a job takes to the history.
var EndedColumns = strings.NewReplacer(" meta,", "\n\t"+EndedMeta+",", " effect,", " "+NamedEffects+",").Replace(JobColumns)

// MaxSuspects is how many suspects may run on a job's worker, itself included: 0 if it runs alone, and NULL if it is no suspect
// (docs/internals/leases.md, Suspects). A replacement resets only lost.
const MaxSuspects = `CASE WHEN lost > 0 THEN max_suspects END`

func jobColumnNames() []string {
	return strings.FieldsFunc(JobColumns, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// JobColumnsFrom lists some columns of a row, and then the rest of JobColumns.
func JobColumnsFrom(row string, first ...string) string {
	rest := slices.DeleteFunc(jobColumnNames(), func(name string) bool { return slices.Contains(first, name) })
	return row + "." + strings.Join(slices.Concat(first, rest), ", "+row+".")
}

// JobColumnsWith is the list of JobColumns of row p with other expressions for some of them, for an INSERT into jobs.
func JobColumnsWith(overrides map[string]string) string {
	columns := jobColumnNames()
	for i, name := range columns {
		if expression, ok := overrides[name]; ok {
			columns[i] = expression
			delete(overrides, name)
		} else {
			columns[i] = "p." + name
		}
	}
	if len(overrides) > 0 {
		panic("jobsql: an override names an unknown column")
	}
	return strings.Join(columns, ", ")
}

// RestartedColumns is JobColumnsWith for a job that returns to the live table: it also resets what belonged to the job's
// earlier attempts.
func RestartedColumns(overrides map[string]string) string {
	all := map[string]string{
		"claim_seq":   `p.claim_seq + 1`,
		"started_at":  `NULL`,
		"age_from":    `statement_timestamp()`,
		"deadline_at": `NULL`,
		"attempt":     `0`,
		"lost":        `0`,
		"snoozes":     `0`,
		"closing":     `NULL`,
		"closing_by":  `NULL`,
		"closing_why": `NULL`,
	}
	maps.Copy(all, overrides)
	return JobColumnsWith(all)
}

// AppendStep returns the expression for a row's steps plus one completed step. It appends as text, because json has no
// concatenation operator.
func AppendStep(row, name, result string) string {
	one := `json_build_object(` + name + `::text, ` + result + `::text::json)`
	return `CASE WHEN coalesce(` + row + `.steps::text, '{}') = '{}' THEN ` + one + `
		ELSE (left(` + row + `.steps::text, -1) || ', ' || right(` + one + `::text, -1))::json END`
}
