package tree

// The codes that only a retry has. Each comment says what the retry would do.
const (
	FindingRefused             FindingCode = "refused"              // leave selected dead letters as they are, for one reason
	FindingOrphans             FindingCode = "orphans"              // leave selected dead letters whose parents have ended
	FindingUnselected          FindingCode = "unselected"           // restore other failed jobs of the selected trees
	FindingKept                FindingCode = "kept"                 // restore unselected dead letters that are kept as evidence
	FindingUnkept              FindingCode = "unkept"               // end an exemption from retention
	FindingRejected            FindingCode = "rejected"             // ask again for a signal that was rejected, and is not selected
	FindingRejectionLapses     FindingCode = "rejection_lapses"     // let a rejected step time out, and its tree go on
	FindingHeld                FindingCode = "held"                 // restore jobs that stay held
	FindingLocalRun            FindingCode = "local_run"            // restore jobs of "coppice run", which no worker serves
	FindingRemovedStep         FindingCode = "removed_step"         // restore a run with a step that no worker runs
	FindingStranded            FindingCode = "stranded"             // detach a job that cannot run outside its pipeline
	FindingGroups              FindingCode = "groups"               // make live jobs of a group wait for delayed ones
	FindingKeysHeld            FindingCode = "keys_held"            // run a job beside a newer one with its dedup key
	FindingKeysCompleted       FindingCode = "keys_completed"       // run a job after a newer one with its dedup key
	FindingKeysUnknown         FindingCode = "keys_unknown"         // perhaps do so; the history does not tell
	FindingKeysShared          FindingCode = "keys_shared"          // run several jobs that had one dedup key
	FindingKeysDropped         FindingCode = "keys_dropped"         // run a job without the key that it keeps with DedupFor
	FindingStalledKey          FindingCode = "stalled_key"          // finish a tree that has been refusing newer inserts
	FindingValuesMissing       FindingCode = "values_missing"       // run jobs that have no value for SupersededBy
	FindingValuesUnknown       FindingCode = "values_unknown"       // run jobs whose successors cannot be compared
	FindingLaterRun            FindingCode = "later_run"            // run jobs after a later run of their schedule with the same params
	FindingAlreadyRerun        FindingCode = "already_rerun"        // continue a tree that a later run supersedes
	FindingGivenUp             FindingCode = "given_up"             // continue a run whose period was given up
	FindingOutdated            FindingCode = "outdated"             // continue a run that keeps outdated steps
	FindingBypassed            FindingCode = "bypassed"             // run an optional step without the steps that went on without it
	FindingLaterRounds         FindingCode = "later_rounds"         // run a child without the later rounds of its finalizer
	FindingFurther             FindingCode = "further"              // repeat jobs that got further than the rest
	FindingInFlight            FindingCode = "in_flight"            // repeat once-only work that may have happened
	FindingFinalizers          FindingCode = "finalizers"           // stop a running finalizer, and run it again
	FindingMissingResults      FindingCode = "missing_results"      // run a finalizer without some of its children
	FindingFailureJobs         FindingCode = "failure_jobs"         // cancel a tree, and start its failure job
	FindingBesideFailureJob    FindingCode = "beside_failure_job"   // run a tree while its failure job is in progress
	FindingUnselectedCancelled FindingCode = "unselected_cancelled" // cancel unselected dead letters as superseded
	FindingOtherParams         FindingCode = "other_params"         // cancel a dead letter because of a run with other params
	FindingDismissed           FindingCode = "dismissed"            // dismiss a superseded job that its queue must keep
	FindingCanary              FindingCode = "canary"               // try only some of the causes or kinds in its canary
	FindingCanarySize          FindingCode = "canary_size"          // restore over twice the requested number of jobs in its canary
)
