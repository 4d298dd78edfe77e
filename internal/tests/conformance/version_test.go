//go:build unix

package conformance

import (
	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

// appVersion is in the environment of every worker.
const appVersion = "7.31"

func recordsVersion(r *trial) {
	id := r.begin(r.job(do("retry", "no").inAttempt(1)))
	assert.Equal(r.t, appVersion, r.reaches(id, tree.Completed).Version)
	assert.Equal(r.t, appVersion, query[string](r.t, r.cluster, `SELECT app_version FROM coppice.job_errors WHERE job_id = $1`, id))
}
