package jobsql

import "github.com/coppicehq/coppice/tree"

// A careful claim handles jobs that may not all run at once: jobs with a group or a limit, and all jobs in a limited
// queue. See docs/internals/claim.md, Groups and limits, for the protocol. Terms:
//   - key: a job's group or limit.
//   - room: free capacity, that is, how many more jobs of a limit may start.
//   - parked: a ready job that a claim found unable to start. Later claims skip it.
//   - blocked: a ready job that another transaction's lock keeps from being either claimed or parked.
//   - mark: a row recording that jobs with certain keys have ended, so parked jobs may be able to start.
//   - followed: a running job whose group has parked jobs, so its end must write a mark.

// Keys are a job's group and limit, which restrict the jobs it may run concurrently with. Empty means none.
type Keys struct {
	Group string
	Limit string
}

// HasKeys reports whether a job has a group or a limit.
func HasKeys(k Keys) bool { return k.Group != "" || k.Limit != "" }

// Fence identifies one claim of one job. A write with a stale fence changes nothing.
type Fence struct {
	ID  tree.ID
	Seq int64
}
