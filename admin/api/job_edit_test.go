package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestALiveEditRespectsTokensHiddenQueuesAndEncryption(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.MustInsert(storetest.Tasks(2, tree.Queue("mail"))...)
	running := storetest.IDsOf(f.MustClaim(f.Worker(), "mail", 1))
	pay := f.MustInsert(tree.New(storetest.Raw(`{"card":"`+secret+`"}`), tree.Queue("pay")))
	limited, patch := f.as(api.RoleOperator, "mail"), object{"to": "bo"}
	limited.post("/jobs/edit", object{"ids": pay, "patch": patch}).requireProblem(403, "outside-queues")
	limited.post("/jobs/edit", object{"ids": running, "patch": patch}).requireProblem(409, "job-running")
	got := decode[view.Edit](limited.post("/jobs/edit", object{"filter": object{"all": true}, "patch": patch}))
	require.Equal(t, [3]int{2, 1, 1}, [3]int{got.Matched, got.Running, got.Written})

	decode[object](f.post("/queues/pay/hide", nil))
	require.Contains(t, f.post("/jobs/edit", object{"ids": pay, "patch": patch}).requireProblem(422, "invalid-request"), "hidden")
	require.NotContains(t, fmt.Sprint(decode[object](f.post("/jobs/edit", object{"ids": pay, "args": patch}))), secret)

	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	st := f.WithCodec(keyring)
	with := serveFixture(t, f.Fixture, func(c *api.Config) { c.Store = st })
	id := decode[struct{ ID tree.ID }](with.post("/jobs", object{"kind": "task", "args": object{"card": secret}})).ID
	edit := object{"ids": []tree.ID{id}, "patch": patch}
	f.post("/jobs/edit", edit).requireProblem(409, "encrypted-job")
	decode[view.Edit](with.post("/jobs/edit", edit))
	job := f.MustJob(id)
	require.NotContains(t, fmt.Sprint(string(job.Args), decode[object](with.get("/audit"))), secret)
	require.NoError(t, encryption.DecryptJob(st, job))
	require.JSONEq(t, `{"card": "`+secret+`", "to": "bo"}`, string(job.Args))
}
