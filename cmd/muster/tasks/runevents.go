package tasks

import (
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/offers/mesos"
)

// events prints task state changes, as text on standard error or as JSON lines on standard output.
type events struct {
	mu   sync.Mutex
	out  io.Writer
	json bool
}

func newEvents(c *cobra.Command) *events {
	if output.WantsJSON(c) {
		return &events{out: c.OutOrStdout(), json: true}
	}
	return &events{out: c.ErrOrStderr()}
}

func (e *events) update(t *runTask, status *mesos.TaskStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	state := strings.TrimPrefix(status.GetState().String(), "TASK_")
	if e.json {
		line := map[string]string{
			"time": time.Now().Format(time.RFC3339Nano), "task_id": status.GetTaskId().GetValue(), "name": t.name, "host": t.host,
			"state": status.GetState().String(), "message": status.GetMessage(),
		}
		if status.Reason != nil {
			line["reason"] = status.GetReason().String()
		}
		maps.DeleteFunc(line, func(_, v string) bool { return v == "" })
		_ = output.WriteJSON(e.out, line, "") // keep the task running even if the output is no longer read
		return
	}
	line := fmt.Sprintf("%s  %-24s %-9s %s  %s", time.Now().Format(time.TimeOnly), status.GetTaskId().GetValue(), state, t.host, status.GetMessage())
	fmt.Fprintln(e.out, output.Escape(strings.TrimRight(line, " ")))
}

func (e *events) note(format string, args ...any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.json {
		output.Fprintf(e.out, format+"\n", args...)
	}
}
