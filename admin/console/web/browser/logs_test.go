package browser_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type talker struct{}

func (talker) Kind() string { return "talker" }

// startTalker runs jobs that log each text 50 times, and fail at an empty one.
func (s *site) startTalker(t *testing.T) chan<- string {
	t.Helper()
	texts := make(chan string, 1)
	reg := engine.NewRegistry()
	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[talker]) (engine.None, error) {
		for text := <-texts; text != ""; text = <-texts {
			for range 50 {
				job.Logger().InfoContext(ctx, "heard", "text", text)
			}
		}
		return engine.None{}, errors.New("silence")
	})
	worker, err := engine.NewWorker(s.Client, reg, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"talk": {MaxRunning: 1}}})
	require.NoError(t, err)
	ctx := context.WithoutCancel(t.Context())
	require.NoError(t, worker.Start(ctx))
	t.Cleanup(func() {
		close(texts)
		assert.NoError(t, worker.Stop(ctx))
		assert.NoError(t, s.Client.Close(ctx))
	})
	return texts
}

func testLogs(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insert(t, tree.New(talker{}, tree.Queue("talk"), tree.MaxAttempts(1)))
	b.visit(fmt.Sprint("/jobs/", id))
	b.see("Nothing has been logged yet")
	texts := s.startTalker(t)
	say := func(text string) {
		t.Helper()
		texts <- text
		b.seeIn(".log pre", text)
	}
	say("<b>first</b>")
	say("second")
	b.seeIn(".log summary", "Running")
	b.until(`(window.log = document.querySelector(".log pre"), log.scrollTop > log.scrollHeight - log.clientHeight - 2)`)
	b.until(`log.scrollTop = 40`)
	say("third")
	assert.Equal(t, 40, evaluate[int](b, "log.scrollTop"), "a reader who scrolled up stays there")
	texts <- ""
	b.seeIn(".log summary", "Failed")

	b.visit("/queues")
	for _, name := range []string{"Settings of talk", "Change logs", "All attempts", "Save"} {
		b.click(name)
	}
	b.see("Changed which logs talk keeps")
	b.visit("/queues")
	b.click("Settings of talk")
	b.seeIn("dialog", "All attempts")
	b.click("Change args")
	b.click("Hide data")
	b.see("is now hidden")
	b.visit(fmt.Sprint("/dead-letters/", id))
	b.seeIn(".log", "The data of this queue is hidden")
}
