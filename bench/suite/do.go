package suite

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

const (
	// runLimit is how long one run may take, beside the time that its producers insert for, and that rows are made in.
	runLimit = 5 * time.Minute
	// rowsLimit is how many rows are made beforehand in a second, at least.
	rowsLimit = 10_000
	// killAfter is how long a program has to end when it is told to.
	killAfter = 5 * time.Second
)

// measured is what surrounds the measured part of a run.
type measured struct {
	servers  *servers
	snapshot bool // another connection holds a snapshot meanwhile
	cost     record.Cost

	pid      int
	before   usage
	release  func()
	stopRead func() []uint64
}

// usage is what has been used up to a moment.
type usage struct {
	client, server float64
	wal            wal
}

func (m *measured) usage(ctx context.Context) (u usage, err error) {
	u.wal, err = m.servers.postgres.written(ctx)
	u.client, u.server = processorTime(m.pid), m.servers.processorTime()
	return u, err
}

func (m *measured) begin(ctx context.Context, database string) (err error) {
	forgetPeak(m.pid)
	m.stopRead = watchMemory(ctx, m.pid)
	if m.snapshot {
		if m.release, err = hold(ctx, database); err != nil {
			return err
		}
	}
	m.before, err = m.usage(ctx)
	return err
}

func (m *measured) end(ctx context.Context, database string) error {
	now, err := m.usage(ctx)
	if err != nil {
		return err
	}
	m.cost = record.Cost{
		ClientCPU: now.client - m.before.client, ServerCPU: now.server - m.before.server, PeakMemory: peakMemory(m.pid),
	}
	m.close()
	if database != "" {
		m.cost.WALBytes, m.cost.Transactions = now.wal.bytes-m.before.wal.bytes, now.wal.transactions-m.before.wal.transactions
		m.cost.TableBytes, m.cost.IndexBytes, err = sizes(ctx, database)
	}
	return err
}

// close ends what goes on beside the measured part.
func (m *measured) close() {
	if m.release != nil {
		m.release()
		m.release = nil
	}
	if m.stopRead != nil {
		m.cost.Memory = m.stopRead()
		m.stopRead = nil
	}
}

// watchMemory reads the memory of a process once a second, until it is asked for the readings.
func watchMemory(ctx context.Context, pid int) func() []uint64 {
	ctx, cancel := context.WithCancel(ctx)
	out := make(chan []uint64)
	go func() {
		var readings []uint64
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for ctx.Err() == nil {
			readings = append(readings, memory(pid, "VmRSS"))
			select {
			case <-tick.C:
			case <-ctx.Done():
			}
		}
		out <- readings
	}()
	return func() []uint64 {
		cancel()
		return <-out
	}
}

// do has a program do a task, in a process of its own that does not outlive the call.
func do(ctx context.Context, p program, task wire.Task, m *measured) (*wire.Figures, error) {
	more := 2*task.Seconds + float64(task.History+task.Dead+task.Parked)/rowsLimit
	ctx, cancel := context.WithTimeout(ctx, runLimit+time.Duration(more*float64(time.Second)))
	defer cancel()
	messages, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer messages.Close() //nolint:errcheck // it was only read
	cmd := exec.CommandContext(ctx, p.command[0], append(p.command[1:len(p.command):len(p.command)], "run")...)
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &said, &said, []*os.File{theirs}
	// A group of its own: Ctrl-C reaches the harness alone, which then ends the program and all that it has started.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = killAfter
	answers, err := cmd.StdinPipe()
	if err != nil {
		return nil, errors.Join(err, theirs.Close())
	}
	err = cmd.Start()
	_ = theirs.Close() // the program has its own
	if err != nil {
		return nil, err
	}
	m.pid = cmd.Process.Pid
	defer m.close()
	figures, err := talk(ctx, task, m, messages, json.NewEncoder(answers))
	_ = answers.Close() // which ends the program, if it has not ended
	ended := cmd.Wait()
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("it did not end in time: %w", withOutput(context.Cause(ctx), said.Bytes()))
	case err != nil:
		return nil, withOutput(err, said.Bytes())
	case figures == nil:
		return nil, fmt.Errorf("it ended without figures: %w", withOutput(ended, said.Bytes()))
	}
	return figures, nil
}

// talk hands over the task, and answers until there are figures.
func talk(ctx context.Context, task wire.Task, m *measured, messages *os.File, answers *json.Encoder) (*wire.Figures, error) {
	if err := answers.Encode(task); err != nil {
		return nil, err
	}
	lines := bufio.NewReader(messages)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return nil, nil //nolint:nilerr // it has ended, and its exit code says why
		}
		var got wire.Message
		if err := json.Unmarshal(line, &got); err != nil {
			return nil, fmt.Errorf("read what it measured: %w", err)
		}
		switch {
		case got.Error != "":
			return nil, errors.New(got.Error)
		case got.Figures != nil:
			return got.Figures, nil
		case got.Mark == wire.Begin:
			err = m.begin(ctx, task.Database)
		default:
			err = m.end(ctx, task.Database)
		}
		if err == nil {
			err = answers.Encode("on")
		}
		if err != nil {
			return nil, err
		}
	}
}
