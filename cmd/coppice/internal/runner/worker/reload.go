package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/reload"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
)

// reloadTimeout limits one try to store new files, in case the network drops packets.
const reloadTimeout = time.Minute

// EnableReloads checks --reload, and catches SIGHUP for the rest of the process's life. One that arrives during the start or during a
// reload leads to one more reload, since the files may have changed after they were read.
func (f *Options) EnableReloads() error {
	if !f.Reload || f.DryRun { // which may check the command line of another machine
		return nil
	}
	if runtime.GOOS == "windows" {
		return errors.New("--reload needs the signal SIGHUP, which Windows lacks; restart the worker instead")
	}
	f.hangups = make(chan os.Signal, 1)
	signal.Notify(f.hangups, syscall.SIGHUP)
	for i, name := range f.Configs {
		if info, err := os.Stat(name); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
			return fmt.Errorf("--reload cannot read %s again, because it is not a regular file", name)
		}
		if full, err := filepath.Abs(name); err == nil && filepath.IsLocal(name) { // a deployment may replace the working directory
			f.Configs[i] = full
		}
	}
	return nil
}

// serveReloads reloads at each SIGHUP until ctx ends, and then ignores the signal until the service has stopped.
func (r *workRun) serveReloads(ctx context.Context) {
	for {
		select {
		case <-r.service.Stopped():
			return
		case <-r.flags.hangups:
		}
		var last reading
		if changes, err := r.reload(ctx, &last); err != nil && ctx.Err() != nil {
			r.Hint("not reloading, because the worker is stopping")
		} else {
			r.reportReload(last, changes, r.secrets.MaskError(err))
		}
	}
}

// reportReload publishes the outcome of a reload, to the log first, so that whoever waits for it finds the reason there.
//
// It has two readers, and neither can do the other's work. The status and "worker reload" read the worker's row, since a container has no
// systemd. "systemctl reload" reads the unit's status, because it must see a refusal while the database is down.
func (r *workRun) reportReload(last reading, changes string, err error) {
	r.setRefusedSecrets(last.secrets)
	if err == nil {
		r.Hint("reloaded: %s", changes)
	} else {
		r.Hint("reload failed; the worker keeps its previous files:\n  %s", strings.ReplaceAll(err.Error(), "\n", "\n  "))
	}
	r.record.reloadEnded(last, err)
	r.systemd.reloaded(err)
}

// reload makes the worker serve the files as they are now, and describes the changes. It waits for a database that is unavailable.
func (r *workRun) reload(ctx context.Context, last *reading) (changes string, _ error) {
	r.reloading.Store(true)
	defer r.reloading.Store(false)
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	old := r.config.Load()
	next, err := r.flags.load(old, &r.secrets, last)
	if err != nil {
		return "", err
	}
	outage := faultlog.New(r.logger, slog.LevelWarn, "coppice: the reload waits for the database", "")
	for try := 0; ; try++ {
		err := r.switchTo(ctx, next)
		if !isTemporary(err) {
			return describeChanges(old, next), err
		}
		outage.Failed(err)
		if err := backoff.Sleep(ctx, backoff.Delay(100*time.Millisecond, 2*time.Second, try)); err != nil {
			return "", err
		}
		select {
		case <-r.flags.hangups: // files that were withdrawn meanwhile must never run
			again, loadErr := r.flags.load(old, &r.secrets, last)
			if loadErr != nil {
				return "", loadErr
			}
			next = again
		default:
		}
	}
}

func isTemporary(err error) bool {
	return err != nil && (cluster.IsDown(err) || pgdb.IsReadOnly(err) || pgdb.IsTooManyConnections(err) ||
		pgdb.IsLockTimeout(err) || pgdb.IsRetryable(err) || errors.Is(err, context.DeadlineExceeded))
}

// switchTo makes one try to serve a new setup. After an error the worker has the old one.
func (r *workRun) switchTo(ctx context.Context, next *setup) error {
	r.changing.Lock()
	defer r.changing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	old := r.config.Load()
	st := r.service.Client().Store()
	db := pgdb.Of(st)
	config, err := r.configure(ctx, st, next)
	if err != nil {
		return err
	}
	r.addConditionHook(next)
	err = reload.Of(r.service)(ctx, config, func() error { // a new step must not start before it has its limit and its pause
		files := r.beginLimits(next)
		err := r.onNodes(ctx, db, func(db *pgdb.DB) error { return setLimits(ctx, db, files, old) })
		if err != nil && !isNodeDown(ctx, db, err) {
			return err
		}
		return r.noticeRenames(ctx, db, next, old, config.Schedule.Schedules)
	})
	if err == nil {
		r.adopt(next, &config)
		r.warnOfDataLeftBehind(ctx, db, old, next)
		r.printMistakes(next)
	}
	// This deletes the limits that the files no longer have or, after an error, restores the old ones. watchPipelines tries again.
	if r.limitsSet {
		r.limitsFrom = old
	}
	r.limitsSet = false
	if !isTemporary(err) {
		_ = r.checkPipelines(ctx, db)
	}
	return err
}

// checkReplaces refuses files that a running worker cannot change to.
func (l *Loading) checkReplaces(old *setup) {
	for _, folder := range l.flags.Configs {
		marker := filepath.Join(folder, ".empty")
		if _, err := os.Stat(marker); err == nil {
			continue
		}
		if l.emptyFolders[folder] && !old.emptyFolders[folder] { // probably a copy has failed, or is under way
			l.failFlagf("the folder %s has no .yaml or .yml file any more; to retire its last pipeline, create the file %s and reload", folder, marker)
			return
		}
	}
	before := cmp.Or(old.Lease, engine.DefaultLease)
	after := cmp.Or(l.Lease, engine.DefaultLease)
	if after != before && (l.Lease != 0 || len(l.broken) == 0) { // otherwise a broken file may have the setting
		l.fail("", fmt.Errorf(`a reload cannot change "lease" from %v to %v; restart the worker`, before, after))
	}
}
