package param

// AuditFilter selects rows of the audit log.
type AuditFilter struct {
	Tree   Numbers `query:"tree,explode" doc:"On a tree that contains one of these jobs."`
	Job    Numbers `query:"job,explode" doc:"On one of these jobs, its ancestors or its tree."`
	Action Strings `query:"action,explode" doc:"One of these actions, such as restore."`
	Actor  Strings `query:"actor,explode" doc:"By one of these actors."`
	Queue  Strings `query:"queue,explode" doc:"On one of these queues or its jobs."`
	Since  Strings `query:"since,explode" doc:"At or after this time, or within an age such as 2h."`
	Until  Strings `query:"until,explode" doc:"Before this time or age."`
}
