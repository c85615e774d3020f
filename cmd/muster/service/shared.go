package service

import (
	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// The commands for jobs and for Compose projects share these with the commands for services.
var (
	Command = command // the job API reports errors in the same format as the service API
	State   = state
)

// The commands diff and apply share these.
var (
	FormatError     = formatAPIError
	PrintDiff       = printDiff
	NoteEmptyStarts = noteEmptyStarts
)

// NormalizeStatus returns a status without the parts that differ between containers.
func NormalizeStatus(status string) string { return volatileText.ReplaceAllString(status, "") }

// PrintLogs prints the stream stdout or stderr of a service's instances.
func PrintLogs(c *cobra.Command, nodes *client.Client, a *marathon.App, stream string, follow bool) error {
	var info struct{ FrameworkID string }
	if err := nodes.GetJSON(c.Context(), "/v2/info", &info); err != nil {
		return err
	}
	p := &logPrinter{cmd: c, nodes: nodes, framework: info.FrameworkID, stream: stream}
	if follow {
		return p.follow(a)
	}
	return p.printOnce(a)
}
