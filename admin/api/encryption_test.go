package api_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestEncryptedPayloads(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	without := newFixture(t)
	st := without.WithCodec(keyring)
	with := serveFixture(t, without.Fixture, func(c *api.Config) { c.Store = st })
	type object = map[string]any

	id := decode[struct{ ID tree.ID }](with.post("/jobs", object{"kind": "task", "args": object{"card": secret}})).ID
	with.KillWithError(with.Worker(), tree.DefaultQueue, "declined")
	edit := object{"ids": []tree.ID{id}, "patch": object{"name": secret}}
	assert.Contains(t, without.post("/dead-letters/edit", edit).requireProblem(409, "encrypted-job"), "encryption keys")
	assert.NotContains(t, fmt.Sprint(decode[object](with.post("/dead-letters/edit", edit))), secret)
	assert.NotContains(t, fmt.Sprint(decode[object](with.get("/audit"))), secret)
	with.get("/dead-letters?args="+url.QueryEscape(`{"card":"x"}`)).requireProblem(422, "invalid-filter")

	// A copy of the job reuses its ciphertext.
	args := decode[view.Job](with.get(fmt.Sprint("/jobs/", id))).Args
	require.NotContains(t, string(args), secret)
	job := with.MustJob(decode[struct{ ID tree.ID }](with.post("/jobs", object{"kind": "task", "args": args})).ID)
	require.NoError(t, encryption.DecryptJob(st, job))
	assert.JSONEq(t, `{"card": "`+secret+`", "name": "`+secret+`"}`, string(job.Args))
}
