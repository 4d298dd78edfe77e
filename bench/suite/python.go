package suite

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
)

// celeryVersion is the version that is measured.
const celeryVersion = "5.6.3"

// installCelery returns a Python that has Celery. It installs one in the user's cache on first use: from conda-forge if there is
// micromamba, and otherwise as a virtual environment.
func installCelery(ctx context.Context, progress func(string)) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	folder := filepath.Join(cache, "coppice-tools", "celery-"+celeryVersion)
	python, done := filepath.Join(folder, "bin", "python3"), filepath.Join(folder, "installed")
	if _, err := os.Stat(done); err == nil {
		return python, nil
	}
	progress("installing Celery in " + folder)
	if err := os.RemoveAll(folder); err != nil {
		return "", err
	}
	commands := [][]string{{"python3", "-m", "venv", folder}, {python, "-m", "pip", "install", "celery[redis]==" + celeryVersion, "hiredis"}}
	if _, err := exec.LookPath("micromamba"); err == nil {
		commands = [][]string{{
			"micromamba", "create", "--yes", "--quiet", "--prefix", folder, "--override-channels", "--channel", "conda-forge",
			"python=3.13", "celery=" + celeryVersion, "redis-py", "hiredis",
		}}
	}
	for _, command := range commands {
		if err := runCommand(exec.CommandContext(ctx, command[0], command[1:]...)); err != nil {
			return "", err
		}
	}
	return python, os.WriteFile(done, nil, 0o600)
}
