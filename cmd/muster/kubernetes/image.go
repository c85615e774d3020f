package kubernetes

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/imageclient"
	"muster/cmd/muster/kubernetes/nodeimage"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/kubernetes/spec"
)

func imageCommand() *cobra.Command {
	var source imageSource
	c := cli.Command("image", "Build the Kubernetes node image and push it to the cluster", cobra.NoArgs,
		func(c *cobra.Command, nodes *client.Client, _ []string) error {
			if source == (imageSource{}) {
				if err := source.keepEarlierDefault(c, nodes); err != nil {
					return err
				}
			}
			name, err := source.push(c, nodes)
			if err != nil {
				return err
			}
			return output.Result(c, map[string]string{"image": name}, "%s", name)
		})
	c.Long = "Builds the image from upstream release binaries, a few system tools of this machine and this muster " +
		"binary, and prints its name. It needs Linux, but neither Docker nor root. " +
		"The commands create and upgrade do the same unless they are given an image."
	c.Example = `  muster kubernetes image`
	source.addFlags(c)
	c.Flags().Lookup("version").Usage += fmt.Sprintf(" (default %s, or %s while a cluster has that or an older release)",
		nodeimage.DefaultVersion, nodeimage.EarlierDefault)
	return c
}

// imageSource holds the flags that select the binaries of the node image.
type imageSource struct{ from, version string }

func (s *imageSource) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&s.version, "version", "", "Kubernetes release to download")
	c.Flags().StringVar(&s.from, "from", "", "directory with the release binaries, instead of downloading them")
	c.MarkFlagsMutuallyExclusive("from", "version")
}

// keepEarlierDefault selects nodeimage.EarlierDefault unless all clusters are known to have a later minor version.
// Scripts pass the image to `upgrade --image`, which cannot skip a minor version.
func (s *imageSource) keepEarlierDefault(c *cobra.Command, nodes *client.Client) error {
	var list spec.List
	if err := nodes.GetJSON(c.Context(), spec.Path, &list); err != nil {
		return err
	}
	for _, st := range list.Clusters {
		minor := cmp.Or(spec.MinorVersion(st.Cluster.Image), spec.MinorVersion(st.Version))
		if minor <= spec.MinorVersion(nodeimage.EarlierDefault) {
			s.version = nodeimage.EarlierDefault
			output.Notef(c, "Building Kubernetes %s, because the cluster %s may be too old for %s. "+
				"--version selects another.", s.version, st.Cluster.Name, nodeimage.DefaultVersion)
			break
		}
	}
	return nil
}

// push builds the node image, pushes it unless the cluster has it, and returns its name.
func (s *imageSource) push(c *cobra.Command, nodes *client.Client) (name string, err error) {
	if err := imageclient.CheckArchitecture(c, nodes, runtime.GOARCH); err != nil { // fail before a long download
		return "", fmt.Errorf("%w: the node image is built from this machine's files, so run this command on a Linux "+
			"machine with the nodes' architecture", err)
	}
	dir, err := s.binaryDir(c)
	if err != nil {
		return "", err
	}
	muster, err := os.Executable()
	if err != nil {
		return "", err
	}
	img, name, err := nodeimage.Build(c.Context(), dir, muster)
	if err != nil {
		return "", err
	}
	return name, imageclient.PushIfMissing(c, nodes, img, name)
}

// binaryDir returns the directory with the release binaries, and downloads them if necessary.
func (s *imageSource) binaryDir(c *cobra.Command) (string, error) {
	if s.from != "" {
		if _, err := os.ReadDir(s.from); err != nil {
			return "", fmt.Errorf("--from: %w", err)
		}
		return s.from, nil
	}
	version, err := nodeimage.ParseVersion(cmp.Or(s.version, nodeimage.DefaultVersion))
	if err != nil {
		return "", fmt.Errorf("--version %q: %w", s.version, err)
	}
	if err := nodeimage.CheckSystem(""); err != nil { // fail before a long download
		return "", err
	}
	if s.version == "" && nodeimage.DefaultHasExpired(time.Now()) {
		output.Notef(c, "Kubernetes %s, which muster is tested with, reached its end of life on %s. "+
			"--version selects another.", version, nodeimage.DefaultEndOfLife)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a directory for the downloads: %w", err)
	}
	dir, err := nodeimage.Downloader{
		Client:   &http.Client{Timeout: time.Hour},
		CacheDir: filepath.Join(cache, "muster", "kubernetes"),
		Started:  func(url string) { output.Notef(c, "downloading %s", url) },
	}.Download(c.Context(), version)
	if err != nil {
		// The error is not wrapped, because cli.DescribeError would attribute a network error to the cluster.
		return "", fmt.Errorf("%v (--from builds the image without downloads)", err)
	}
	return dir, nil
}
