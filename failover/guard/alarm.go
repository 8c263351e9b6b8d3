package guard

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// alarm wakes one goroutine at an instant of the guard's clock. It may also wake it earlier.
type alarm interface {
	// at replaces the previous time.
	at(Instant) <-chan struct{}
	close()
}

// newAlarm uses a kernel timer on BootClock. Go's own timers do not count the time for which a machine is
// suspended, so with any other clock the alarm polls.
func (c Config) newAlarm() alarm {
	if c.usesBootClock {
		if fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC); err == nil {
			a := &bootAlarm{fd: fd, file: os.NewFile(uintptr(fd), "timer"), pollingAlarm: newPollingAlarm()}
			a.reader.Go(a.read)
			return a
		}
	}
	return newPollingAlarm()
}

type pollingAlarm struct {
	rings chan struct{}
	timer *time.Timer
}

func newPollingAlarm() pollingAlarm {
	rings := make(chan struct{}, 1)
	return pollingAlarm{rings, time.AfterFunc(watchInterval, func() { wake(rings) })}
}

func (a pollingAlarm) at(Instant) <-chan struct{} {
	a.timer.Reset(watchInterval)
	return a.rings
}

func (a pollingAlarm) close() { a.timer.Stop() }

// bootAlarm falls back to polling if the kernel refuses a time.
type bootAlarm struct {
	pollingAlarm
	fd     int
	file   *os.File
	reader sync.WaitGroup
}

func (a *bootAlarm) at(when Instant) <-chan struct{} {
	if unix.TimerfdSettime(a.fd, unix.TFD_TIMER_ABSTIME, &unix.ItimerSpec{Value: unix.NsecToTimespec(max(1, int64(when)))}, nil) != nil {
		return a.pollingAlarm.at(when)
	}
	return a.rings
}

func (a *bootAlarm) read() {
	for expirations := make([]byte, 8); ; wake(a.rings) {
		if _, err := a.file.Read(expirations); err != nil {
			return // the file is closed
		}
	}
}

func (a *bootAlarm) close() {
	a.pollingAlarm.close()
	a.file.Close()
	a.reader.Wait()
}
