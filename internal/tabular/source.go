package tabular

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"math"
	"os"
)

// blockBytes is how much of a source is read and compared at a time.
const blockBytes = 256 << 10

// ErrChanged means that a file was written to while it was being read.
var ErrChanged = errors.New("the file changed while it was being read")

// Source is input that reads the same every time, or fails with [ErrChanged]. It is not safe for concurrent use.
type Source struct {
	data  io.ReaderAt
	spool *os.File // the copy of a pipe
	seed  maphash.Seed
	sums  []uint64 // of the blocks that have been read
}

// NewSource returns the rest of r as a source. A regular file is read in place, and must stay open. Anything else is
// first copied, to its end, into a temporary file that only this process can open.
func NewSource(r io.Reader) (*Source, error) {
	s := &Source{seed: maphash.MakeSeed()}
	if file, ok := r.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			at, err := file.Seek(0, io.SeekCurrent)
			s.data = io.NewSectionReader(file, at, math.MaxInt64-at)
			return s, err
		}
	}
	spool, err := os.CreateTemp("", "coppice-rows-")
	if err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	s.data, s.spool = spool, spool
	_ = os.Remove(spool.Name()) // so that a killed process leaves nothing; on Windows, Close removes it
	if _, err := io.Copy(spool, r); err != nil {
		s.Close()
		return nil, fmt.Errorf("copy it to a temporary file: %w", err)
	}
	return s, nil
}

// MayBeCut reports whether the source is a pipe that ended in the middle of a line, as it would if its writer had died.
func (s *Source) MayBeCut() bool {
	if s.spool == nil {
		return false
	}
	size, err := s.spool.Seek(0, io.SeekEnd)
	if err != nil || size < 2 {
		return false
	}
	var last [2]byte
	if _, err := s.spool.ReadAt(last[:], size-2); err != nil {
		return false
	}
	end := last[1]
	if end == 0 { // UTF-16LE
		end = last[0]
	}
	return end != '\n' && end != '\r' && end != ctrlZ
}

// Close removes the temporary file, if there is one.
func (s *Source) Close() {
	if s.spool != nil {
		_ = s.spool.Close() // nothing in it is needed
		_ = os.Remove(s.spool.Name())
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// reader reads the source from its beginning. It returns no byte of a block that differs from its first reading.
func (s *Source) reader(ctx context.Context) io.Reader {
	var buffer, rest []byte
	var failed error
	block := 0
	return readerFunc(func(p []byte) (int, error) {
		if len(rest) == 0 && failed == nil {
			if buffer == nil {
				buffer = make([]byte, blockBytes)
			}
			rest, failed = s.readBlock(ctx, block, buffer)
			block++
		}
		if len(rest) == 0 {
			return 0, failed
		}
		n := copy(p, rest)
		rest = rest[n:]
		return n, nil
	})
}

// readBlock returns a block, with io.EOF if it is the last.
func (s *Source) readBlock(ctx context.Context, block int, buffer []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	n, err := s.data.ReadAt(buffer, int64(block)*blockBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	sum := maphash.Bytes(s.seed, buffer[:n])
	if block == len(s.sums) {
		s.sums = append(s.sums, sum)
	}
	if s.sums[block] != sum {
		return nil, ErrChanged
	}
	return buffer[:n], err
}
