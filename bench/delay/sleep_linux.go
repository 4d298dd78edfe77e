package delay

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// newSleeper returns a function that sleeps for a positive duration, for one goroutine. It waits for a timerfd, because
// an idle Go program rounds its own timers up to milliseconds.
func newSleeper() (sleep func(time.Duration), release func()) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return coarseSleep, func() {}
	}
	timer := os.NewFile(uintptr(fd), "timerfd")
	var expirations [8]byte
	return func(d time.Duration) {
		err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
		if err == nil {
			_, err = timer.Read(expirations[:])
		}
		if err != nil {
			coarseSleep(d)
		}
	}, func() { _ = timer.Close() }
}
