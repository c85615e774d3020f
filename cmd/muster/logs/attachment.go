package logs

import (
	"slices"

	"github.com/spf13/cobra"

	"muster/node/client"
)

// Attachment copies the exact output of the tasks that a command has launched itself, and whose states it therefore
// knows. Only one goroutine may use it.
type Attachment struct {
	printer *Printer
	sources []Source
	updates latestListing
	result  chan error
}

// Attach returns an Attachment without tasks. The caller must close it.
func Attach(c *cobra.Command, nodes *client.Client) *Attachment {
	printer := NewPrinter(c, nodes, Options{verbatim: true})
	a := &Attachment{printer: printer, updates: make(latestListing, 1), result: make(chan error, 1)}
	go func() { a.result <- a.printer.print(listing{more: true}, a.updates) }()
	return a
}

// Add starts copying the output of a task.
func (a *Attachment) Add(s Source) {
	s.Both = true
	a.sources = append(a.sources, s)
	a.publish(true)
}

// MarkDone records that a task has terminated.
func (a *Attachment) MarkDone(task string) {
	if at := slices.IndexFunc(a.sources, func(s Source) bool { return s.Task == task }); at >= 0 {
		a.sources[at].Done = true
		a.publish(true)
	}
}

// Close copies the remaining output, and returns an error if some is missing.
func (a *Attachment) Close() error {
	a.publish(false)
	if err := <-a.result; err != nil {
		return err
	}
	return a.printer.Incomplete()
}

func (a *Attachment) publish(more bool) {
	a.updates.replace(listing{sources: slices.Clone(a.sources), more: more})
}
