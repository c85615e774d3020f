package main

import (
	"context"
	"errors"
	"strings"
	"sync"

	"muster/isolate"
)

// fault is the condition of a worker.
type fault int

const (
	healthy  fault = iota
	offline        // the node is stopped, and its containers keep running
	crashing       // the commands that start with fragileCommand exit
)

const fragileCommand = "till"

var errOffline = errors.New("the node is offline")

// faultState is a worker's current fault. It is safe for concurrent use.
type faultState struct {
	mu       sync.Mutex
	current  fault
	stopNode context.CancelCauseFunc
	online   chan struct{} // closed at the end of the fault offline
}

func (s *faultState) get() fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

func (s *faultState) set(f fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case f == s.current:
	case f == offline:
		s.online = make(chan struct{})
		s.stopNode(errOffline)
	case s.current == offline:
		close(s.online)
	}
	s.current = f
}

// awaitOnline returns when the node may start. stop is called when it goes offline again.
func (s *faultState) awaitOnline(ctx context.Context, stop context.CancelCauseFunc) {
	s.mu.Lock()
	s.stopNode = stop
	online := s.online
	s.mu.Unlock()
	if online != nil {
		select {
		case <-online:
		case <-ctx.Done():
		}
	}
}

func (w *worker) crashes(command string) bool {
	return w.fault.get() == crashing && strings.HasPrefix(command, fragileCommand)
}

// applyFault sets the fault of a worker that has joined, and returns the commands that it then runs.
func (w *worker) applyFault(f fault) []string {
	w.fault.set(f)
	return w.crash(w.crashes)
}

// crash makes the containers with the selected commands exit, and returns the commands of the others.
func (w *worker) crash(selected func(command string) bool) (commands []string) {
	for _, id := range w.driver.Running() {
		spec, _ := w.driver.Spec(id) // empty if the container was just destroyed
		if command := spec.Command.GetValue(); !selected(command) {
			commands = append(commands, command)
		} else if err := w.driver.Exit(id, isolate.Exit{Code: 1}); err != nil {
			w.log.Debug("the container has already exited", "err", err)
		}
	}
	return commands
}
