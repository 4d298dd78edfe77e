package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestWorkerReadsAChangedPasswordFile(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := onOwnServer(t)
	rules := "local all app scram-sha-256\nlocal all all trust\n"
	require.NoError(t, os.WriteFile(d.column(`SELECT current_setting('hba_file')`), []byte(rules), 0o600))
	d.exec(`SELECT pg_reload_conf()`)
	setPassword := func(password string) {
		d.exec(`ALTER ROLE app PASSWORD '` + password + `'`)
		d.write("passwords", "*:*:*:app:"+password+"\n")
	}
	setPassword("oak")
	d.env["PGPASSFILE"] = d.path("passwords")
	d.spawn("work", "--kind", "k", "--", "true")
	const listeners = `SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'LISTEN%'`
	d.awaitColumn("1", listeners)
	d.run("status").fails(exitDatabase, "password authentication failed") // this process has no such file

	setPassword("elm")
	d.exec(`SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'`)
	d.env[app.DatabaseEnv] = d.Admin
	d.insertDocument(`{"kind": "k"}`)
	d.awaitColumn("completed", `SELECT state FROM {s}.history`)
	d.awaitColumn("1", listeners)
}
