package executor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"muster/isolate/lib/backoff"
	"muster/isolate/logs"
)

const (
	minRestartDelay  = 100 * time.Millisecond
	maxRestartDelay  = 10 * time.Second
	maxStartAttempts = 6 // of each component, until the node has started
	rotationInterval = 10 * time.Second
)

// supervisor runs the node's components, with their output in the sandbox.
type supervisor struct {
	sandbox string
	started <-chan struct{} // closed once the node has started
	log     *slog.Logger
}

// supervise runs a command until ctx is canceled, and restarts it when it exits. It gives up only while the node is
// starting. After that, pods may be running, and they survive the restart of any component.
func (s supervisor) supervise(ctx context.Context, command []string) error {
	name := filepath.Base(command[0])
	output, err := os.OpenFile(filepath.Join(s.sandbox, name+".log"), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer output.Close()
	retry := backoff.Backoff{Min: minRestartDelay, Max: maxRestartDelay}
	for attempt := 1; ; attempt++ {
		began := time.Now()
		err := s.runProcess(ctx, command, output)
		if ctx.Err() != nil {
			return nil
		}
		if attempt >= maxStartAttempts && !isClosed(s.started) {
			return fmt.Errorf("start %s: %w", name, err)
		}
		if time.Since(began) > maxRestartDelay {
			retry.Reset()
		}
		delay := retry.Next()
		s.log.Warn("restarting component", "component", name, "delay", delay, "err", err)
		if !backoff.Sleep(ctx, delay) {
			return nil
		}
	}
}

// runProcess runs a command once, rotates its log, and returns the reason for its exit.
func (s supervisor) runProcess(ctx context.Context, command []string, output *os.File) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	rotator := logs.New(s.log)
	for {
		if err := rotateLog(rotator, output.Name()); err != nil {
			s.log.Warn("failed to rotate log", "err", err)
		}
		select {
		case <-exited:
			line, err := lastLine(output)
			return errors.Join(fmt.Errorf("%v: %s", cmd.ProcessState, line), err)
		case <-time.After(rotationInterval):
		}
	}
}

func rotateLog(rotator *logs.Rotator, path string) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	return rotator.Rotate(dir, filepath.Base(path), logs.Default())
}

// lastLine returns the end of a file's last line.
func lastLine(file *os.File) (string, error) {
	const limit = 1024
	info, err := file.Stat()
	if err != nil {
		return "", err
	}
	tail, err := io.ReadAll(io.NewSectionReader(file, max(0, info.Size()-limit), limit))
	text := strings.ToValidUTF8(strings.TrimSpace(string(tail)), "")
	return text[strings.LastIndexByte(text, '\n')+1:], err
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
