package service

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/node/volumes/archive"
	"muster/node/volumes/wire"
)

// VolumeCommands returns the subcommands of `muster volume` that back up and restore the volumes of services.
func VolumeCommands() []*cobra.Command {
	return []*cobra.Command{
		showCopiesCommand(), recoverCommand(), backupCommand(), backupsCommand(), verifyCommand(), restoreCommand(),
		exportCommand(),
	}
}

// nodeScheme marks a path on the instance's node, as opposed to a file on the machine that runs the command.
const nodeScheme = "node:"

const secretHelp = "secret with the S3 credentials (default: backup.secret of the service)"

func addKeySecretFlag(c *cobra.Command) *cobra.Command {
	c.Flags().String("key-secret", "", "secret with the age key of the backup (default: backup.keySecret of the service)")
	c.Args = cobra.MatchAll(c.Args, func(c *cobra.Command, _ []string) error {
		if c.Flags().Changed("key-secret") && keySecretOf(c) == "" { // as from an unset shell variable
			return errors.New("--key-secret is empty: expected the name of a secret")
		}
		return nil
	})
	return c
}

func keySecretOf(c *cobra.Command) string { return c.Flag("key-secret").Value.String() }

// splitLocation returns the optional second argument as either a local file or a location that the cluster accesses.
func splitLocation(args []string) (file, remote string, err error) {
	switch {
	case len(args) < 2:
		return "", "", nil
	case strings.HasPrefix(args[1], definition.S3Scheme):
		return "", args[1], nil
	case strings.HasPrefix(args[1], nodeScheme+"/"):
		return "", strings.TrimPrefix(args[1], nodeScheme), nil
	case args[1] == "" || strings.Contains(args[1], "://"):
		return "", "", fmt.Errorf("%q is not a file, s3://BUCKET/PREFIX or node:/PATH", args[1])
	}
	return args[1], "", nil
}

func backupCommand() *cobra.Command {
	c := copyCommand("backup SERVICE [FILE | s3://BUCKET/PREFIX]",
		"Back up the persistent volumes of a service's instance",
		cobra.RangeArgs(1, 2), backUpCopy, func(c *cobra.Command, nodes *client.Client, args []string) error {
			if c.Flags().Changed("group") {
				return backUpGroupVolume(c, nodes, args)
			}
			return backUpService(c, nodes, args)
		})
	c.Long = `Writes the volumes of an instance to a tar.zst archive. The instance keeps running, and is frozen only
while the last changes are copied. The archive holds the data as a power failure at that moment would have left it.
It includes all volumes with the same writer, such as the shared volumes of a Compose service.

FILE is a file on this machine, or - for standard output. node:/PATH is a directory on the instance's node.
Without a second argument, the backup goes to the place in the service's backup field.

SERVICE may also be a name from "muster volume list", or a copy from "muster volume show". If the instance's
node is down, its standby copy is read instead.`
	c.Example = `  muster volume backup db db.tar.zst
  muster volume backup /shop/uploads uploads.tar.zst --node shop1
  muster volume backup db s3://backups/shop --secret s3 --key-secret backup-key`
	addIndexFlag(c)
	addNodeFlag(c)
	c.Flags().String("secret", "", secretHelp)
	c.Flags().Bool(singleVolumeFlag, false,
		"omit the other volumes with the same writer, although the application may not start without them")
	return addGroupFlag(addKeySecretFlag(c))
}

func backUpService(c *cobra.Command, nodes *client.Client, args []string) error {
	file, remote, err := splitLocation(args)
	if err != nil {
		return err
	}
	node := c.Flag("node").Value.String()
	host, err := resolveNodeOrHost(c, nodes, args[0])
	if err != nil {
		return err
	}
	r := marathon.BackupRequest{
		Service: args[0], Index: indexOf(c), Host: host, Download: file != "", To: remote,
		Secret: c.Flag("secret").Value.String(), KeySecret: keySecretOf(c),
	}

	name := volumeclient.PlainName(definition.Path(args[0], "/"))
	if node != "" {
		name += " on " + node
	}
	return saveBackup(c, file, name, "the instance", func(data io.Writer) (wire.Result, error) {
		return requestBackup(c, nodes, r, data)
	})
}

// requestBackup applies --single-volume to a request, and sends it.
func requestBackup(c *cobra.Command, nodes *client.Client, r marathon.BackupRequest, data io.Writer) (wire.Result, error) {
	if !coversWriter(c) {
		r.GroupVolumes = new(false)
	}
	return awaitFrames(c, nodes, "/v2/backups", r, data)
}

// saveBackup requests a backup, writes it to file unless that is empty, and prints the result.
func saveBackup(
	c *cobra.Command, file, subject, frozen string, request func(io.Writer) (wire.Result, error),
) (err error) {
	var result wire.Result
	backUp := func(data io.Writer) (err error) {
		if result, err = request(data); err != nil {
			return fmt.Errorf("the backup failed: %w", cli.FormatAPIError(err))
		}
		return nil
	}
	switch file {
	case "":
		err = backUp(nil)
	case "-":
		return backUp(c.OutOrStdout())
	default:
		err = cli.Transfer(c.Context(), func(context.Context) error { return writeAtomically(file, backUp, &result) })
		result.Location = file
	}
	if err != nil {
		return err
	}
	if result.SameDisk {
		output.Notef(c, "warning: the backup is on the same disk as the volume, and would be lost with it")
	}
	if len(result.Volumes) > 1 {
		output.Notef(c, "the backup holds %s, which have the same writer", strings.Join(result.Volumes, " and "))
	}
	size := humanize.IBytes(uint64(result.Bytes))
	if result.Recipient != "" {
		size += ", encrypted"
	}
	return output.Show(c, result, func(out *output.Printer) {
		if result.Copy != "" {
			out.Line("backed up %s to %s (%s); the copy %s is from %s", subject, result.Location, size, result.Copy,
				result.Time.Local().Format(time.DateTime))
			return
		}
		out.Line("backed up %s to %s (%s); %s was frozen for %v", subject, result.Location,
			size, frozen, definition.Duration(result.Frozen).Round(time.Millisecond))
	})
}

// awaitFrames is volumeclient.PostForFrames for a JSON request.
func awaitFrames(c *cobra.Command, nodes *client.Client, route string, r any, data io.Writer) (wire.Result, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return wire.Result{}, err
	}
	return volumeclient.PostForFrames(c, nodes, route, bytes.NewReader(body), data)
}

func addNodeFlag(c *cobra.Command) {
	cli.AddConditionFlag(c, new(string), "node",
		"node of the group volume, or of the instance, as for a global service")
	c.MarkFlagsMutuallyExclusive("node", "index")
}

// resolveNodeFlag sets --index to that of the service's instance on the node in --node, which may be lost.
func resolveNodeFlag(c *cobra.Command, nodes *client.Client, service string) error {
	node, err := c.Flags().GetString("node")
	if err != nil || !c.Flags().Changed("node") {
		return err
	}
	all, err := serviceclient.GetVolumes(c, nodes, service)
	if err == nil && len(all) == 0 {
		if tracked := trackedVolumes(c, nodes, service); len(tracked) > 0 {
			all, err = serviceclient.GetVolumes(c, nodes, tracked[0])
		}
	}
	if err != nil {
		return err
	}
	host := node
	if !slices.ContainsFunc(all, func(v marathon.VolumeSet) bool { return v.Host == host }) {
		agent, err := resolve.Agent(c.Context(), nodes, node)
		if err != nil {
			return err
		}
		host = agent.Hostname
	}
	all = slices.DeleteFunc(all, func(v marathon.VolumeSet) bool { return v.Index == nil || v.Host != host || !v.Live })
	if len(all) != 1 {
		return fmt.Errorf("--node %s: %s has %s there: find the --index with `muster service volumes %[2]s`",
			node, definition.Path(service, "/"), output.Count(len(all), "instance"))
	}
	return c.Flags().Set("index", strconv.Itoa(*all[0].Index))
}

// writeAtomically replaces a file only with a verified backup, so that a failure does not destroy an earlier one.
// write fills in result.
func writeAtomically(name string, write func(io.Writer) error, result *wire.Result) error {
	return output.ReplaceFile(name, "backup"+wire.Extension, func(f *os.File) error {
		if err := errors.Join(write(f), f.Sync()); err != nil {
			return err
		}
		return verifyDownload(io.NewSectionReader(f, 0, math.MaxInt64), result.Checksum)
	})
}

// verifyDownload checks an encrypted backup by its checksum, and any other by its content.
func verifyDownload(in io.Reader, checksum string) error {
	if checksum == "" {
		_, err := archive.Verify(in)
		return err
	}
	hash := sha256.New()
	if _, err := io.Copy(hash, in); err != nil || hex.EncodeToString(hash.Sum(nil)) == checksum {
		return err
	}
	return errors.New("the file differs from the backup that the node has sent")
}
