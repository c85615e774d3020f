package service

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/volumes/wire"
)

// copyCommand is like volumeCommand, but calls onCopy if the first argument is the ID of a copy.
func copyCommand(
	use, short string, args cobra.PositionalArgs,
	onCopy func(*cobra.Command, *client.Client, marathon.VolumeSet, []string) error,
	do func(*cobra.Command, *client.Client, []string) error,
) *cobra.Command {
	return cli.ServiceCommand(use, short, args, func(c *cobra.Command, nodes *client.Client, args []string) error {
		switch v, found, err := volumeclient.FindCopy(c, nodes, args[0]); {
		case err != nil:
			return err
		case found && !c.Flags().Changed("group"):
			return onCopy(c, nodes, v, args)
		}
		if c.Name() != "recover" && !c.Flags().Changed("group") { // a recovery takes the copy out of the trash
			if err := checkNotTrashed(c, nodes, args[0]); err != nil {
				return err
			}
		}
		return resolvingVolume(do)(c, nodes, args)
	})
}

// checkNotTrashed returns an error if a name is that of a copy in the trash, which no command can read.
func checkNotTrashed(c *cobra.Command, nodes *client.Client, name string) error {
	owner := volumeclient.FindTrashedCopy(c, nodes, name)
	if owner == "" {
		return nil
	}
	return fmt.Errorf("the copy %s of %s is in the trash: first run `muster volume undelete %[1]s`", name,
		volumeclient.PlainName(owner))
}

// rejectFlags returns an error if one of some flags is set, although a copy is named.
func rejectFlags(c *cobra.Command, name string, flags ...string) error {
	if at := slices.IndexFunc(flags, c.Flags().Changed); at >= 0 {
		return fmt.Errorf("%s names one copy: omit --%s", name, flags[at])
	}
	return nil
}

func backUpCopy(c *cobra.Command, nodes *client.Client, v marathon.VolumeSet, args []string) error {
	file, remote, err := splitLocation(args)
	if err := cmp.Or(err, rejectFlags(c, args[0], "index", "node")); err != nil {
		return err
	}
	r := marathon.BackupRequest{
		Service: v.ServiceID, Copy: v.InstanceID, Download: file != "", To: remote,
		Secret: c.Flag("secret").Value.String(), KeySecret: keySecretOf(c),
	}
	return saveBackup(c, file, volumeclient.DescribeCopy(v), "", func(data io.Writer) (wire.Result, error) {
		return requestBackup(c, nodes, r, data)
	})
}

func verifyCopy(c *cobra.Command, nodes *client.Client, v marathon.VolumeSet, args []string) error {
	if len(args) > 1 {
		return fmt.Errorf("%s names one copy: omit %q", args[0], args[1])
	}
	if err := rejectFlags(c, args[0], "all", "key", "key-secret", "node", "secret"); err != nil {
		return err
	}
	r := marathon.VerifyRequest{Service: v.ServiceID, Copy: v.InstanceID}
	result, err := awaitFrames(c, nodes, "/v2/backups/verify", r, nil)
	if err != nil {
		return fmt.Errorf("failed to verify %s: %w", volumeclient.DescribeCopy(v), cli.FormatAPIError(err))
	}
	if result.Verified.IsZero() {
		output.Notef(c, "all data is readable; this copy has no checksums to compare it with")
	}
	return output.Result(c, []verdict{{Location: args[0], Time: result.Time}}, "ok      %s, taken at %s",
		volumeclient.DescribeCopy(v), result.Time.Local().Format(time.DateTime))
}
