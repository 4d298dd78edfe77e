package view

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestLatestDueTimeIsValidJSONInEveryZone(t *testing.T) {
	t.Parallel()
	last := time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC).In(time.FixedZone("east", 3600))
	encoded, err := json.Marshal(NewJob(&store.JobRow{RunAt: last, SealBy: &last, DeadlineAt: &last}, 0, nil))
	require.NoError(t, err)
	require.Contains(t, string(encoded), `"run_at":"9999-12-31T23:59:59Z"`)
}

func TestReasonsAreDescribedAsSentences(t *testing.T) {
	t.Parallel()
	for text, c := range map[string]store.Crowd{
		"group g, whose head is 17: at least 12 (e.g. 18, 19, 20)": {
			Because: store.BecauseGroup, AtLeast: true, Key: "g", Keys: 1, First: 17, Count: 12, Jobs: []tree.ID{18, 19, 20},
		},
		"behind other jobs in group (12 others): at least 30": {
			Because: store.BecauseGroup, AtLeast: true, Keys: 12, Count: 30,
		},
		"limit l is reached: at least 2 (4, 5)": {
			Because: store.BecauseLimit, AtLeast: true, Key: "l", Keys: 1, Count: 2, Jobs: []tree.ID{4, 5},
		},
		"limit l is reached, the next may start in 2m: at least 2": {
			Because: store.BecauseLimit, AtLeast: true, Key: "l", Keys: 1, Count: 2, In: 2 * time.Minute,
		},
		"queue mail is paused: at least 90": {
			Because: store.BecausePaused, AtLeast: true, Key: "mail", Keys: 1, Count: 90,
		},
		"dead letters blocking their parents: 2 (3, 4)": {
			Because: store.BecauseDead, Keys: 1, Count: 2, Jobs: []tree.ID{3, 4},
		},
		"due, and no live worker has the required handler for x: at least 812 (e.g. 17, 18, 19)": {
			Because: store.BecauseNoHandler, AtLeast: true, Key: "x", Keys: 1, Count: 812, Jobs: []tree.ID{17, 18, 19},
		},
		"new_reason: at least 1": {
			Because: "new_reason", AtLeast: true, Keys: 1, Count: 1,
		},
	} {
		require.Equal(t, text, describeReasonGroup(c))
	}
	require.Contains(t, describeObstacle(store.Obstacle{Because: store.BecauseTurn}),
		"next in its queue, waiting for a worker with a free slot")
}

func TestSentencesSuggestNoCommands(t *testing.T) {
	t.Parallel()
	keep := NewKeep(deadletter.DeletePlan{}, []deadletter.Refusal{{ID: 7, Because: deadletter.RefusedNotDead, State: tree.Ready}}, false)
	require.NotContains(t, keep.Refusals[0].Sentence, "coppice")
	for _, because := range []store.Because{store.BecauseUnsealed, store.BecauseLocked, store.BecauseDead} {
		require.NotContains(t, describeObstacle(store.Obstacle{Because: because}), "coppice")
	}
}

func TestEmptyResultsEncodeNoNulls(t *testing.T) {
	t.Parallel()
	for _, v := range []any{
		NewRetry(&deadletter.RestorePlan{}, nil, true), NewDelete(deadletter.DeletePlan{}, nil, true), NewKeep(deadletter.DeletePlan{}, nil, false),
		NewEdit(deadletter.EditSpec{}, &deadletter.Edited{}, nil),
		NewDiagnosis(Database{}, storetype.Diagnosis{}, store.Report{}, nil, nil), NewMigrationStatus("s", 0, nil, nil),
		NewTreeExplanation(&store.TreeExplanation{}), List(nil, NewWorker),
	} {
		encoded, err := json.Marshal(v)
		require.NoError(t, err)
		require.NotContains(t, string(encoded), "null", "%T", v)
	}
}
