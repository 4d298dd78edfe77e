package deploy_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testrelease"
)

// guestPipeline has a step that waits until the test lets it end. Its ledger names the run and the version of the file.
const guestPipeline = `name: long
schedule: {cron: "0 0 29 2 *", zone: UTC, overlap: allow}
params: {run: none}
steps:
  hold:
    dir: /var/lib/coppice
    script: |
      test -z "${NOTIFY_SOCKET:-}"
      echo "began $run VERSION" >> ledger
      until [ -e "end-$run" ]; do sleep 0.2; done
      echo "ended $run VERSION" >> ledger
`

const guestTicks = `name: ticks
schedule: {cron: "@every 5s", zone: UTC, missed: all, overlap: allow}
steps:
  note:
    script: date +%s -d "$COPPICE_SCHEDULED_AT" >> "$HOME/ticks"
`

// debianServer is a guest with the package, and the ledger that its steps should have written.
type debianServer struct {
	*guest
	version string // of the pipeline that the worker has
	ledger  []string
}

func TestSystemdRunsThePackage(t *testing.T) {
	if os.Getenv("COPPICE_SYSTEMD") == "" {
		t.Skip(`run "make test-systemd"`)
	}
	t.Parallel()
	s := &debianServer{guest: newGuest(t)}
	s.buildPackages()
	s.boot()
	for _, stage := range []struct {
		name string
		run  func()
	}{
		{"install", s.install},
		{"an operator's commands", s.operate},
		{"reload during a step", s.reload},
		{"broken reloads", s.reloadBrokenFiles},
		{"an interrupted drain, and new settings", s.restart},
		{"upgrade during a step", s.upgrade},
		{"failed upgrades", s.failToUpgrade},
		{"an upgrade whose check waits", s.upgradeSlowly},
		{"reboot during a step, with a late database", s.reboot},
		{"no tick was lost", s.checkTicks},
		{"remove during a step, and purge", s.remove},
		{"replace the units of 0.4.0", s.replaceOldUnits},
	} {
		t.Log(stage.name)
		stage.run()
		s.check()
	}
}

func TestSystemdUpgradesTheLastRelease(t *testing.T) {
	if os.Getenv("COPPICE_SYSTEMD") == "" {
		t.Skip(`run "make test-systemd"`)
	}
	t.Parallel()
	source, command := testrelease.Source(t, testrelease.Commit), testrelease.Command(t)
	s := &debianServer{guest: newGuest(t)}
	s.onHost(`go build -buildvcs=false -o "$ROOT/../new" ./cmd/coppice
		.ci/deb "$ROOT/../new" 1.0.0 "$ROOT/opt"
		export GIT_DIR=$(git rev-parse --absolute-git-dir)
		cd '` + source + `'
		.ci/deb '` + command + `' 0.6.0 "$ROOT/root"`)
	s.boot()
	s.follow("A Debian server")
	s.follow("Open the console")
	s.deploy("v1")
	const sql = `sudo -iu postgres psql coppice -Atc "%s"`
	requireOldSchema := func() {
		require.Equal(t, fmt.Sprint(testrelease.SchemaVersion), s.run(fmt.Sprintf(sql, "SELECT max(version_id) FROM coppice.goose_db_version")))
	}

	t.Log("the worker drains beside the old console")
	const startElsewhere = "systemd-run --unit elsewhere --uid coppice --property EnvironmentFile=/etc/coppice/database.env /opt/coppice-old work --kind other "
	s.run("cp /usr/bin/coppice /opt/coppice-old; " + startElsewhere + "-- cat")
	console := s.run("systemctl show -P MainPID coppice-serve")
	end := s.begin("before-upgrade")
	s.await("coppice worker list --json | grep other")
	s.run("mkdir old; mv coppice_*.deb old; mv /opt/coppice_*.deb .")
	s.follow("Upgrade")
	s.awaitDrain()
	requireOldSchema()
	assert.Equal(t, console, s.run("systemctl show -P MainPID coppice-serve"))
	end()

	t.Log("the units wait for a worker elsewhere")
	s.await(`journalctl --unit coppice-work | grep "workers are running.*pid $(systemctl show -P MainPID elsewhere))"`)
	s.fails("kill -0 " + console)
	requireOldSchema()

	t.Log("after a failed migration, the old package works again")
	s.run(fmt.Sprintf(sql, "ALTER TABLE coppice.goose_db_version ADD CONSTRAINT obstacle CHECK (version_id <= "+fmt.Sprint(testrelease.SchemaVersion)+")"))
	s.run("systemctl stop elsewhere")
	s.await("journalctl --unit coppice-work | grep obstacle")
	s.run("apt install --allow-downgrades ./old/coppice_*.deb")
	s.awaitNewCommand()
	s.begin("after-failure")()
	requireOldSchema()

	t.Log("a worker elsewhere is frozen during the second try")
	s.run(fmt.Sprintf(sql, "ALTER TABLE coppice.goose_db_version DROP CONSTRAINT obstacle"))
	s.run(startElsewhere + "--lease 5s -- cat")
	s.await("coppice worker list --json | grep other")
	s.await("systemctl kill --signal CONT elsewhere; systemctl kill --signal STOP elsewhere; " +
		fmt.Sprintf(sql, "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'") + " | grep -x 0")
	s.run("coppice job insert --kind other")
	s.follow("Upgrade")
	s.await("coppice migrate status")
	s.awaitNewCommand()
	s.run("systemctl kill --signal CONT elsewhere")
	s.await("journalctl --unit elsewhere | grep 'register worker'")
	s.run("systemctl stop elsewhere")
	assert.Equal(t, "ready|0", s.run(fmt.Sprintf(sql, "SELECT state, attempt FROM coppice.jobs WHERE kind = 'other'")))
	s.run("coppice work --kind other --until-idle -- cat")
	s.begin("after-upgrade")()
	s.check()
}

// buildPackages puts a package in /root, and in /opt a later one that has one more migration.
func (s *debianServer) buildPackages() {
	s.onHost(`build=$ROOT/..
		go build -buildvcs=false -o "$build/old" ./cmd/coppice
		.ci/deb "$build/old" 1.0.0-rc.1 "$ROOT/root"

		last=$(ls migrations/*.sql | wc -l)
		next=$((last + 1))
		cat >"$build/next.sql" <<-SQL
			-- +goose Up
			COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version $next; oldest program version $last';
		SQL
		printf '{"Replace": {"migrations/%05d_next.sql": "%s"}}' $next "$build/next.sql" >"$build/overlay.json"
		go build -buildvcs=false -overlay "$build/overlay.json" -o "$build/new" ./cmd/coppice
		.ci/deb "$build/new" 1.0.0 "$ROOT/opt"`)
}

// check waits until all jobs have ended. Each step must have run once and to its end, and the invariants must hold.
func (s *debianServer) check() {
	s.await(`test "$(sudo -iu postgres psql coppice -Atc 'SELECT count(*) FROM coppice.jobs')" = 0`)
	require.Equal(s.t, strings.Join(s.ledger, "\n"), s.run("cat /var/lib/coppice/ledger 2>/dev/null || true"))
	require.Equal(s.t, "0", s.run(`sudo -iu postgres psql coppice -Atc 'SELECT count(*) FROM coppice.dead_jobs'`))
	s.run("coppice doctor --history")
}

func (s *debianServer) deploy(version string) {
	s.write("/etc/coppice/pipelines/long.yaml", strings.ReplaceAll(guestPipeline, "VERSION", version))
	s.follow("Change the pipelines")
	s.version = version
}

// begin starts a step, and returns the function that lets it end.
func (s *debianServer) begin(run string) (end func()) {
	entry := run + " " + s.version
	expect := func(line string) {
		s.ledger = append(s.ledger, line)
		require.Eventually(s.t, func() bool { // from outside, since the guest may shut down
			text, _ := os.ReadFile(s.root + "/var/lib/coppice/ledger")
			return strings.Contains(string(text), line)
		}, guestPatience, 100*time.Millisecond, line)
	}
	s.run("coppice schedule trigger long --yes --param run=" + run)
	expect("began " + entry)
	return func() {
		s.write("/var/lib/coppice/end-"+run, "")
		expect("ended " + entry)
	}
}

func (s *debianServer) workerPID() string { return s.run("systemctl show -P MainPID coppice-work") }

func (s *debianServer) awaitDrain() { s.await("systemctl is-active coppice-work | grep deactivating") }

// awaitNewCommand waits until both units run the command that is installed.
func (s *debianServer) awaitNewCommand() {
	for _, unit := range []string{"coppice-work", "coppice-serve"} {
		s.await(fmt.Sprintf(`systemctl is-active %s; test /proc/$(systemctl show -P MainPID %[1]s)/exe -ef /usr/bin/coppice`, unit))
	}
}

func (s *debianServer) install() {
	s.fails("id postgres")
	count, _ := s.follow("A Debian server")
	assert.LessOrEqual(s.t, count, 5)
	_, out := s.follow("Operate it")
	assert.NotContains(s.t, out, "private")
	s.await("grep berlin /var/lib/coppice/sales-*.csv")

	s.follow("Open the console")
	s.await(`exec 3<>/dev/tcp/127.0.0.1/8080; printf 'GET /readyz HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3; grep '200 OK' <&3`)
	for socket := range strings.Lines(s.run("ss --no-header --listening --numeric --tcp --udp")) {
		assert.Regexp(s.t, `^(127\.0\.0\.1|\[::1\]):`, strings.Fields(socket)[4])
	}
	assert.Empty(s.t, s.run("systemd-analyze verify --man=no /usr/lib/systemd/system/coppice-*"))
	s.run(`cd /usr/share; . bash-completion/completions/coppice; complete -p coppice
		grep '^#compdef' zsh/vendor-completions/_coppice; grep 'complete -c coppice' fish/vendor_completions.d/coppice.fish`)
}

func (s *debianServer) operate() {
	s.run("useradd --create-home alice")
	assert.Contains(s.t, s.fails("sudo -iu alice coppice status"), "run the command with sudo")
	s.run("sudo -iu alice coppice work --config /etc/coppice/pipelines --dry-run")
	assert.Contains(s.t, s.run("sudo coppice schedule list"), "nightly")
	assert.Contains(s.t, s.fails("COPPICE_DATABASE_URL=host=/opt coppice status"), "/opt")
	assert.Contains(s.t, s.fails("COPPICE_CACHE_DIR=/dev/null coppice status"), "private")
	assert.Contains(s.t, s.fails("COPPICE_POSTGRES=none coppice bench flat"), "COPPICE_POSTGRES")
	assert.Contains(s.t, s.fails("/usr/lib/coppice/create-database"), "already exists")
}

func (s *debianServer) reload() {
	pid := s.workerPID()
	s.write("/etc/coppice/pipelines/ticks.yaml", guestTicks)
	s.deploy("v1")
	end := s.begin("before-reload")
	s.deploy("v2")
	s.begin("after-reload")()
	end()
	assert.Equal(s.t, pid, s.workerPID())
}

func (s *debianServer) reloadBrokenFiles() {
	end := s.begin("before-typo")
	// Only the worker itself can tell that it lacks a variable.
	for field, cause := range map[string]string{"aftr: [b]": "aftr", "secrets: [NEW_TOKEN]": "NEW_TOKEN"} {
		s.write("/etc/coppice/pipelines/broken.yaml", "name: broken\nsteps: {a: {script: date, "+field+"}}")
		s.fails("systemctl reload coppice-work")
		s.fails("systemctl reload coppice-work")
		s.await("systemctl status --full coppice-work | grep " + cause)
		s.await("coppice status | grep " + cause)
	}
	s.begin("after-typo")()
	s.run("rm /etc/coppice/pipelines/broken.yaml; systemctl reload coppice-work")
	s.await("! coppice status | grep broken.yaml")
	end()
}

func (s *debianServer) restart() {
	end := s.begin("interrupted")
	s.run("systemctl --no-block stop coppice-work")
	s.await("journalctl --unit coppice-work | grep 'long:hold, job'")
	s.run("sleep 1; systemctl kill --kill-who=main coppice-work") // a signal within half a second of the first is ignored
	s.await("systemctl is-active coppice-work | grep inactive")

	s.write("/etc/coppice/pipelines/secret.yaml", "name: secret\nsteps: {a: {script: date, secrets: [NEW_TOKEN]}}")
	s.fails("systemctl start coppice-work")
	s.write("/etc/coppice/work.env", "NEW_TOKEN=0123456789abcdef\nWORK_OPTIONS=--health 8081\n")
	s.run("systemctl restart coppice-work; ss -ltn | grep 127.0.0.1:8081")

	s.run("coppice dlq retry --queue long --yes")
	s.ledger = append(s.ledger, "began interrupted "+s.version)
	end()
}

func (s *debianServer) checkTicks() {
	s.await(`test "$(sort -n /var/lib/coppice/ticks | tail -1)" -gt ` + s.run("date +%s"))
	s.run("coppice schedule pause ticks --yes; rm /etc/coppice/pipelines/ticks.yaml")
	s.check()
	ticks := strings.Fields(s.run("sort -n /var/lib/coppice/ticks"))
	assert.Equal(s.t, strings.Fields(s.run("seq "+ticks[0]+" 5 "+ticks[len(ticks)-1])), ticks)
}

const guestReinstall = "apt install --reinstall ./coppice_*.deb"

func (s *debianServer) upgrade() {
	pid := s.workerPID()
	end := s.begin("before-upgrade")
	s.run("rm coppice_*.deb; mv /opt/coppice_*.deb .")
	s.follow("Upgrade")
	s.awaitDrain()
	s.fails("coppice migrate status")

	// Neither waits for the drain, nor ends it.
	s.run(guestReinstall)
	s.run("systemctl restart postgresql")
	assert.Equal(s.t, pid, s.workerPID())
	end()
	s.awaitNewCommand()
	s.run("coppice migrate status")
	s.begin("after-upgrade")()
}

func (s *debianServer) failToUpgrade() {
	const advice = "systemctl start coppice-upgrade"
	pid := s.workerPID()
	s.run("systemctl stop postgresql 'postgresql@*'")
	assert.Contains(s.t, s.run(guestReinstall), advice)
	s.run("systemctl start postgresql")
	s.write("/etc/coppice/pipelines/broken.yaml", "steps: [")
	assert.Contains(s.t, s.run(guestReinstall), advice)
	s.begin("failed-upgrade")()
	assert.Equal(s.t, pid, s.workerPID())
	s.run("rm /etc/coppice/pipelines/broken.yaml; " + advice)
	s.awaitNewCommand()
}

func (s *debianServer) upgradeSlowly() {
	pid := s.workerPID()
	s.run(`systemd-run --uid postgres psql coppice -c 'LOCK coppice.goose_db_version; SELECT pg_sleep(600)'`)
	const sleepers = `sudo -iu postgres psql -Atc "SELECT %s FROM pg_stat_activity WHERE wait_event = 'PgSleep'" | grep t`
	s.await(fmt.Sprintf(sleepers, "true"))
	assert.Contains(s.t, s.run(guestReinstall), "continues in the background")
	assert.Equal(s.t, pid, s.workerPID())
	s.run(fmt.Sprintf(sleepers, "pg_cancel_backend(pid)"))
	s.awaitNewCommand()
}

func (s *debianServer) reboot() {
	during := func(run string, prepare func()) {
		end := s.begin(run)
		prepare()
		s.run("systemctl reboot")
		s.awaitDrain()
		s.await("systemctl is-active coppice-serve | grep inactive")
		s.run("pg_isready")
		end()
		require.Eventually(s.t, s.isDown, guestPatience, 100*time.Millisecond)
		s.boot()
	}
	during("reboot", func() {})
	s.awaitNewCommand()
	assert.Equal(s.t, "0", s.run("systemctl show -P NRestarts coppice-work"))

	// The worker drains already, so another SIGTERM would stop its step.
	during("upgrade-and-reboot", func() {
		s.run("systemctl disable postgresql; " + guestReinstall)
		s.awaitDrain()
	})
	s.await(`test "$(systemctl show -P NRestarts coppice-work)" -gt 5`) // systemd's default limit
	s.run("systemctl enable --now postgresql")
	s.awaitNewCommand()
	s.begin("after-reboot")()
}

func (s *debianServer) remove() {
	const listFiles = "cksum /etc/coppice/*.env /etc/coppice/pipelines/* /var/lib/coppice/*.csv"
	files := s.run(listFiles)
	end := s.begin("remove")
	s.run("systemd-run --unit removal --remain-after-exit apt-get remove coppice")
	s.awaitDrain()
	end()
	s.await("systemctl show -P SubState removal | grep exited")
	s.run("apt purge coppice")
	assert.Empty(s.t, s.run("find /usr /etc/systemd -name '*coppice*'"))
	assert.Equal(s.t, files, s.run(listFiles))
	s.run("apt install ./coppice_*.deb")
	s.fails("systemctl is-active coppice-work coppice-serve")
	s.run("systemctl start coppice-work")
}

func (s *debianServer) replaceOldUnits() {
	s.run("cp /usr/bin/coppice /usr/local/bin; apt purge coppice")
	s.onHost(`release=2b108a08:examples/deploy
		git archive $release/systemd | tar -xC "$ROOT/etc/systemd/system"
		git show $release/coppice.yaml >"$ROOT/etc/coppice/coppice.yaml"`)
	s.run("systemctl enable --now coppice-work coppice-serve; test -L /var/lib/coppice")
	pid := s.workerPID()
	assert.Contains(s.t, s.run("apt install ./coppice_*.deb"), "hides this package's unit")
	assert.Equal(s.t, pid, s.workerPID())
	s.follow("Replace the units of 0.4.0")
	s.awaitNewCommand()
	s.run("coppice tree wait $(coppice job insert --kind echo)")
	s.begin("after-old-units")()
}
