package remote

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

func bundleCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use: "bundle NODE…", Short: "Save a support bundle for one or more nodes", Args: cli.AtLeastOneArg("NODE"),
		Example: `  muster node bundle node1 node2 --file bundle.tar.gz`,
		Long: `Saves the cluster's members and problems, and each node's checks, log, settings, metrics and system
information, as a tar.gz archive. It reads no keys, secrets, definitions or task output, and removes
recognizable credentials from the rest. The file errors.txt lists the parts that were unavailable.`,
		RunE: func(c *cobra.Command, names []string) error {
			nodes, err := cli.Connect(c)
			if err != nil {
				return err
			}
			parts, err := listParts(c.Context(), nodes, names)
			if err != nil {
				return cli.DescribeError(err, nodes)
			}
			file = cmp.Or(file, time.Now().Format("muster-bundle-20060102-150405.tar.gz"))
			f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}
			if err := errors.Join(writeBundle(c, f, parts), f.Close()); err != nil {
				return errors.Join(err, os.Remove(file))
			}
			_, err = output.Fprintf(c.OutOrStdout(), "Saved %s\n", file)
			return err
		},
	}
	c.Flags().StringVar(&file, "file", "", "archive to create (default: muster-bundle-TIME.tar.gz)")
	cli.AddFlags(c)
	return c
}

// bundlePart is a file of a bundle. This client chooses its name and type, and a node supplies only the text.
type bundlePart struct {
	name          string
	from          *client.Client
	method, route string
}

var unsafeInFileName = regexp.MustCompile(`[^A-Za-z0-9_-]`)

func listParts(ctx context.Context, nodes *client.Client, names []string) (parts []bundlePart, err error) {
	for _, name := range []string{"nodes", "quorum", "problems"} {
		parts = append(parts, bundlePart{name + ".json", nodes, http.MethodGet, "/muster/v1/" + name})
	}
	for _, name := range names {
		n, err := findNode(ctx, nodes, name)
		if err != nil {
			return nil, err
		}
		dir, node := "nodes/"+unsafeInFileName.ReplaceAllString(name, "_")+"/", nodes.AgentOf(string(n.Peer))
		parts = append(parts, []bundlePart{
			{dir + "daemon.log", node, http.MethodGet, apitypes.DaemonLogPath},
			{dir + "doctor.json", node, http.MethodPost, apitypes.DoctorPath},
			{dir + "metrics.json", node, http.MethodGet, "/metrics/snapshot"},
			{dir + "network.json", nodes, http.MethodGet, cli.NodePath("/muster/v1/network", string(n.Peer), nil)},
			{dir + "settings.json", node, http.MethodGet, "/flags"},
			{dir + "system.txt", node, http.MethodGet, apitypes.SystemPath},
		}...)
	}
	return parts, nil
}

func writeBundle(c *cobra.Command, w io.Writer, parts []bundlePart) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	var missing bytes.Buffer
	for _, p := range parts {
		data, err := fetch(c.Context(), p.from, p.method, p.route)
		if c.Context().Err() != nil {
			return context.Cause(c.Context())
		}
		if err != nil {
			err = cli.DescribeError(err, p.from)
			output.Fprintf(io.MultiWriter(&missing, c.ErrOrStderr()), "%s is missing: %v\n", p.name, err)
		} else if err := addFile(archive, p.name, data); err != nil {
			return err
		}
	}
	return errors.Join(addFile(archive, "errors.txt", missing.Bytes()), archive.Close(), compressed.Close())
}

func addFile(archive *tar.Writer, name string, data []byte) error {
	text := sanitize(data)
	header := &tar.Header{Name: "muster-bundle/" + name, Mode: 0o600, Size: int64(len(text)), ModTime: time.Now()}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err := io.WriteString(archive, text)
	return err
}
