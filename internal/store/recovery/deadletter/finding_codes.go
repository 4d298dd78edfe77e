package deadletter

import "github.com/coppicehq/coppice/tree"

// The codes of the findings that only a retry has. Each comment says what the retry would do.
const (
	FindingRefused             tree.FindingCode = "refused"              // leave selected dead letters as they are, for one reason
	FindingOrphans             tree.FindingCode = "orphans"              // leave selected dead letters whose parents have ended
	FindingUnselected          tree.FindingCode = "unselected"           // restore other failed jobs of the selected trees
	FindingKept                tree.FindingCode = "kept"                 // restore unselected dead letters that are kept as evidence
	FindingRejected            tree.FindingCode = "rejected"             // ask again for a signal that was rejected, and is not selected
	FindingRejectionLapses     tree.FindingCode = "rejection_lapses"     // let a rejected step time out, and its tree go on
	FindingHeld                tree.FindingCode = "held"                 // restore jobs that stay held
	FindingLocalRun            tree.FindingCode = "local_run"            // restore jobs of "coppice run", which no worker serves
	FindingRemovedStep         tree.FindingCode = "removed_step"         // restore a run with a step that no worker runs
	FindingGroups              tree.FindingCode = "groups"               // make live jobs of a group wait for delayed ones
	FindingKeysHeld            tree.FindingCode = "keys_held"            // run a job beside a newer one with its dedup key
	FindingKeysUnknown         tree.FindingCode = "keys_unknown"         // perhaps do so; the history does not tell
	FindingKeysShared          tree.FindingCode = "keys_shared"          // run several jobs that had one dedup key
	FindingStalledKey          tree.FindingCode = "stalled_key"          // finish a tree that has been refusing newer inserts
	FindingValuesMissing       tree.FindingCode = "values_missing"       // run jobs that have no value for SupersededBy
	FindingAlreadyRerun        tree.FindingCode = "already_rerun"        // continue a tree that a later run supersedes
	FindingGivenUp             tree.FindingCode = "given_up"             // continue a run whose period was given up
	FindingOutdated            tree.FindingCode = "outdated"             // continue a run that keeps outdated steps
	FindingBypassed            tree.FindingCode = "bypassed"             // run an optional step without the steps that went on without it
	FindingFurther             tree.FindingCode = "further"              // repeat jobs that got further than the rest
	FindingInFlight            tree.FindingCode = "in_flight"            // repeat once-only work that may have happened
	FindingFinalizers          tree.FindingCode = "finalizers"           // stop a running finalizer, and run it again
	FindingMissingResults      tree.FindingCode = "missing_results"      // run a finalizer without some of its children
	FindingFailureJobs         tree.FindingCode = "failure_jobs"         // cancel a tree, and start its failure job
	FindingBesideFailureJob    tree.FindingCode = "beside_failure_job"   // run a tree while its failure job is in progress
	FindingUnselectedCancelled tree.FindingCode = "unselected_cancelled" // cancel unselected dead letters as superseded
	FindingOtherParams         tree.FindingCode = "other_params"         // cancel a dead letter because of a run with other params
	FindingDismissed           tree.FindingCode = "dismissed"            // dismiss a superseded job that its queue must keep
	FindingAtOnce              tree.FindingCode = "at_once"              // restore a large tree at once, despite a canary or a pace
	FindingCanary              tree.FindingCode = "canary"               // try only some of the causes or kinds in its canary
	FindingCanarySize          tree.FindingCode = "canary_size"          // restore over twice the requested number of jobs in its canary
)
