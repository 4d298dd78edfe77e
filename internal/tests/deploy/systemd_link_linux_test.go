package deploy_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The pipelines are in a link to a release's folder, as docs/operations/daily-deployment.md recommends.
func TestSystemdKeepsALinkToThePipelinesInAnUpgrade(t *testing.T) {
	if os.Getenv("COPPICE_SYSTEMD") == "" {
		t.Skip(`run "make test-systemd"`)
	}
	t.Parallel()
	s := &debianServer{guest: newGuest(t)}
	s.buildPackages()
	s.boot()
	s.follow("A Debian server")
	s.run("cd /etc/coppice; mkdir releases; mv pipelines releases/1; ln -s releases/1 pipelines")
	s.deploy("v1")

	pid := s.workerPID()
	end := s.begin("before-upgrade")
	s.run("rm coppice_*.deb; mv /opt/coppice_*.deb .")
	s.follow("Upgrade")
	s.awaitDrain()
	assert.Equal(t, pid, s.workerPID())
	end()
	s.await(`systemctl is-active coppice-work; test /proc/$(systemctl show -P MainPID coppice-work)/exe -ef /usr/bin/coppice`)
	s.begin("after-upgrade")()
	s.check()

	s.run("cd /etc/coppice; test -L pipelines; cp -R releases/1 releases/2; sed -i s/v1/v2/ releases/2/long.yaml; ln -sfn releases/2 pipelines")
	s.await("sudo coppice worker reload")
	s.version = "v2"
	s.write("/etc/coppice/releases/2/broken.yaml", "name: broken\nsteps: {a: {script: date, secrets: [NEW_TOKEN]}}")
	assert.Contains(t, s.fails("sudo coppice worker reload"), "NEW_TOKEN")
	s.begin("after-reload")()
	s.check()
}
