package archive

import (
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// options is what an import needs of a record, besides its data.
type options struct {
	settings

	HadChildren bool `json:"had_children,omitzero"`
	// ParentAtRound is the round of its parent as the record was written. Zero means that the parent could never take it back.
	ParentAtRound int `json:"parent_at_round,omitzero"`
	// Dependents counts the siblings that were blocked by it.
	Dependents int `json:"dependents,omitzero"`
}

// settings are the columns of dead_jobs with which a job without children runs as before. Each has its column's name.
type settings struct {
	Attempt       int32      `json:"attempt"`
	MaxAttempts   int32      `json:"max_attempts"`
	Lost          int32      `json:"lost,omitzero"`
	Restores      int32      `json:"restores,omitzero"`
	Priority      int16      `json:"priority,omitzero"`
	Timeout       *int64     `json:"timeout_ms,omitzero"`
	MaxAge        *int64     `json:"max_age_ms,omitzero"`
	BackoffBase   *int64     `json:"backoff_base_ms,omitzero"`
	BackoffCap    *int64     `json:"backoff_cap_ms,omitzero"`
	BackoffFactor *float32   `json:"backoff_factor,omitzero"`
	BackoffJitter *float32   `json:"backoff_jitter,omitzero"`
	Keep          *int64     `json:"keep_ms,omitzero"`
	Deadline      *time.Time `json:"deadline_at,omitzero"`
	OnLost        string     `json:"on_lost"`
	Group         *string    `json:"group_key,omitzero"`
	Limit         *string    `json:"limit_key,omitzero"`
	TreeLimit     *int32     `json:"tree_limit,omitzero"`
	TreeLevel     *int32     `json:"tree_level,omitzero"`

	Dedup       *int64     `json:"dedup_ms,omitzero"`
	Once        *int64     `json:"once_ms,omitzero"`
	OnceKey     *string    `json:"once_key,omitzero"`
	OnceDecided *time.Time `json:"once_decided_at,omitzero"`
	OnceRepeat  *time.Time `json:"once_repeat_at,omitzero"`
	Effect      *string    `json:"effect,omitzero"`

	// These apply once it fans out.
	OnDead        string  `json:"on_dead"`
	TolerateCount int32   `json:"tolerate_count,omitzero"`
	TolerateRatio float32 `json:"tolerate_ratio,omitzero"`

	// These are set for a child, or for a step that waits for its dependencies or a signal.
	ParentRound   *int32     `json:"parent_round,omitzero"`
	Round         int32      `json:"round,omitzero"`
	Sealed        bool       `json:"sealed"`
	BlockedOn     *string    `json:"blocked_on,omitzero"`
	SealBy        *time.Time `json:"seal_by,omitzero"`
	AgeFrom       *time.Time `json:"age_from,omitzero"`
	SkipOnTimeout *bool      `json:"skip_on_timeout,omitzero"`

	StartedAt *time.Time `json:"started_at,omitzero"`
	Worker    *int64     `json:"worker_id,omitzero"`
}

// settingColumns returns the columns of settings, in the order of its fields.
func settingColumns() (names []string) {
	for field := range reflect.TypeFor[settings]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}

// appendTo appends the values of settingColumns.
func (s *settings) appendTo(values []any) []any {
	for _, value := range reflect.ValueOf(s).Elem().Fields() {
		if value.Kind() == reflect.Pointer && value.IsNil() {
			values = append(values, nil)
		} else {
			values = append(values, value.Interface())
		}
	}
	return values
}

func (s *settings) times() []*time.Time {
	return []*time.Time{s.Deadline, s.OnceDecided, s.OnceRepeat, s.SealBy, s.AgeFrom, s.StartedAt}
}

// optionsExpr returns the options of dead letter d as JSON. It needs [deadletter.DependentsSQL], and uses the primary keys.
//
// A parent could take its child back under the conditions of decision.Undismiss. So it cannot if the child is a producer or an optional step,
// or if the child's departure changes its tolerance for good.
var optionsExpr = sync.OnceValue(func() string {
	var pairs string
	for i, name := range settingColumns() {
		value := "d." + name
		if reflect.TypeFor[settings]().Field(i).Type == reflect.TypeFor[*time.Time]() {
			value = `CASE WHEN isfinite(` + value + `) THEN ` + value + ` END`
		}
		pairs += `'` + name + `', ` + value + `, `
	}
	roundOf := func(table string) string {
		return `SELECT round FROM {s}.` + table + ` p WHERE id = d.parent_id AND NOT ` + jobsql.ToleratesDeadRows() + `
			AND (d.kind <> '` + tree.SignalKind + `' OR p.on_dead = 'proceed')`
	}
	return `json_strip_nulls(json_build_object(` + pairs + `
		'had_children', d.pending + d.completed + d.dead + d.cancelled + d.removed > 0
			OR d.round > 0 AND d.kind <> '` + tree.SignalKind + `' AND (` + jobsql.BlockedLeaf + `) IS NOT TRUE,
		'parent_at_round', CASE WHEN d.parent_id IS NOT NULL AND NOT ` + jobsql.IsProducer + ` AND NOT ` + jobsql.IsOptional + `
			THEN (` + roundOf("jobs") + ` UNION ALL ` + roundOf("dead_jobs") + ` LIMIT 1) END,
		'dependents', ` + deadletter.DependentsOfD + `))`
})
