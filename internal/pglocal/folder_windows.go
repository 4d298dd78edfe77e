package pglocal

import (
	"fmt"
	"os"
	"path/filepath"
)

// ownFolder has nothing to check: folders below the user's profile are private.
func ownFolder(string) error { return nil }

// safeBase has nothing to check, as ownFolder.
func safeBase(string) error { return nil }

func readPlain(path string) ([]byte, error) { return os.ReadFile(path) }

// userBase returns the base folder, which is in the user's cache folder.
func userBase() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("pglocal: no cache folder (%w): set %s", err, CacheDirEnv)
	}
	return filepath.Join(cache, "coppice"), nil
}
