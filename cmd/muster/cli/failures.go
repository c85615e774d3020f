package cli

import (
	"io"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

// ListFailures returns the failed tasks whose output the cluster has kept and that match, oldest first.
func ListFailures(
	c *cobra.Command, nodes *client.Client, match func(apitypes.TaskFailure) bool,
) (list []apitypes.TaskFailure, err error) {
	err = nodes.GetJSON(c.Context(), apitypes.FailuresPath, &list)
	return slices.DeleteFunc(list, func(f apitypes.TaskFailure) bool { return !match(f) || f.Time.Before(Since(c)) }), err
}

// PrintKeptOutput prints the kept output of the latest failure that matches. Unless stream is stderr, it prints both
// streams. It is a fallback: if it returns false, the caller reports why the node's own copy is unavailable.
func PrintKeptOutput(c *cobra.Command, nodes *client.Client, stream string, match func(apitypes.TaskFailure) bool) bool {
	list, err := ListFailures(c, nodes, match)
	if err != nil || len(list) == 0 {
		return false
	}
	var full []apitypes.TaskFailure
	if nodes.GetJSON(c.Context(), apitypes.FailuresPath+"?task="+url.QueryEscape(list[len(list)-1].Task), &full) != nil {
		return false
	}
	for _, f := range slices.Backward(full) {
		if !match(f) {
			continue
		}
		output.Notef(c, "muster: the cluster has kept the end of the output of %s, which failed on %s %s ago (%s):",
			f.Task, f.Node, output.Since(f.Time), f.Message)
		if stream == "stderr" {
			f.Stdout, f.Stderr = f.Stderr, nil
		}
		return printMatches(c, c.OutOrStdout(), f.Stdout) && printMatches(c, c.ErrOrStderr(), f.Stderr)
	}
	return false
}

func printMatches(c *cobra.Command, to io.Writer, text []byte) bool {
	w := &output.LogWriter{To: to, Pattern: Grep(c)}
	_, err := io.WriteString(w, output.EscapeLines(string(text)))
	return err == nil && w.Flush() == nil
}
