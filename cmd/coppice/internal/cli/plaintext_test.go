//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

const plaintextAdvice = "set " + app.KeysEnv + ", or pass --allow plaintext"

// withKeys calls a function in a shell that has the keys.
func (f *fixture) withKeys(call func()) {
	f.env[app.KeysEnv] = "k1:" + strings.Repeat("A", 43) + "="
	defer delete(f.env, app.KeysEnv)
	call()
}

func TestAShellWithoutKeysStoresNoPlaintextAmongEncryptedJobs(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: cards\nparams: {card: none}\nsteps: {s: {command: [echo, '{card}']}}")
	d.write("tree.json", `{"kind": "report", "queue": "mail", "children": [{"kind": "pay", "queue": "cards", "args": "zqzq"}]}`)
	d.write("rows.csv", "card,name\nzqzq,ann\n")
	var approval string
	d.withKeys(func() {
		approval = d.insertDocument(`{"kind": "pay", "queue": "cards", "children": [{"kind": "coppice.signal", "wait_for": {"name": "ok", "timeout": "1h"}}]}`)
		d.runWords("schedule create runs --cron @manual --job " + d.path("p.yaml")).ok()
		d.runWords(`schedule create unused --cron @manual --kind pay --queue unused --args "encrypted"`).ok()
	})
	commands := []string{
		`job insert --kind pay --queue cards --args "zqzq"`,
		"tree insert " + d.path("tree.json"),
		"tree insert --param card=zqzq " + d.path("p.yaml"),
		"tree insert --kind pay --parent-kind report --queue cards --each " + d.path("rows.csv"),
		`schedule create new --cron @daily --kind pay --queue cards --args "zqzq"`,
		`schedule update unused --args "zqzq" --yes`,
		"schedule trigger runs --param card=zqzq --yes",
		"schedule update runs --param card=zqzq --yes",
		`signal send --signal ok --payload "zqzq" --yes --dry-run`,
		`signal send ` + approval + ` ok --payload "zqzq" --yes`,
		"run --param card=zqzq " + d.path("p.yaml"),
	}
	for _, line := range commands {
		d.runWords(line).fails(exitFailed, plaintextAdvice)
	}
	assert.False(t, d.stores("zqzq"))

	for _, line := range []string{
		`job insert --kind pay --queue mail --args "plain"`, `schedule create plain --cron @daily --kind pay --queue mail --args "plain"`,
		"schedule update unused --cron @daily --yes", "schedule trigger unused --yes", "signal send " + approval + " ok --dry-run",
	} {
		assert.NotContains(t, d.runWords(line).ok(), "plaintext", line)
	}
	for _, line := range commands {
		got := d.runWords(line + " --allow plaintext")
		assert.Equal(t, exitOK, got.code, "%s: %s", line, got.err)
	}
	assert.True(t, d.stores("zqzq"))
}

func TestOnlyTheRecentJobsOfAQueueSayThatItIsEncrypted(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "")
	insert := func(queue string, n string) {
		d.exec(`SELECT {s}.insert_job('other', '{}'::json, queue => '` + queue + `') FROM generate_series(1, ` + n + `)`)
	}
	d.withKeys(func() {
		d.runWords("job insert --kind pay --queue finished").ok()
		d.workUntilIdle("true", "--kind", "pay")
		d.runWords("job insert --kind pay --queue cards").ok()
	})
	insert("mail", "2000")
	d.runWords("job insert --kind pay --queue finished").fails(exitFailed, "the recent jobs of queue finished are encrypted")
	d.runWords("job insert --kind pay --queue mail").ok()
	insert("cards", "19")
	d.runWords("job insert --kind pay --queue cards").fails(exitFailed, plaintextAdvice)
	insert("cards", "1")
	d.runWords("job insert --kind pay --queue cards").ok()
}

func TestARunWithoutKeysDoesNotReplaceAnEncryptedOne(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "steps: {s: {script: 'echo done'}}")
	d.withKeys(func() { d.start().ok() })
	d.start("--new").fails(exitFailed, plaintextAdvice)
	assert.Equal(t, "done\n", d.start("--new", "--allow", "plaintext").ok())
}

func TestARunWithoutKeysDoesNotFollowAFailedEncryptedOne(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "params: {card: none}\nsteps: {s: {script: 'test $card != bad || exit 65'}}")
	d.withKeys(func() { d.start("--param", "card=bad").fails(exitFailed, "s failed") })
	d.start("--param", "card=zqzq").fails(exitFailed, plaintextAdvice)
	assert.False(t, d.stores("zqzq"))
	d.start("--param", "card=plain", "--allow", "plaintext").ok()
	d.start("--param", "card=next").ok()
}
