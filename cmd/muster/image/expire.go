package image

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/imageclient"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

type expireOptions struct {
	tags          string
	keep          int
	dryRun, force bool
}

func expireCommand() *cobra.Command {
	var o expireOptions
	c := cli.Command("expire REPOSITORY|/GROUP", "Delete old tags of pushed images that nothing uses", cobra.ExactArgs(1),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if strings.LastIndex(args[0], ":") > strings.LastIndex(args[0], "/") {
				return fmt.Errorf("%q has a tag: name only its repository, or use `muster image rm IMAGE`", args[0])
			}
			home, err := imageclient.Home(c.Context(), nodes)
			if err != nil {
				return err
			}
			args[0] = home.Image(args[0])

			unconfirmed := strings.HasPrefix(args[0], "/") && !cli.IsConfirmed(c) && !cli.IsDryRun(c)
			o.dryRun = cli.IsDryRun(c) || (unconfirmed && !cli.CanAskForApproval(c))
			if !o.dryRun {
				if err := approveExpiry(c, nodes, args[0], o); err != nil {
					return err
				}
			}

			result, err := expire(c, nodes, args[0], o)
			if err != nil {
				return err
			}
			verb := "removed"
			if o.dryRun {
				verb = "would remove"
			}
			err = output.Show(c, result, func(out *output.Printer) {
				for _, name := range result.Removed {
					out.Line("%s %s", verb, imageclient.ShortName(name))
				}
				out.Line("old tags: %d unused, %d in use by tasks or recent versions", len(result.Removed), len(result.InUse))
			})
			if err == nil && unconfirmed && o.dryRun && len(result.Removed) > 0 {
				return errors.New("nothing was deleted: check the list, and pass --yes to delete these tags permanently")
			}
			return err
		})
	c.Long = "A tag is in use if a task runs it, or if a job's version or one of a service's last 10 names it. " +
		"The group / selects the repositories outside all deployers' groups. A script needs --yes to delete a group's tags."
	c.Example = `  muster image expire shop/web --tags 'ci-*' --keep 5 --dry-run`
	c.Flags().StringVar(&o.tags, "tags", "", "pattern of the tags that may be deleted, such as 'ci-*' (required)")
	c.Flags().IntVar(&o.keep, "keep", 10, "number of each repository's newest matching tags to keep, even if they are unused")
	cli.AddDryRunFlag(c)
	c.Flags().BoolVar(&o.force, "force", false, "delete tags although Kubernetes may need them")
	return cli.MarkDestructive(c)
}

func approveExpiry(c *cobra.Command, nodes *client.Client, target string, o expireOptions) error {
	return cli.Approve(c, func() (effects []string, _ error) {
		o.dryRun = true
		result, err := expire(c, nodes, target, o)
		for _, name := range result.Removed {
			effects = append(effects, "permanently delete the image "+imageclient.ShortName(name))
		}
		return effects, err
	})
}

func expire(c *cobra.Command, nodes *client.Client, target string, o expireOptions) (r apitypes.ExpiredImages, _ error) {
	if o.tags == "" {
		return r, errors.New("deleted tags cannot be restored, so name those that may expire, as in --tags 'ci-*'")
	}
	query := url.Values{"tags": {o.tags}, "keep": {strconv.Itoa(o.keep)}}
	if strings.HasPrefix(target, "/") {
		query.Set("group", target)
	} else {
		query.Set("name", target)
	}
	if o.force {
		query.Set("force", "true")
	}
	if o.dryRun {
		query.Set("dryRun", "true")
	}
	err := nodes.SendJSON(c.Context(), http.MethodPost, apitypes.ExpireImagesPath+"?"+query.Encode(), nil, &r)
	return r, err
}

// expireBeforePush frees names for a push. The push continues if the leader cannot determine which tags are in use.
func expireBeforePush(c *cobra.Command, nodes *client.Client, name string, o expireOptions) error {
	name, _, err := imageclient.NameInGroup(c.Context(), nodes, name)
	if err != nil {
		return err
	}

	var result apitypes.ExpiredImages
	err = approveExpiry(c, nodes, name, o)
	if err == nil {
		result, err = expire(c, nodes, name, o)
	}
	if cli.HasStatus(err, http.StatusServiceUnavailable, http.StatusConflict) && !cli.IsDryRun(c) {
		output.Notef(c, "muster: warning: no tags have expired: %v", err)
		return nil
	}
	for _, name := range result.Removed {
		output.Notef(c, "removed %s", imageclient.ShortName(name))
	}
	return err
}
