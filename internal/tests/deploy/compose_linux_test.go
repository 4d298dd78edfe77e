package deploy_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// composePipeline has a step that runs until the test ends it. Each attempt writes to its run's ledger, on the shared volume.
const composePipeline = `name: long
concurrency: 1
params: {run: {required: true}}
secrets: [API_KEY]
steps:
  wait:
    max_attempts: 2
    script: |
      cd /var/lib/coppice
      uname -n > "$run.worker"
      echo "start VERSION" >> "$run.ledger"
      until [ -e "$run.end" ]; do sleep 0.5; done
      echo "end VERSION" >> "$run.ledger"
`

const (
	composeVolume  = "/var/lib/containers/storage/volumes/coppice_data/_data/"
	composeCoppice = "docker compose exec console coppice "
	composeBoot    = "podman start --all --filter restart-policy=always" // as podman-restart.service does
)

// composeProject follows the deployment page's commands for Compose.
type composeProject struct {
	*podmanHost
	version string            // of the pipeline that the workers have
	ledgers map[string]string // what each run must have written in the end
}

func TestComposeRunsUnderPodman(t *testing.T) {
	if os.Getenv("COPPICE_CONTAINERS") == "" {
		t.Skip(`run "make test-containers"`)
	}
	p := &composeProject{podmanHost: newPodmanHost(t), ledgers: map[string]string{}}
	for _, phase := range []struct {
		name string
		run  func()
	}{
		{"start", p.install},
		{"reload", p.reload},
		{"broken file and failed migration", p.failToDeploy},
		{"exit after a reload", p.restartAfterExit},
		{"upgrade", p.upgrade},
		{"reboot", p.reboot},
		{"reboot without a drain", p.losePower},
	} {
		t.Log(phase.name)
		phase.run()
		p.check()
	}
}

// check waits for all jobs, and then checks the ledgers, the invariants and the console.
func (p *composeProject) check() {
	p.await(`docker compose exec postgres psql -U coppice -Atc 'SELECT count(*) FROM coppice.jobs' | grep -x 0`)
	for run, want := range p.ledgers {
		require.Equal(p.t, want, p.run("cat "+composeVolume+run+".ledger"), run)
	}
	require.NotContains(p.t, p.run(composeCoppice+"doctor --history"), "search_path")
	require.Regexp(p.t, `dead letters +none`, p.run(composeCoppice+"status"))
	require.Contains(p.t, p.run("curl -fsS http://127.0.0.1:8080/"), "<title>")
	const list = "curl -fsS http://127.0.0.1:8080/api/v1/schedules"
	require.Contains(p.t, p.fails(list), "401")
	require.Contains(p.t, p.run(". ./.env; "+list+` --oauth2-bearer "$COPPICE_ADMIN_TOKEN"`), "nightly")
}

func (p *composeProject) writePipeline(version string) {
	p.version = version
	p.write("examples/deploy/pipelines/long.yaml", strings.ReplaceAll(composePipeline, "VERSION", version))
}

// begin starts a run, and returns the worker that runs its step.
func (p *composeProject) begin(run string) (worker string) {
	p.ledgers[run] = fmt.Sprintf("start %s\nend %[1]s", p.version)
	p.run(composeCoppice + "schedule trigger long --yes --param run=" + run)
	p.await("test -s " + composeVolume + run + ".ledger")
	return p.run("cat " + composeVolume + run + ".worker")
}

// occupy starts a step on each worker, and returns the runs by worker.
func (p *composeProject) occupy(name string) map[string]string {
	runs := map[string]string{}
	for _, run := range []string{name + "-a", name + "-b"} {
		runs[p.begin(run)] = run
	}
	require.Len(p.t, runs, 2)
	return runs
}

func (p *composeProject) end(run string) { p.run("touch " + composeVolume + run + ".end") }

func (p *composeProject) endAll(runs map[string]string) {
	for _, run := range runs {
		p.end(run)
	}
}

func (p *composeProject) awaitLog(service, text string) {
	p.await(fmt.Sprintf("podman logs coppice-%s-1 2>&1 | grep -F '%s'", service, text))
}

func (p *composeProject) startedAt(service string) string {
	return p.run("podman inspect --format '{{.State.StartedAt}}' coppice-" + service + "-1")
}

func (p *composeProject) awaitReady() {
	p.await(`podman healthcheck run coppice-worker-1-1
		podman healthcheck run coppice-worker-2-1
		curl -fsS --max-time 10 http://127.0.0.1:8080/readyz`)
}

func (p *composeProject) install() {
	p.follow("Container image")
	assert.Contains(p.t, p.fails("docker compose up --wait"), "set it in .env")
	p.run(p.block("Compose"))
	p.await(composeCoppice + "tree wait 1 | grep 245")
	assert.Equal(p.t, "127.0.0.1:8080->8080/tcp", p.run("podman ps --format '{{.Ports}}'"))
	assert.Contains(p.t, p.fails(p.block("Compose")), "cannot overwrite", "the database would keep the old password")

	p.writePipeline("v1")
	p.write("examples/deploy/secrets.env", "API_KEY=a-key-for-this-test\n")
	p.run(p.block("Replace the containers"))
}

func (p *composeProject) reload() {
	runs := p.occupy("before-reload")
	p.writePipeline("v2")
	p.run(p.block("Reload the pipelines"))
	for worker := range runs {
		p.awaitLog(worker, "reloaded: ")
	}
	p.endAll(runs)
	p.endAll(p.occupy("after-reload"))
}

func (p *composeProject) failToDeploy() {
	started := p.startedAt("worker-1")
	p.write("examples/deploy/pipelines/broken.yaml", "name: broken\nsteps: {a: {comand: [date]}}\n")
	assert.Contains(p.t, p.fails(p.block("Reload the pipelines")), "broken.yaml")
	assert.Contains(p.t, p.fails(p.block("Replace the containers")), "broken.yaml")

	p.run("docker compose exec worker-1 sh -c 'kill -HUP 1'")
	p.await(composeCoppice + "status | grep broken.yaml")
	p.endAll(p.occupy("broken"))
	p.run("rm pipelines/broken.yaml\n" + p.block("Reload the pipelines"))
	p.await(composeCoppice + "status")

	assert.Contains(p.t, p.fails("export POSTGRES_PASSWORD=wrong\n"+p.block("Replace the containers")), "password authentication failed")
	assert.Equal(p.t, started, p.startedAt("worker-1"))
}

func (p *composeProject) restartAfterExit() {
	started := p.startedAt("worker-1")
	p.run("kill $(podman inspect --format '{{.State.Pid}}' coppice-worker-1-1)")
	p.awaitLog("worker-1", "drained")
	p.awaitReady()
	assert.NotEqual(p.t, started, p.startedAt("worker-1"))
}

func (p *composeProject) upgrade() {
	p.write("cmd/coppice/next.go", `package main; import "os"; var _ = os.Getenv("THE_NEXT_RELEASE")`)
	p.follow("Container image")
	database := p.startedAt("postgres")
	runs := p.occupy("upgrade")
	wait := p.start(p.block("Replace the containers"))

	p.awaitLog("worker-1", "draining; waiting for 1 job")
	time.Sleep(12 * time.Second) // longer than the default grace of both Compose and the worker
	p.await(composeCoppice + "status | grep draining")
	p.end(runs["worker-2"])
	require.Equal(p.t, "worker-2", p.begin("first-drain"))
	p.end(runs["worker-1"])

	p.awaitLog("worker-2", "draining; waiting for 1 job")
	require.Equal(p.t, "worker-1", p.begin("second-drain"))
	p.end("first-drain")
	p.end("second-drain")
	wait()
	p.awaitReady()
	p.run("for name in worker-1 worker-2 console; do docker compose exec $name grep -q THE_NEXT_RELEASE /usr/local/bin/coppice; done")
	assert.Equal(p.t, database, p.startedAt("postgres"))
}

func (p *composeProject) reboot() {
	runs := p.occupy("before-reboot")
	wait := p.start(p.block("Reboot the host"))
	for worker := range runs {
		p.awaitLog(worker, "draining; waiting for 1 job")
	}
	p.run("podman healthcheck run coppice-postgres-1")
	p.endAll(runs)
	wait()
	p.powerOff()
	p.boot()

	// In the worst order, the database starts last.
	p.run("podman start coppice-worker-1-1 coppice-worker-2-1 coppice-console-1")
	p.await("podman inspect --format '{{.RestartCount}}' coppice-worker-1-1 | grep -vx 0")
	p.run("podman start coppice-postgres-1")
	p.awaitReady()
	p.endAll(p.occupy("after-reboot"))
}

func (p *composeProject) losePower() {
	p.begin("lost")
	p.ledgers["lost"] = "start v2\nstart v2\nend v2"
	p.powerOff()
	p.boot()
	p.run(composeBoot)
	p.awaitReady()
	p.end("lost")
}
