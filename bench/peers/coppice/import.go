package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

// importRows times "coppice tree insert --each" on a CSV file in folder, from its start to its exit.
func (s *system) importRows(ctx context.Context, folder string) (*wire.Figures, error) {
	rows, name := s.env.Task.Jobs, filepath.Join(folder, "orders.csv")
	if err := writeOrders(name, rows); err != nil {
		return nil, err
	}
	args := []string{"tree", "insert", "--each", name, "--kind", "order", "--parent-kind", "total"}
	if s.env.Task.Case == "import/keyed" {
		args = append(args, "--key", "id")
	}
	cmd := drive.Coppice(ctx, s.env.Task, args...)
	began := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("coppice tree insert: %w\n%s", err, out)
	}
	took := time.Since(began).Seconds()
	stored, err := s.Count(ctx)
	if err != nil {
		return nil, err
	}
	if stored != rows+1 {
		return nil, fmt.Errorf("%d rows and their parent became %d jobs", rows, stored)
	}
	// Linux starts a child's peak at that of its parent, so this is never less than this program's own.
	peak := float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
	if runtime.GOOS != "darwin" { // which counts bytes
		peak *= 1 << 10
	}
	values := map[string]float64{wire.Rate: float64(rows) / took, wire.PeakMB: peak / 1e6}
	return &wire.Figures{Jobs: rows, Seconds: took, Values: values}, nil
}

func writeOrders(name string, rows int) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(file)
	fmt.Fprintln(out, "id,email,item,quantity,total")
	for n := range rows {
		fmt.Fprintf(out, "%08d,user%d@example.com,\"Bolt, M%d\",%d,%d.%02d\n", n, n%50_000, 3+n%20, 1+n%9, n%500, n%100)
	}
	return errors.Join(out.Flush(), file.Close())
}
