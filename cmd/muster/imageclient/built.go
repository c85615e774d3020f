package imageclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/spf13/cobra"

	"muster/isolate/image/format"
	"muster/node/apitypes"
	"muster/node/client"
)

// PushBuilt pushes an image from the local Docker or Podman, and returns its name in the cluster. The name's tag is
// derived from the image's ID, so the name changes exactly when the image does.
//
// If record is set, or was for an earlier image of the repository, LastBuilt then returns this image.
func PushBuilt(c *cobra.Command, nodes *client.Client, tool, repository string, record bool) (name string, err error) {
	scratch, err := os.MkdirTemp("", "muster-push-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	archive := filepath.Join(scratch, "saved.tar")
	save := exec.CommandContext(c.Context(), tool, "save", "-o", archive, repository+":latest")
	if out, err := save.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s save: %w: %s", tool, err, out)
	}
	img, _, err := Open(c, nodes, archive, repository, "", scratch)
	if err != nil {
		return "", err
	}
	id, err := img.ConfigName()
	if err != nil {
		return "", err
	}
	name = fmt.Sprintf("%s:%.12s", repository, id.Hex)
	if err := PushIfMissing(c, nodes, img, name); err != nil {
		return "", err
	}
	last, err := LastBuilt(c.Context(), nodes, repository)
	if err != nil || last == name || last == "" && !record {
		return name, err
	}
	canonical, err := format.PushedName(repository + lastBuiltTag)
	if err == nil {
		_, err = Push(c, nodes, img, canonical, time.Minute)
	}
	return name, err
}

const lastBuiltTag = ":built"

// LastBuilt returns the name of the image that PushBuilt has recorded for a repository, or "".
func LastBuilt(ctx context.Context, nodes *client.Client, repository string) (string, error) {
	found, err := findPushed(ctx, nodes, repository+lastBuiltTag)
	if found == nil {
		return "", err
	}
	return fmt.Sprintf("%s:%.12s", repository, strings.TrimPrefix(found.ID, "sha256:")), nil
}

// PushIfMissing pushes an image unless the cluster stores one with that name. The name must identify the content.
func PushIfMissing(c *cobra.Command, nodes *client.Client, img v1.Image, name string) error {
	if present, err := IsPushed(c.Context(), nodes, name); err != nil || present {
		return err
	}
	canonical, err := format.PushedName(name)
	if err == nil {
		_, err = Push(c, nodes, img, canonical, time.Minute)
	}
	return err
}

// IsPushed reports whether the cluster stores an image.
func IsPushed(ctx context.Context, nodes *client.Client, name string) (bool, error) {
	found, err := findPushed(ctx, nodes, name)
	return found != nil, err
}

// findPushed returns nil if the cluster stores no such image.
func findPushed(ctx context.Context, nodes *client.Client, name string) (*apitypes.PushedImage, error) {
	canonical, err := format.PushedName(name)
	if err != nil {
		return nil, err
	}
	var all []apitypes.PushedImage
	err = nodes.GetJSON(ctx, PushedPath, &all)
	if at := slices.IndexFunc(all, func(l apitypes.PushedImage) bool { return l.Name == canonical }); at >= 0 {
		return &all[at], err
	}
	return nil, err
}
