package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestEncryptionCommands(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1, "args": `{"card": "4242"}`})
	first, second := f.run("encryption", "keygen", "k1").ok(), f.run("encryption", "keygen", "k2").ok()
	f.run("encryption", "keygen", "a:b").fails(exitUsage, "a key id must be")
	assert.Contains(t, f.run("encryption", "status").ok(), "(plaintext)")
	const create, warning = "create s --kind k --queue q --args 1 --cron @daily --dry-run", "would store plaintext"
	assert.NotContains(t, f.schedule(create).err, warning, "nothing is encrypted")
	f.run("encryption", "reencrypt", "--yes").fails(exitUsage, app.KeysEnv+" is not set")

	f.env[app.KeysEnv] = strings.TrimPrefix(first, "k1:")
	f.run("encryption", "status").fails(exitFailed, app.KeysEnv+": encryption key 1: expected ID:SECRET")
	f.env[app.KeysEnv] = first
	f.run("encryption", "reencrypt").fails(exitUsage, "This encrypts 1 payload with key k1")
	assert.Equal(t, view.Reencrypted{Key: "k1", Rewritten: 1},
		readJSON[view.Reencrypted](f.run("encryption", "reencrypt", "--yes", "--json")))
	assert.Contains(t, f.run("dlq", "show", "1").ok(), "(encrypted with key k1)")
	assert.NotContains(t, f.run("dlq", "edit", "1", "--set", "name=ann").ok(), "4242")
	assert.JSONEq(t, `{"card": "4242", "name": "ann"}`, string(readJSON[view.Payloads](f.run("encryption", "decrypt", "1", "--json")).Args))
	assert.NotContains(t, f.run("audit", "--json").ok(), `"card"`)

	f.env[app.KeysEnv] = second
	f.run("encryption", "reencrypt", "--yes").fails(exitFailed, "1 payload not under key k2, of which 1 could not be decrypted")
	f.env[app.KeysEnv] = second + first
	f.run("encryption", "reencrypt", "--yes").ok()

	assert.NotContains(t, f.schedule(create).err, warning, "it has keys")
	delete(f.env, app.KeysEnv)
	f.schedule(create).fails(exitFailed, warning)
	require.Equal(t, []view.KeyUse{{Key: "k2", Table: "dead_jobs", Payloads: 1}},
		readJSON[[]view.KeyUse](f.run("encryption", "status", "--json")))
	f.run("encryption", "decrypt", "1").fails(exitFailed, `cannot decrypt the args with key "k2"`)
	f.run("dlq", "edit", "1", "--set", "name=bob").fails(exitFailed, "only by a program that has the encryption keys")
	assert.Contains(t, f.run("dlq", "list", "--args", `{"card": "4242"}`).err, "encrypted and cannot be searched")
	assert.Contains(t, f.run("job", "search", "coppice").err, "encrypted and cannot be searched")
	f.insert("dead_jobs", row{"id": 2, "args": `{"card": "4242"}`})
	assert.Len(t, readJSON[view.DeadLetters](f.run("dlq", "list", "--args", `{"card": "4242"}`, "--json")).Letters, 1)
	f.run("job", "search", "coppice").ok()
	f.exec(`SELECT setval('{s}.job_ids', 100)`)
	f.run("job", "insert", "--kind", "task", "--queue", "q").fails(exitFailed, warning)
}
