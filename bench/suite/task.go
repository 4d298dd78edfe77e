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

	"github.com/coppicehq/coppice/bench/delay"
	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

const (
	// runTimeout bounds a run, not counting its insert period and the filling of its tables.
	runTimeout = 10 * time.Minute
	// minFillRate is the slowest expected rate of filling tables, in rows a second.
	minFillRate = 10_000
	// killAfter is how long a program has to exit.
	killAfter = 5 * time.Second
)

// meter samples resource use around the measured part of a run.
type meter struct {
	servers  *servers
	snapshot bool         // another connection holds a snapshot meanwhile
	database string       // URL that bypasses the proxy; "": the peer uses Redis
	proxy    *delay.Proxy // nil: there is none
	cost     record.Cost

	pid      int
	before   usage
	release  func()
	stopRead func() []uint64
}

// usage is the cumulative resource use at one moment.
type usage struct {
	client, server float64
	wal            wal
}

func (m *meter) usage(ctx context.Context) (u usage, err error) {
	u.wal, err = m.servers.postgres.written(ctx)
	u.client, u.server = processorTime(m.pid), m.servers.processorTime()
	return u, err
}

func (m *meter) begin(ctx context.Context) (err error) {
	resetPeakMemory(m.pid)
	m.stopRead = watchMemory(ctx, m.pid)
	if m.snapshot {
		if m.release, err = holdSnapshot(ctx, m.database); err != nil {
			return err
		}
	}
	if err := m.servers.postgres.resetStatements(ctx); err != nil {
		return err
	}
	if m.proxy != nil {
		m.proxy.TakeMean()
	}
	m.before, err = m.usage(ctx)
	return err
}

func (m *meter) end(ctx context.Context) error {
	now, err := m.usage(ctx)
	if err != nil {
		return err
	}
	m.cost = record.Cost{
		ClientCPU: now.client - m.before.client, ServerCPU: now.server - m.before.server, PeakMemory: peakMemory(m.pid),
	}
	m.close()
	if m.proxy != nil {
		m.cost.Delay = milliseconds(m.proxy.TakeMean())
	}
	if m.database != "" {
		if m.cost.Statements, err = m.servers.postgres.topStatements(ctx); err != nil {
			return err
		}
		m.cost.WALBytes, m.cost.Transactions = now.wal.bytes-m.before.wal.bytes, now.wal.transactions-m.before.wal.transactions
		m.cost.TableBytes, m.cost.IndexBytes, err = sizes(ctx, m.database)
	}
	return err
}

// close releases the snapshot and stops the memory readings.
func (m *meter) close() {
	if m.release != nil {
		m.release()
		m.release = nil
	}
	if m.stopRead != nil {
		m.cost.Memory = m.stopRead()
		m.stopRead = nil
	}
}

// watchMemory reads a process's memory once a second, until the returned function is called.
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

// runTask runs a task in a new process of the program, which does not outlive the call.
func runTask(ctx context.Context, p program, task wire.Task, m *meter) (*wire.Figures, error) {
	more := 2*task.Seconds + float64(task.History+task.Dead+task.Parked)/minFillRate
	ctx, cancel := context.WithTimeout(ctx, runTimeout+time.Duration(more*float64(time.Second)))
	defer cancel()
	messages, childEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer messages.Close() //nolint:errcheck // it was only read
	cmd := exec.CommandContext(ctx, p.command[0], append(p.command[1:len(p.command):len(p.command)], "run")...)
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &output, &output, []*os.File{childEnd}
	// With its own process group, Ctrl-C reaches only the harness, which then kills the program and its children.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = killAfter
	answers, err := cmd.StdinPipe()
	if err != nil {
		return nil, errors.Join(err, childEnd.Close())
	}
	err = cmd.Start()
	_ = childEnd.Close() // the program has its own
	if err != nil {
		return nil, err
	}
	m.pid = cmd.Process.Pid
	defer m.close()
	figures, err := converse(ctx, task, m, messages, json.NewEncoder(answers))
	_ = answers.Close() // which ends the program, if it has not ended
	ended := cmd.Wait()
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("timed out: %w", withOutput(context.Cause(ctx), output.Bytes()))
	case err != nil:
		return nil, withOutput(err, output.Bytes())
	case figures == nil:
		return nil, fmt.Errorf("exited without results: %w", withOutput(ended, output.Bytes()))
	}
	return figures, nil
}

// converse sends the task, and replies to the program's marks until it reports figures.
func converse(ctx context.Context, task wire.Task, m *meter, messages *os.File, answers *json.Encoder) (*wire.Figures, error) {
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
			return nil, fmt.Errorf("read the results: %w", err)
		}
		switch {
		case got.Error != "":
			return nil, errors.New(got.Error)
		case got.Figures != nil:
			return got.Figures, nil
		case got.Mark == wire.Begin:
			err = m.begin(ctx)
		default:
			err = m.end(ctx)
		}
		if err == nil {
			err = answers.Encode("on")
		}
		if err != nil {
			return nil, err
		}
	}
}
