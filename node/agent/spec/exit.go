package spec

import (
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"

	"muster/isolate"
)

// DescribeExit returns a message that explains how a command exited.
func DescribeExit(exit isolate.Exit) string {
	if exit.Lost {
		return "Exit status of the command is lost: " + exit.Message
	}
	if exit.Signal != 0 {
		return fmt.Sprintf("Command terminated with signal %s", signalName(exit.Signal))
	}
	return fmt.Sprintf("Command exited with status %d", exit.Code)
}

func signalName(signal int) string {
	if name := unix.SignalName(syscall.Signal(signal)); name != "" {
		return name
	}
	return fmt.Sprint(signal)
}
