//go:build unix

package pglocal

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func tarOf(t *testing.T, headers ...tar.Header) io.Reader {
	t.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, header := range headers {
		require.NoError(t, w.WriteHeader(&header))
		_, err := w.Write(make([]byte, header.Size))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return &archive
}

func TestUnpackingStaysInsideItsFolder(t *testing.T) {
	t.Parallel()
	outside := t.TempDir()
	link := func(name, to string) tar.Header {
		return tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: to}
	}
	for name, headers := range map[string][]tar.Header{
		"parent":         {{Name: "../escaped"}},
		"absolute":       {{Name: filepath.Join(outside, "escaped")}},
		"through a link": {link("lib", outside), {Name: "lib/escaped"}},
		"over a link":    {link("lib", filepath.Join(outside, "escaped")), {Name: "lib"}},
		"link":           {link("lib", "../escaped")},
		"chain of links": {link("here", "."), link("here/up", "..")},
		"hard link":      {{Typeflag: tar.TypeLink, Name: "lib", Linkname: "../escaped"}},
		"pipe":           {{Typeflag: tar.TypeFifo, Name: "pipe"}},
	} {
		require.ErrorContains(t, untar(t.Context(), tarOf(t, headers...), filepath.Join(outside, name), 1<<20), `entry "`, name)
		require.NoFileExists(t, filepath.Join(outside, "escaped"), name)
	}
}

func TestUnpackedFilesAreReadableAndHaveNoSpecialModes(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), "unpacked")
	require.NoError(t, untar(t.Context(), tarOf(t,
		tar.Header{Name: "./", Typeflag: tar.TypeDir, Mode: 0o700},
		tar.Header{Name: "./bin/postgres", Mode: 0o4777, Size: 1},
		tar.Header{Name: "./bin/postmaster", Typeflag: tar.TypeLink, Linkname: "./bin/postgres"},
		tar.Header{Name: "./share/postgres.bki", Mode: 0o600},
	), folder, 1<<20))
	for name, want := range map[string]fs.FileMode{".": fs.ModeDir | 0o755, "bin/postmaster": 0o755, "share/postgres.bki": 0o644} {
		info, err := os.Stat(filepath.Join(folder, name))
		require.NoError(t, err)
		require.Equal(t, want, info.Mode(), name)
	}
}

func TestUnpackingIsBoundedAndCanBeCancelled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	err := untar(t.Context(), tarOf(t, tar.Header{Name: "a", Size: 5000}), filepath.Join(dir, "large"), 4096)
	require.ErrorContains(t, err, "larger than the limit")
	many := tarOf(t, tar.Header{Name: "a"}, tar.Header{Name: "b"}, tar.Header{Name: "c"})
	err = untar(t.Context(), many, filepath.Join(dir, "many"), 1024)
	require.ErrorContains(t, err, "larger than the limit")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, untar(ctx, tarOf(t, tar.Header{Name: "a"}), filepath.Join(dir, "cancelled"), 4096), context.Canceled)
}
