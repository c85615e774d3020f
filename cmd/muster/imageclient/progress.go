package imageclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

// progressBar draws a bar on standard error. If that is not a terminal, it prints a line every ten seconds instead.
type progressBar struct {
	out     io.Writer
	label   string
	width   int // of the terminal; 0 if there is none
	printed time.Time
}

func newProgressBar(c *cobra.Command, label string) *progressBar {
	out := c.ErrOrStderr()
	return &progressBar{out: out, label: output.Escape(label), width: output.Width(out), printed: time.Now()}
}

func (b *progressBar) show(done, total int64) {
	switch {
	case b.width > 0:
		fmt.Fprintf(b.out, "\r%.*s\x1b[K", b.width-1, progressLine(b.label, done, total))
	case time.Since(b.printed) >= 10*time.Second:
		fmt.Fprintln(b.out, progressLine(b.label, done, total))
		b.printed = time.Now()
	}
}

func (b *progressBar) clear() {
	if b.width > 0 {
		fmt.Fprint(b.out, "\r\x1b[K")
	}
}

func progressLine(label string, done, total int64) string {
	const cells = 20
	if total <= 0 {
		return label
	}
	done = min(max(done, 0), total)
	filled := int(float64(done) / float64(total) * cells)
	return fmt.Sprintf("[%-*s] %s of %s  %s", cells, strings.Repeat("=", filled),
		humanize.IBytes(uint64(done)), humanize.IBytes(uint64(total)), label)
}

// unavailableError is the message of an event with apitypes.ImageEvent.Unavailable.
type unavailableError string

func (e unavailableError) Error() string { return string(e) }

// followEvents starts an operation on a node, shows its progress, and returns the ID of the image.
func followEvents(ctx context.Context, nodes *client.Client, path string, bar *progressBar) (string, error) {
	defer bar.clear()
	body, err := nodes.Send(ctx, http.MethodPost, path, nil)
	if err != nil {
		return "", err
	}
	defer body.Close()
	for events := json.NewDecoder(body); ; {
		var e apitypes.ImageEvent
		switch err := events.Decode(&e); {
		case ctx.Err() != nil:
			return "", context.Cause(ctx)
		case err != nil:
			return "", fmt.Errorf("lost the connection to the node; run the command again to resume: %w", err)
		case e.Unavailable:
			return "", unavailableError(e.Error)
		case e.Error != "":
			return "", errors.New(e.Error)
		case e.ID != "":
			return e.ID, nil
		}
		bar.show(e.Done, e.Total)
	}
}
