package volumeclient

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/volumes/wire"
)

const progressInterval = 2 * time.Second // between two lines about the same step

// DescribeProgress describes the current step of a transfer.
func DescribeProgress(p wire.Progress) string {
	switch done := humanize.IBytes(uint64(p.Done)); {
	case p.Total > 0:
		return fmt.Sprintf("%s, %s of %s (%d%%)", p.Step, done, humanize.IBytes(uint64(p.Total)), 100*p.Done/p.Total)
	case p.Done > 0:
		return p.Step + ", " + done
	}
	return p.Step
}

// progressPrinter prints each new step, and the progress within a step at intervals.
type progressPrinter struct {
	c          *cobra.Command
	step, text string
	printed    time.Time
}

func (p *progressPrinter) print(step, text string) {
	if text != p.text && text != "" && (step != p.step || time.Since(p.printed) >= progressInterval) {
		output.Notef(p.c, "%s", text)
		p.step, p.text, p.printed = step, text, time.Now()
	}
}

// PostForFrames posts a request whose response consists of the frames of package wire, and prints its progress.
func PostForFrames(
	c *cobra.Command, nodes *client.Client, path string, body io.Reader, data io.Writer,
) (wire.Result, error) {
	response, err := nodes.SendStream(c.Context(), http.MethodPost, path, body)
	if err != nil {
		return wire.Result{}, err
	}
	defer response.Close()
	printer := progressPrinter{c: c}
	progress := func(p wire.Progress) { printer.print(p.Step, DescribeProgress(p)) }
	result, err := wire.NewReader(response).Await(progress, data)
	if errors.Is(err, wire.ErrClosed) {
		err = interruptedError{}
	}
	return result, err
}

// interruptedError means that a response has ended early. The leader reports any failure of a volume's node in a frame,
// so the cause is the leader itself or the node that relays its response.
type interruptedError struct{}

func (interruptedError) Error() string {
	return "the connection was closed, because the leader or the connected node has stopped or lost contact with the " +
		"cluster: run the command again"
}

// Unwrap makes the error an outage for cli.IsOutage.
func (interruptedError) Unwrap() error { return io.ErrUnexpectedEOF }

// UploadBody reads a file for one upload. The HTTP client may still be reading it after the response has arrived.
type UploadBody struct {
	mu       sync.Mutex
	file     io.Reader // nil after Finish
	err      error
	printer  progressPrinter
	progress wire.Progress
}

// NewUploadBody returns a body that prints its progress. size is 0 if it is unknown.
func NewUploadBody(c *cobra.Command, file io.Reader, size int64) *UploadBody {
	return &UploadBody{file: file, printer: progressPrinter{c: c}, progress: wire.Progress{Step: "uploading", Total: size}}
}

func (b *UploadBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.file == nil {
		return 0, os.ErrClosed
	}
	n, err := b.file.Read(p)
	if err != nil && err != io.EOF {
		b.err = err
	}
	b.progress.Done += int64(n)
	b.printer.print(b.progress.Step, DescribeProgress(b.progress))
	return n, err
}

// Finish ends the reading, and returns the error from the file, if there was one.
func (b *UploadBody) Finish() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.file = nil
	return b.err
}
