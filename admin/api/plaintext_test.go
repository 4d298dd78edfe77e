package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestAServerWithoutKeysStoresNoPlaintextAmongEncryptedJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	without := newFixture(t)
	with := serveFixture(t, without.Fixture, func(c *api.Config) { c.Store = without.WithCodec(keyring) })
	allowed := serveFixture(t, without.Fixture, func(c *api.Config) { c.AllowPlaintext = true })
	type object = map[string]any
	job := object{"kind": "pay", "queue": "cards", "args": object{"card": secret}}
	signal := object{"kind": tree.SignalKind, "wait_for": object{"name": "ok", "timeout": "1h"}}
	id := decode[struct{ ID tree.ID }](with.post("/trees", object{"kind": "pay", "queue": "cards", "children": []any{signal}})).ID
	decode[object](with.post("/schedules", object{"name": "pay", "cron": "@manual", "job": job, "params": []any{object{"name": "card"}}}))

	requests := []struct {
		path string
		body object
	}{
		{"/jobs", job},
		{"/trees", object{"kind": "report", "children": []any{job}}},
		{"/jobs/batch", object{"jobs": []any{job}}},
		{"/schedules", object{"name": "new", "cron": "@daily", "job": job}},
		{"/schedules/pay", object{"job": job}},
		{"/schedules/pay/trigger", object{"params": object{"card": secret}}},
		{"/signals/send", object{"name": "ok", "payload": secret, "dry_run": true}},
		{fmt.Sprint("/jobs/", id, "/signal"), object{"name": "ok", "payload": secret}},
	}
	for _, r := range requests {
		assert.Contains(t, without.post(r.path, r.body).requireProblem(409, "encrypted-job"), "give the server the keys", r.path)
	}

	decode[object](without.post("/jobs", object{"kind": "pay", "queue": "mail", "args": "plain"}))
	ciphertext := decode[view.Job](with.get(fmt.Sprint("/jobs/", id))).Args
	decode[object](without.post("/jobs", object{"kind": "pay", "queue": "cards", "args": ciphertext}))
	decode[object](without.post("/jobs?allow=plaintext", job))
	for _, r := range requests {
		decode[object](allowed.post(r.path, r.body))
	}
	decode[object](without.post("/schedules/pay/trigger", object{"params": object{"card": "1"}, "allow": []string{"plaintext"}}))
}
