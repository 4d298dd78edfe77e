//go:build unix

package supervisor

import (
	"encoding/binary"
	"io"
	"time"
)

// Request starts a program. It is sent with the program's three streams attached.
type Request struct {
	Path      string        // of the executable
	Args, Env []string      // as in exec.Cmd
	Dir       string        // the working directory
	KillAfter time.Duration // the time between SIGTERM and SIGKILL
}

// Stop asks the program to stop. It is a request's header with a length of zero.
const Stop = "\x00\x00\x00\x00"

// Encode returns the request's message, and reuses buffer for it.
func (r *Request) Encode(buffer []byte) []byte {
	b := binary.AppendVarint(append(buffer[:0], Stop...), int64(r.KillAfter))
	for _, list := range [][]string{{r.Path, r.Dir}, r.Args, r.Env} {
		b = binary.AppendVarint(b, int64(len(list)))
		for _, s := range list {
			b = append(binary.AppendVarint(b, int64(len(s))), s...)
		}
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-len(Stop)))
	return b
}

// decodeRequest reads a message without its header.
func decodeRequest(body []byte) Request {
	text, at := string(body), 0
	number := func() int64 {
		n, size := binary.Varint(body[at:])
		at += size
		return n
	}
	list := func() []string {
		items := make([]string, number())
		for i := range items {
			size := int(number())
			items[i], at = text[at:at+size], at+size
		}
		return items
	}
	killAfter, paths := time.Duration(number()), list()
	return Request{KillAfter: killAfter, Path: paths[0], Dir: paths[1], Args: list(), Env: list()}
}

// Reply is one of the two or three answers to a request.
type Reply struct {
	PID   int32 // in the first: the program has started
	Errno int32 // in the first: it has not, and there is no other

	Lingering bool // in between: the program has ended, and its descendants run until the worker asks them to stop

	Status    uint32 // in the last, as a syscall.WaitStatus: the program and its descendants have ended
	Stopped   bool   // in the last: it was still running when it was asked to stop
	Survivors bool   // in the last: some processes cannot be killed
}

// ReadReply reads a supervisor's next reply.
func ReadReply(conn io.Reader) (r Reply, err error) {
	err = binary.Read(conn, binary.BigEndian, &r)
	return r, err
}

func (s *supervisor) reply(r Reply) {
	_ = binary.Write(s.conn, binary.BigEndian, r) // if the worker is gone, orders is closed
}
