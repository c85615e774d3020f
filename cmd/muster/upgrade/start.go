package upgrade

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/imageclient"
	"muster/cmd/muster/output"
	"muster/cmd/muster/rolloutclient"
	"muster/node/client"
	"muster/node/fleet/release"
	"muster/node/fleet/trial"
	"muster/node/fleet/waves"
)

// copyTimeout limits the wait for the copies of a release on other nodes.
const copyTimeout = 10 * time.Minute

type startOptions struct {
	request       release.Request
	healthTimeout time.Duration
}

// Command returns `muster upgrade` with its subcommands.
func Command() *cobra.Command {
	var o startOptions
	args := cobra.MatchAll(cli.AtLeastOneArg("FILE"), rolloutclient.RejectActions(waves.Upgrade))
	c := cli.Command("upgrade FILE...", "Upgrade muster on the nodes, in waves", args, o.start)
	c.Long = "Each FILE is a release tarball for one architecture. Nodes with the setting release_keys also need its " +
		"signature, FILE.minisig. Tasks keep running. " +
		"A node that does not become healthy returns to its previous binary, and the upgrade stops. " +
		"The upgrade continues if this command is interrupted, and offline nodes catch up when they return. " +
		"To follow, pause or undo it, see `muster rollout --help`. " +
		"Once you trust the release, `muster upgrade finish` enables its new features and rules out a rollback."
	c.Example = `  muster upgrade muster_1.2.0_linux_amd64.tar.gz --dry-run
  muster upgrade muster_1.2.0_linux_amd64.tar.gz --wave ring=pilot,manual --wave 25%`
	c.ValidArgsFunction = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)
	cli.AddSelectorFlags(c, &o.request.Selector)
	f := c.Flags()
	f.DurationVar(&o.healthTimeout, "health-timeout", trial.DefaultTimeout,
		"how long a node may take to become healthy before it rolls back")
	f.BoolVar(&o.request.AllowDowngrade, "allow-downgrade", false, "also replace newer releases")
	rolloutclient.AddPolicyFlags(c, waves.DefaultSize)
	cli.AddDryRunFlag(cli.AddWaitFlag(c, true))
	c.AddCommand(finishCommand())
	return c
}

func (o *startOptions) start(c *cobra.Command, nodes *client.Client, files []string) error {
	request := o.request
	policy, _, err := rolloutclient.PolicyOf(c)
	if err != nil {
		return err
	}
	request.Rollout = policy
	request.WaveSize = policy.WaveSize // the request has a field of its own for that
	request.Rollout.WaveSize = 0
	request.HealthTimeout = int(math.Ceil(o.healthTimeout.Seconds()))
	var images []v1.Image
	for _, file := range files {
		t, img, err := openTarball(file)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		request.Tarballs, images = append(request.Tarballs, t), append(images, img)
	}
	previous, err := send(c, nodes, http.MethodGet, "", nil)
	if err != nil {
		return err
	}
	status, err := send(c, nodes, http.MethodPut, "?dryRun=true", request)
	if err != nil {
		return err
	}
	if dropped := droppedNodes(previous, status); len(dropped) > 0 {
		output.Notef(c, "warning: this replaces the unfinished upgrade to %s, so these nodes will not catch up: %s",
			previous.Version, strings.Join(dropped, ", "))
	}
	if cli.IsDryRun(c) {
		status.State = "not started"
		return reportOf(status).Show(c)
	}
	for i, t := range request.Tarballs {
		if _, err := imageclient.Push(c, nodes, images[i], t.ImageName(), copyTimeout); err != nil {
			return fmt.Errorf("upload %s: %w", files[i], err)
		}
	}
	if _, err := send(c, nodes, http.MethodPut, "", request); err != nil {
		return err
	}
	return Subject().Follow(c, nodes)
}

// readSignature returns "" if a tarball has no signature file.
func readSignature(tarballPath string) (string, error) {
	f, err := os.Open(tarballPath + release.SignatureSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, release.MaxSignature+1)) // the leader rejects the excess
	return string(text), err
}

// droppedNodes returns the names of the nodes that wait for the previous upgrade, and that the next one leaves out.
func droppedNodes(previous, next release.Status) (names []string) {
	included := map[string]bool{}
	for _, n := range next.Nodes {
		included[n.Peer] = n.State != release.Skipped
	}
	for _, n := range previous.Nodes {
		if (n.State == release.Offline || n.State == release.Waiting) && !included[n.Peer] {
			names = append(names, n.Name)
		}
	}
	return names
}

// openTarball checks a release tarball, and wraps it in an image.
func openTarball(path string) (t release.Tarball, img v1.Image, err error) {
	f, err := os.Open(path)
	if err != nil {
		return t, nil, errors.Unwrap(err) // the caller names the file
	}
	defer f.Close()
	if t.Manifest, err = release.Inspect(f); err != nil {
		return t, nil, err
	}
	if t.Signature, err = readSignature(path); err != nil {
		return t, nil, err
	}
	layer, err := tarball.LayerFromFile(path) // reads the whole file, and so verifies its gzip checksum
	if err != nil {
		return t, nil, err
	}
	digest, err := layer.Digest()
	if err != nil {
		return t, nil, err
	}
	t.Digest = digest.String()
	if t.Size, err = layer.Size(); err != nil {
		return t, nil, err
	}
	if img, err = mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: t.Architecture}); err == nil {
		img, err = mutate.AppendLayers(img, layer)
	}
	return t, img, err
}
