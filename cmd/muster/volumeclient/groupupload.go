package volumeclient

import (
	"io"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/volumes/wire"
)

// GroupUpload is the destination of an archive for a group volume.
type GroupUpload struct {
	wire.GroupVolume
	Agent string
	Merge bool // the archive holds edits for package merge, instead of the whole volume
}

// Send uploads an archive, and prints the progress.
func (g GroupUpload) Send(c *cobra.Command, nodes *client.Client, archive io.Reader) (wire.Result, error) {
	query := url.Values{
		"group": {g.Group}, "name": {g.Name}, "agentId": {g.Agent},
		"lineage": {g.Lineage}, "generation": {strconv.FormatUint(g.Generation, 10)},
	}
	if g.Merge {
		query.Set("merge", "true")
	}
	const step = "uploading"
	printer := progressPrinter{c: c, step: step, printed: time.Now()} // a short upload prints nothing
	archive = &UploadBody{file: archive, printer: printer, progress: wire.Progress{Step: step}}
	result, err := PostForFrames(c, nodes, marathon.GroupRestorePath+"?"+query.Encode(), archive, nil)
	return result, cli.FormatAPIError(err)
}
