package outage

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestRunPrintsEachStepOfTheRecovery(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := enginetest.New(t, nil, enginetest.Config{})
	var out strings.Builder
	require.NoError(t, Run(t.Context(), env.Pool(), env.Schema(), &out))
	s := Server{}
	mistyped := tree.Fingerprint(s.Send(mistyped).Error())
	s.down.Store(true)
	refused := tree.Fingerprint(s.Send(corrected).Error())
	require.Equal(t, `2 mailings completed, 0 letters are dead
the mail server is down: 100 letters are dead, and 10 mailings are stalled
   99  outage.letter  attempts_spent  `+refused+`  letter to #: dial tcp #:#: connection refused
    1  outage.letter  fatal           `+mistyped+`  # is no address
the server is back: a retry would restore 99 letters of 10 mailings, and leave 1 dead
trial of one mailing: retrying one letter restored 10, and the mailing completed: 10 letters sent
bulk retry of the other 89: canary
  canary passed: running
  done: 89 letters restored, 0 refused, 0 died again
still dead (fatal): "ann.example.com" is no address; resending to ann@example.com
12 mailings completed, 0 letters are dead
`, out.String())
}

func TestRetryingOneLetterCompletesItsMailing(t *testing.T) {
	t.Parallel()
	server, handlers := &Server{}, engine.NewRegistry()
	require.NoError(t, server.Register(handlers))
	env := enginetest.New(t, handlers, enginetest.Config{})
	id := env.Insert(t, mailing(1))

	server.down.Store(true)
	env.RunUntilBlocked(t, id)
	dead := env.Tree(t, id)
	dead.RequireShape(t, `
		outage.mailing waiting
		  outage.letter dead reason=attempts_spent x10`)

	server.down.Store(false)
	_, err := dlq.New(env.Client().Store()).Retry(t.Context(), dlq.By{Actor: "test"}, dlq.Options{}, dead.Children[0].ID)
	require.NoError(t, err)
	env.Drain(t, id)
	require.Equal(t, "10 letters sent", enginetest.Result[string](t, env.Tree(t, id)))
}

func TestAMistypedAddressIsNotRetried(t *testing.T) {
	t.Parallel()
	handlers := engine.NewRegistry()
	require.NoError(t, new(Server).Register(handlers))
	enginetest.Call(t, handlers, tree.New(Letter{mistyped}), enginetest.Input{}).Require(t, engine.StatusDead)
}
