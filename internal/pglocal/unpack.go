package pglocal

import (
	"archive/tar"
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/xi2/xz"
)

const maxUnpackedBytes = 2 << 30

// unpackJar extracts the .txz archive inside a jar into a new folder.
func unpackJar(ctx context.Context, path, folder string) error {
	jar, err := zip.OpenReader(path)
	if err != nil {
		return err
	}
	defer func() { _ = jar.Close() }() // it was only read
	i := slices.IndexFunc(jar.File, func(f *zip.File) bool { return strings.HasSuffix(f.Name, ".txz") })
	if i < 0 {
		return errors.New("the jar contains no .txz archive")
	}
	compressed, err := jar.File[i].Open()
	if err != nil {
		return err
	}
	defer func() { _ = compressed.Close() }() // it was only read
	archive, err := xz.NewReader(compressed, xz.DefaultDictMax)
	if err != nil {
		return err
	}
	return untar(ctx, archive, folder, maxUnpackedBytes)
}

// untar extracts a tar archive of at most limit bytes into a new folder. It writes nothing outside that folder and
// rejects links that lead out of it.
func untar(ctx context.Context, archive io.Reader, folder string, limit int64) error {
	if err := os.Mkdir(folder, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // nothing is buffered

	tooLarge := fmt.Errorf("larger than the limit of %d bytes", limit)
	var read, written int64 // these differ for sparse files
	bounded := readerFunc(func(p []byte) (int, error) {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		n, err := archive.Read(p)
		if read += int64(n); read > limit {
			return 0, tooLarge
		}
		return n, err
	})
	entries := tar.NewReader(bounded)
	for {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if header.Size > limit-written {
			return tooLarge
		}
		written += header.Size
		if err := extract(root, header, entries); err != nil {
			return fmt.Errorf("entry %q: %w", header.Name, err)
		}
	}
	// The compressed stream has a checksum after the last entry.
	if _, err := io.Copy(io.Discard, bounded); err != nil {
		return err
	}
	return finishTree(root)
}

// extract creates one entry. Owners, times and all permissions but "executable" are ignored.
func extract(root *os.Root, header *tar.Header, content io.Reader) error {
	name := filepath.Clean(header.Name)
	if err := root.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	switch header.Typeflag {
	case tar.TypeXGlobalHeader:
		return nil
	case tar.TypeDir:
		return root.MkdirAll(name, 0o755)
	case tar.TypeSymlink:
		return root.Symlink(header.Linkname, name)
	case tar.TypeLink:
		return root.Link(header.Linkname, name)
	case tar.TypeReg:
		file, err := root.Create(name)
		if err != nil {
			return err
		}
		mode := fs.FileMode(0o644)
		if header.Mode&0o111 != 0 {
			mode = 0o755
		}
		_, err = io.Copy(file, content)
		return errors.Join(err, file.Chmod(mode), file.Close())
	}
	return fmt.Errorf("unsupported type %q", header.Typeflag)
}

// finishTree checks the links, now that all of their targets exist, and makes the folders readable whatever the umask:
// root's server runs as another account.
func finishTree(root *os.Root) error {
	return fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return root.Chmod(name, 0o755)
		}
		if _, err := root.Stat(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("entry %q: %w", name, err)
		}
		return nil
	})
}
