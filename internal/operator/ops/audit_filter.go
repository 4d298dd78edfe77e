package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/store"
)

// AuditFields lists the fields of a filter of the audit log.
func AuditFields() []Field {
	return auditFields(&store.AuditFilter{OneOf: &store.AuditLists{}}, time.Time{})
}

func auditFields(f *store.AuditFilter, now time.Time) []Field {
	return []Field{
		{"tree", "int", "only actions on the tree that contains this job", jobIDs(&f.OneOf.RootIDs, input.IDs)},
		{"job", "int", "only actions on this job (even if gone) or its ancestors, and tree retries", jobIDs(&f.OneOf.JobIDs, input.IDs)},
		{"action", "string", "only this action, or the actions of this command", into(&f.OneOf.Actions, Actions)},
		{"actor", "string", "only actions by this actor", verbatim(&f.OneOf.Actors)},
		{"queue", "string", "only actions on this queue or its jobs", verbatim(&f.OneOf.Queues)},
		{"since", "string", "only actions at or after this time", timeBound(&f.Since, now, time.Time.After)},
		{"until", "string", "only actions before this time", timeBound(&f.Until, now, time.Time.Before)},
	}
}

// ParseAuditFilter is the part of [Session.AuditFilter] that needs no database. Errors: [*input.FieldError].
func ParseAuditFilter(v Values, now time.Time) (store.AuditFilter, error) {
	f := store.AuditFilter{OneOf: &store.AuditLists{}}
	err := v.parse(auditFields(&f, now))
	return f, cmp.Or(err, checkTimeRange(f.Since, f.Until))
}

// AuditFilter parses a filter of the audit log, and resolves its ages and trees.
func (s *Session) AuditFilter(ctx context.Context, v Values) (store.AuditFilter, error) {
	f, err := parseNow(ctx, s, v, ParseAuditFilter)
	if err == nil {
		f.OneOf.RootIDs, err = s.rootsOf(ctx, f.OneOf.RootIDs)
	}
	return f, err
}

// Actions parses one or more audit actions. The name of a command, such as "retry" or "dlq retry", stands for the actions that it records.
func Actions(texts []string) (actions []string, err error) {
	drain := []string{"home_move", "node_drain", "node_retire"}
	ofCommand := map[string][]string{
		"encryption_reencrypt": {"reencrypt"},
		"reaper_retention":     reaperRetentionActions(),
		"retry":                {"restore"}, "hide": {"queue_hide"}, "unhide": {"queue_unhide"},
		"pause": {"queue_pause", "bulk_pause", "schedule_pause"}, "resume": {"queue_resume", "bulk_resume", "schedule_resume"},
		"trigger": {"schedule_trigger"}, "backfill": {"schedule_backfill", "schedule_backfill_cancel"}, "set": {"limit_set"},
		"give_up": {"schedule_give_up"},
		"waive":   {"waive_need"}, "schedule_waive": {"waive_need"},
		"update":    {"schedule_update"},
		"fair":      {"queue_fair", "queue_unfair"},
		"logs":      {"queue_logs"},
		"limit":     {"queue_limit", "limit_set", "limit_delete", "tree_limit"},
		"retention": {"dead_retention", "dead_floor", "dead_archive", "history_retention"},
		"send":      {"signal", "signal_early"}, "reject": {"signal", "signal_early"},
		"doctor": {"repair"}, "create": {"token_create", "schedule_create"}, "revoke": {"token_revoke"}, "drain": drain, "cluster_drain": drain,
	}
	for text := range strings.SplitSeq(strings.Join(texts, ","), ",") {
		name := input.Canonical(text)
		if group, rest, ok := strings.Cut(name, "_"); ok && ofCommand[name] == nil && !slices.Contains(AuditActions(), name) &&
			slices.Contains([]string{"dlq", "tree", "job", "queue", "signal"}, group) {
			name = rest
		}
		switch {
		case slices.Contains(AuditActions(), name):
			actions = append(actions, name)
		case ofCommand[name] != nil:
			actions = append(actions, ofCommand[name]...)
		default:
			return nil, fmt.Errorf("invalid action %q: expected one of %s", clip.String(text, 60), strings.Join(AuditActions(), ", "))
		}
	}
	return actions, nil
}

// AuditActions returns the possible actions of an [store.AuditRow], grouped by subject. docs/reference/schema.md describes the
// detail of each.
func AuditActions() []string {
	return []string{
		"cancel", "discard", "deadline", "never_sealed", "hold", "release", "run_now", "priority", "move", "rescue", "seal", "rerun",
		"signal", "signal_early", "signal_timeout", "signal_skip", "skip_step", "warning", "insert", "refuse_insert",
		"dead_letter", "restore", "drop_keys", "skip_superseded", "reopen", "detach", "edit", "keep", "unkeep", "delete", "purge",
		"dismiss", "undismiss", "complete", "import",
		"bulk_start", "bulk_canary_passed", "bulk_pause", "bulk_resume", "bulk_cancel", "bulk_stop", "bulk_done",
		"queue_pause", "queue_resume", "queue_limit", "queue_hide", "queue_unhide", "queue_logs", "queue_fair", "queue_unfair",
		"dead_retention", "dead_floor", "dead_archive", "history_retention", "audit_retention", "errors_retention", "idle_retention",
		"dismissed_retention", "tokens_retention", "local_runs_retention", "held_history_retention", "periods_retention",
		"limit_set", "limit_delete", "tree_limit", "impact_set", "impact_delete", "token_create", "token_revoke", "reencrypt", "repair",
		"schedule_create", "schedule_update", "schedule_delete", "schedule_remove", "schedule_pause", "schedule_resume",
		"schedule_trigger", "schedule_backfill", "schedule_backfill_cancel", "schedule_give_up", "waive_need", "need_timeout",
		"node_drain", "node_retire", "home_move",
	}
}
