package pglocal

import (
	"debug/elf"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// programWith returns the smallest ELF file that names a dynamic loader.
func programWith(t *testing.T, loader string) string {
	t.Helper()
	const headerSize, segmentSize = 64, 56
	program, err := binary.Append(nil, binary.LittleEndian, struct {
		elf.Header64
		elf.Prog64
	}{
		elf.Header64{Ident: [16]byte{0x7f, 'E', 'L', 'F', 2, 1, 1}, Version: 1, Phoff: headerSize, Phentsize: segmentSize, Phnum: 1},
		elf.Prog64{Type: uint32(elf.PT_INTERP), Off: headerSize + segmentSize, Filesz: uint64(len(loader))},
	})
	require.NoError(t, err)
	return string(program) + loader
}

func TestMuslIsRecognizedByTheLoaderOfTheShell(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files map[string]string
		musl  bool
	}{
		"musl": {map[string]string{"bin/sh": programWith(t, "/lib/ld-musl-x86_64.so.1")}, true},
		"glibc, musl too": {
			map[string]string{"bin/sh": programWith(t, "/lib64/ld-linux-x86-64.so.2"), "lib/ld-musl-x86_64.so.1": ""}, false,
		},
		"Alpine, no shell": {map[string]string{"etc/alpine-release": "3.21"}, true},
		"unknown":          {nil, false},
	} {
		root := t.TempDir()
		for path, content := range c.files {
			require.NoError(t, os.MkdirAll(filepath.Join(root, filepath.Dir(path)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(root, path), []byte(content), 0o644))
		}
		require.Equal(t, c.musl, usesMusl(root), name)
	}
}
