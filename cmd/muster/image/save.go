package image

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/imageclient"
	"muster/cmd/muster/output"
	"muster/isolate/image/format"
	"muster/node/client"
)

func saveCommand() *cobra.Command {
	c := cli.Command("save IMAGE FILE", "Save a pushed image to an archive", cli.ExactArgs("IMAGE", "FILE"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			home, err := imageclient.Home(c.Context(), nodes)
			if err != nil {
				return err
			}
			args[0] = home.Image(args[0])

			archive, err := nodes.Download(c.Context(), imageclient.ImagesPath+"/archive?name="+url.QueryEscape(args[0]))
			if err != nil {
				return err
			}
			defer archive.Close()
			var size int64
			err = output.ReplaceFile(args[1], "image.tar", func(f *os.File) (err error) {
				if size, err = io.Copy(f, archive); err != nil {
					return err
				}
				return errors.Join(f.Sync(), format.VerifyArchive(io.NewSectionReader(f, 0, size)))
			})
			if err != nil {
				return fmt.Errorf("save %s: %w", args[0], err)
			}
			return output.Result(c, map[string]any{"name": args[0], "file": args[1], "size": size},
				"saved %s to %s (%s)", args[0], args[1], humanize.IBytes(uint64(size)))
		})
	c.Long = "Writes a verified OCI archive, which `muster image push` accepts. Snapshots do not contain images."
	c.Example = "  muster image save shop/web:1.4 web.tar"
	return c
}
