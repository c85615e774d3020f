package sandbox

import (
	"errors"
	"os"
	"syscall"

	"muster/isolate/lib/beneath"
)

// AppendToLog adds a message of the agent to the stderr file of the top-level sandbox dir.
func AppendToLog(dir, message string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	f, err := beneath.RequireRegular(root.OpenFile("stderr", os.O_WRONLY|os.O_APPEND|syscall.O_NONBLOCK, 0))
	if err != nil {
		return err
	}
	_, err = f.WriteString("muster: " + message + "\n")
	return errors.Join(err, f.Close())
}
