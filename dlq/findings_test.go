package dlq_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

func TestAPlanFindsOnlyWhatItsRetryWouldDo(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	// Trees 10 and 20 are two days of a pipeline file, and tree 30 has repeated the first. Root 40 has lost children.
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, reason, kind, queue, args, round, dead, removed) VALUES
			(10, 10, 'dead', 'fail_fast', 'pipeline:p', 'q', '{"day": "1"}', 1, 3, 0),
			(20, 20, 'dead', 'fail_fast', 'pipeline:p', 'q', '{"day": "2"}', 1, 1, 0), (40, 40, 'dead', 'fatal', 'k', 'q', '{}', 1, 0, 3);
		INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, reason, kind, child_key, queue, args, max_attempts) VALUES
			(11, 10, 10, 'dead', 'fatal', 'p:load', 'load', 'q', '{}', 1), (12, 10, 10, 'dead', 'lost', 'p:pay', 'pay', 'q', '{}', 1),
			(13, 10, 10, 'dead', 'lost', 'p:read', 'read', 'q', '{}', 2), (21, 20, 20, 'dead', 'fatal', 'p:load', 'load', 'q', '{}', 1);
		INSERT INTO coppice.history (id, root_id, parent_id, state, kind, child_key, queue, args, round, completed) VALUES
			(30, 30, NULL, 'completed', 'pipeline:p', NULL, 'q', '{"day": "1"}', 1, 1), (31, 30, 30, 'completed', 'p:load', 'load', 'q', '{}', 0, 0);
		SELECT setval('coppice.job_ids', 100)`)
	for name, test := range map[string]struct {
		id      tree.ID
		options dlq.Options
		code    tree.FindingCode
		count   int
	}{
		"a lost step with one attempt": {12, dlq.Options{Only: true}, tree.FindingInterrupted, 1},
		"it returns with its tree":     {11, dlq.Options{}, tree.FindingInterrupted, 1},
		"it stays dead":                {11, dlq.Options{Only: true}, tree.FindingInterrupted, 0},
		"a lost step with two":         {13, dlq.Options{Only: true}, tree.FindingInterrupted, 0},
		"superseded by another day":    {21, dlq.Options{SupersededBy: "key"}, deadletter.FindingOtherParams, 1},
		"superseded by its own day":    {11, dlq.Options{SupersededBy: "key", Only: true}, deadletter.FindingOtherParams, 0},
		"compared by its params":       {21, dlq.Options{SupersededBy: "root.args"}, deadletter.FindingOtherParams, 0},
		"a finalizer lacks children":   {40, dlq.Options{}, deadletter.FindingMissingResults, 1},
		"a finalizer has them all":     {20, dlq.Options{}, deadletter.FindingMissingResults, 0},
	} {
		plan, err := f.Plan(t.Context(), test.options, test.id)
		require.NoError(t, err, name)
		require.Empty(t, plan.Refused, name)
		counts := map[tree.FindingCode]int{}
		for _, found := range plan.Findings() {
			counts[found.Code] += found.Count
		}
		assert.Equal(t, test.count, counts[test.code], name)
	}
}
