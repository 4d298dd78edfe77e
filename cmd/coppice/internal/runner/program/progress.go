package program

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/tree"
)

const (
	progressInterval = 500 * time.Millisecond
	// progressWindow is how much of the end of the progress file is read.
	progressWindow = 4 * tree.MaxCheckpointBytes
	// lastProgressTimeout limits the write after the program has ended.
	lastProgressTimeout = 5 * time.Second
)

// progress is a line of the progress file. Either field may be absent.
type progress struct {
	Fraction   *float64        `json:"progress"`
	Checkpoint json.RawMessage `json:"checkpoint"`
}

// reportProgress records changes of the progress file until done is closed, and then once more, even if ctx has ended:
// a program may write a checkpoint when it is asked to stop.
func (a *attempt) reportProgress(ctx context.Context, done <-chan struct{}) {
	// The end of the program also ends a write that waits for the database.
	writing, stopWriting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWriting()
	go func() {
		<-done
		select {
		case <-time.After(lastProgressTimeout):
			stopWriting()
		case <-writing.Done():
		}
	}()
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	saved, warned := progress{Fraction: new(0.0)}, false
	for last := false; !last; {
		select {
		case <-ticker.C:
		case <-done:
			last = true
		}
		text := readEnd(filepath.Join(a.dir, progressFile), progressWindow)
		latest, err := latestProgress(text, last)
		isLost := err != nil && endsWithInvalidCheckpoint(text)
		if found := a.secrets.Check(latest.Checkpoint); found != nil {
			latest.Checkpoint, isLost = nil, true
			err = fmt.Errorf("the checkpoint: %w", found)
		}
		err = errors.Join(err, a.saveProgress(writing, &saved, latest))
		isUnsaved := latest.Checkpoint != nil && !bytes.Equal(latest.Checkpoint, saved.Checkpoint)
		if last && (isLost || isUnsaved) {
			a.checkpointErr = err
		}
		if err != nil && !warned && ctx.Err() == nil {
			warned = true
			a.warn(ctx, "coppice: could not record a line of COPPICE_PROGRESS_FILE", slog.String("error", err.Error()))
		}
	}
}

// saveProgress writes what has changed since saved, and updates it.
func (a *attempt) saveProgress(ctx context.Context, saved *progress, latest progress) error {
	next := *saved
	var checkpoint any
	if latest.Fraction != nil {
		next.Fraction = latest.Fraction
	}
	if latest.Checkpoint != nil && !bytes.Equal(latest.Checkpoint, saved.Checkpoint) {
		next.Checkpoint, checkpoint = latest.Checkpoint, latest.Checkpoint
	}
	if checkpoint == nil && *next.Fraction == *saved.Fraction {
		return nil
	}
	err := a.job.SetProgress(ctx, *next.Fraction, checkpoint)
	if err == nil {
		*saved = next
	}
	return err
}

// readEnd returns the lines in the last limit bytes of a file, or nothing if it cannot be read.
func readEnd(path string, limit int64) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	file, err := os.Open(path) //nolint:gosec // G304: in the job's directory
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()
	offset := max(info.Size()-limit, 0)
	data, _ := io.ReadAll(io.NewSectionReader(file, offset, limit))
	if _, rest, _ := bytes.Cut(data, []byte("\n")); offset > 0 && len(rest) > 0 {
		data = rest
	}
	if text, err := input.DecodeBytes(data, nil); err == nil { // one invalid line must not hide the others
		data = text
	}
	return string(data)
}

// latestProgress returns the last fraction and the last checkpoint in text, and the error of an invalid line. Unless the
// text is complete, a last line without a line ending counts only if it is a whole object: 0.2 may become 0.25.
func latestProgress(text string, complete bool) (latest progress, invalid error) {
	for _, line := range slices.Backward(slices.Collect(strings.Lines(text))) {
		partial := !complete && !strings.HasSuffix(line, "\n")
		line = strings.TrimSpace(line)
		isObject := strings.HasPrefix(line, "{")
		if line == "" || !isObject && (partial || latest.Fraction != nil) {
			continue
		}
		p, err := parseProgress(line, isObject)
		if err != nil {
			if !partial {
				invalid = err
			}
			continue
		}
		latest.Fraction = cmp.Or(latest.Fraction, p.Fraction)
		if latest.Checkpoint == nil && string(p.Checkpoint) != "null" {
			latest.Checkpoint = p.Checkpoint
		}
		if latest.Fraction != nil && latest.Checkpoint != nil {
			break
		}
	}
	return latest, invalid
}

func parseProgress(line string, isObject bool) (p progress, err error) {
	done, total, isRatio := strings.Cut(line, "/")
	switch {
	case isObject:
		decoder := json.NewDecoder(strings.NewReader(line))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(&p)
	case isRatio:
		n, nErr := input.Float(done)
		of, ofErr := input.Float(total)
		p.Fraction, err = new(n/of), errors.Join(nErr, ofErr)
	default:
		p.Fraction = new(0.0)
		*p.Fraction, err = input.Share(line)
	}
	if err != nil || p.Fraction != nil && !(*p.Fraction >= 0 && *p.Fraction <= 1) { // written so that NaN fails
		const forms = `0.25, 25%, 1/4 or {"progress": 0.25, "checkpoint": ...}`
		return p, fmt.Errorf("expected a line such as %s, with a checkpoint of at most %d bytes", forms, tree.MaxCheckpointBytes)
	}
	return p, nil
}
