package cluster

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/config/setting"
	"muster/node/frameworks/services/marathon"
	"muster/node/users"
)

func nodeReplaceCommand() *cobra.Command {
	ttl, force := 7*24*time.Hour, false
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		ttl = limitDefaultTTL(c, nodes, ttl)
		var t apitypes.TokenView
		path := membersPath + "/" + url.PathEscape(args[0]) + "/replace"
		err := nodes.SendJSON(c.Context(), http.MethodPost, path, apitypes.ReplaceRequest{TTL: ttl.Seconds(), Force: force}, &t)
		if err != nil {
			return err
		}
		if err := noteRestores(c, nodes, args[0]); err != nil {
			output.Notef(c, "warning: failed to list the node's volumes: %v", cli.DescribeError(err, nodes))
		}
		warnAboutStranding(c, previewRemoval(c, nodes, args[0]))
		return output.Show(c, t, func(out *output.Printer) {
			out.Line("%s\n", t.Token)
			out.Line("Set join_token to this token on the new machine, or run:  muster join TOKEN")
			out.Line("The old %s is removed when that machine joins. Token %s is usable %s.", t.Replaces, t.ID, tokenBounds(t))
		})
	}
	c := cli.Command("replace NODE", "Create a join token for the machine that replaces a lost one", cli.ExactlyOneArg("NODE"), run)
	c.Long = `Creates a join token with which a new machine takes over a member's name, hostname, role, pool, labels and
stored settings. Volumes are restored on it from their newest standby copies or backups. An instance
without any waits for "muster volume restore" or "muster service wipe".

The old member is removed when the new machine joins. If it is responding at that time, the new machine is
rejected until you run this command again. To cancel, revoke the token with "muster token rm".`
	c.Example = `  muster node replace shop7`
	c.Flags().Var((*setting.DurationFlag)(&ttl), "ttl", "how long the token is valid; 0 means no expiry")
	c.Flags().BoolVar(&force, "force", false, "replace the member even if it responds; changes since its last backups stay behind")
	return c
}

// limitDefaultTTL shortens the default of --ttl to the cluster's maximum. The request for the token reports any error.
func limitDefaultTTL(c *cobra.Command, nodes *client.Client, ttl time.Duration) time.Duration {
	var p users.TokenPolicy
	if c.Flags().Changed("ttl") || nodes.GetJSON(c.Context(), users.TokenPolicyPath, &p) != nil || p.MaxTTL() == 0 {
		return ttl
	}
	return min(ttl, p.MaxTTL())
}

// noteRestores prints what a replacement of the node means for its data.
func noteRestores(c *cobra.Command, nodes *client.Client, node string) error {
	output.Notef(c, "Host paths, the volumes of other frameworks, and group volumes without standby copies or backups "+
		"are not restored automatically.")
	output.Notef(c, "Services wait for the group volumes that they write to, but jobs start on empty ones unless those "+
		"are listed below.")
	target, err := resolve.Agent(c.Context(), nodes, node)
	if err != nil {
		return err
	}
	var all struct {
		Volumes []marathon.VolumeSet
		Backups []marathon.BackupStatus
	}
	for _, path := range []string{"/v2/volumes?groupVolumes=true", "/v2/backups"} {
		if err := nodes.GetJSON(c.Context(), path, &all); err != nil {
			return err
		}
	}
	for _, v := range all.Volumes {
		if v.AgentID == target.ID && v.Index != nil && v.Live {
			name := fmt.Sprintf("Instance %d of %s", *v.Index, v.ServiceID)
			if v.GroupVolume != "" {
				name = "The volume " + v.GroupVolume
			}
			output.Notef(c, "%s %s.", name, cmp.Or(describeCopy(v, all.Volumes), describeRestore(v, all.Backups)))
		}
	}
	return nil
}

// describeCopy returns "" unless another node has a copy of an instance's data.
func describeCopy(v marathon.VolumeSet, all []marathon.VolumeSet) string {
	var newest marathon.VolumeSet
	for _, c := range all {
		if c.Live && c.ServiceID == v.ServiceID && c.CopyOf != nil && *c.CopyOf == *v.Index && c.AgentID != v.AgentID &&
			c.Time.After(newest.Time) {
			newest = c
		}
	}
	if newest.Time.IsZero() {
		return ""
	}
	return fmt.Sprintf("will continue from its %s copy on %s, which is %s old, unless a backup is newer",
		newest.State, newest.Host, output.Since(newest.Time))
}

func describeRestore(v marathon.VolumeSet, backups []marathon.BackupStatus) string {
	for _, b := range backups {
		switch {
		case b.Service != v.ServiceID || b.Index != *v.Index:
		case b.SameDisk && b.Restorable.IsZero():
			return "has its backups on the old machine's own disk: unless you copy them, it will wait for a restore or a wipe"
		case b.SameDisk:
			return fmt.Sprintf("has its latest backups on the old machine's own disk; the last one elsewhere is %s old",
				output.Since(b.Restorable))
		case b.Time.IsZero():
			return "has had no scheduled backup yet: it will be restored from a manual one, or else wait"
		case b.Due && b.Restorable.IsZero() && b.Source != v.InstanceID:
			return "has no known backup of its current volumes: it may wait for a restore or a wipe"
		case !b.Restorable.IsZero() && b.Restorable.Before(b.Time):
			return fmt.Sprintf("will be restored; the last backup of its current data is %s old", output.Since(b.Restorable))
		case path.IsAbs(b.Location):
			return fmt.Sprintf("will be restored if the new machine can read %s; its last scheduled backup is %s old",
				path.Dir(b.Location), output.Since(b.Time))
		default:
			return fmt.Sprintf("will be restored; its last scheduled backup is %s old", output.Since(b.Time))
		}
	}
	return "has no scheduled backups: it will wait for a restore or a wipe"
}
