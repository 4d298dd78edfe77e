package repocheck_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The package here has only the folder of the pipelines and the scripts that run at a removal. dpkg installs it below a folder of the test.
func TestDeployDebianRemovalKeepsALinkToThePipelines(t *testing.T) {
	t.Parallel()
	scripts := deployFiles(t, "debian/p*rm")
	if _, err := exec.LookPath("dpkg"); err != nil {
		t.Skip("no dpkg")
	}
	dir := t.TempDir()
	run := func(script string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", `PATH=$PATH:/usr/sbin:/sbin
			dpkg() { command dpkg --root="$PWD/root" --log=/dev/null --force-not-root --force-script-chrootless "$@" >&2; }
			`+script)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, string(out))
		return string(out)
	}
	run(`mkdir -p package/etc/coppice/pipelines root/var/lib/dpkg; mkdir -m 755 package/DEBIAN
		printf 'Package: coppice\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: none\n' >package/DEBIAN/control`)
	for name, text := range scripts {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "package/DEBIAN", filepath.Base(name)), []byte(text), 0o600))
	}
	run(`chmod 755 package/DEBIAN/p*rm; dpkg-deb --root-owner-group --build package coppice.deb; dpkg -i coppice.deb; dpkg --purge coppice`)
	assert.NoDirExists(t, filepath.Join(dir, "root/etc/coppice"), "an empty folder goes")

	run(`dpkg -i coppice.deb; cd root/etc/coppice; mkdir releases; mv pipelines releases/1; touch releases/1/nightly.yaml; ln -s releases/1 pipelines`)
	for _, action := range []string{"-i coppice.deb", "--remove coppice", "--purge coppice", "-i coppice.deb", "--purge coppice"} {
		run("dpkg " + action)
		assert.Equal(t, "releases/1\npipelines\nreleases\n", run(`cd root/etc/coppice; readlink pipelines; ls -A`), action)
	}
}
