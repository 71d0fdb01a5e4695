package trace

import (
	"os"
	"syscall"
)

// Crash ends the process with this exit status. With CRASH_BY_KILL it is
// killed instead, as when memory runs out.
func Crash(status int) {
	if os.Getenv("CRASH_BY_KILL") != "" {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
	os.Exit(status)
}
