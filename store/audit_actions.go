package store

// AuditActions returns the possible actions of an [AuditRow], grouped by subject. docs/schema.md describes the
// detail of each.
func AuditActions() []string {
	return []string{
		"cancel", "deadline", "never_sealed", "hold", "release", "run_now", "priority", "rescue", "seal",
		"dead_letter", "restore", "drop_keys", "reopen", "detach", "edit", "keep", "unkeep", "delete", "purge",
		"bulk_start", "bulk_canary_passed", "bulk_pause", "bulk_resume", "bulk_cancel", "bulk_stop", "bulk_done",
		"queue_pause", "queue_resume", "queue_limit", "queue_hide", "queue_unhide", "dead_retention", "dead_floor", "history_retention",
		"limit_set", "limit_delete", "repair",
	}
}
