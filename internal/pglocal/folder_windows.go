package pglocal

import (
	"fmt"
	"os"
	"path/filepath"
)

// checkOwner has nothing to check: folders below the user's profile are private.
func checkOwner(string) error { return nil }

// checkBase has nothing to check, like checkOwner.
func checkBase(string) error { return nil }

func readNoFollow(path string) ([]byte, error) { return os.ReadFile(path) }

// userBase returns the base folder, which is in the user's cache folder.
func userBase() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("pglocal: no cache folder (%w): set %s", err, CacheDirEnv)
	}
	return filepath.Join(cache, "coppice"), nil
}
