package retention

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestRunPrintsWhatIsPurgedAndWhatIsKept(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := enginetest.New(t, nil, enginetest.Config{})
	var out strings.Builder
	require.NoError(t, Run(t.Context(), env.Pool(), env.Schema(), &out))
	require.Equal(t, `all jobs have run; without a retention, dead letters are kept forever
  receipts   3 dead,  7 finished
  letters    1 dead,  9 finished
  issues     0 dead,  0 finished
receipts are purged after a second, except the kept one; the letters' history stays while their issue waits
  receipts   1 dead,  0 finished
  letters    1 dead,  9 finished
  issues     0 dead,  0 finished
the dead letter is purged, and the issue completes: 9 letters sent, 1 given up
  receipts   1 dead,  0 finished
  letters    0 dead,  9 finished
  issues     0 dead,  1 finished
the issue has no live or dead jobs left, so its history is purged
  receipts   1 dead,  0 finished
  letters    0 dead,  0 finished
  issues     0 dead,  0 finished
`, out.String())
}

func TestAnIssueCompletesWhenItsDeadLetterIsPurged(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	env := enginetest.New(t, handlers(), enginetest.Config{})
	_, err := dlq.New(env.Client().Store()).SetRetention(t.Context(), dlq.By{Actor: "test"}, letters, 90*day)
	require.NoError(t, err)
	id := env.Insert(t, issue(1, 3))

	env.RunFor(t, 89*day)
	env.Tree(t, id).RequireShape(t, `
		retention.issue waiting
		  retention.letter completed x2
		  retention.letter dead reason=fatal`)
	env.RunFor(t, 2*day)
	require.Equal(t, "2 letters sent, 1 given up", enginetest.Result[string](t, env.Tree(t, id)))
}
