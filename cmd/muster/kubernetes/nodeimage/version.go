package nodeimage

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	// DefaultVersion is the Kubernetes version that muster is tested with.
	DefaultVersion = "v1.37.3"
	// DefaultEndOfLife is the date after which the minor release of DefaultVersion gets no fixes; see
	// https://kubernetes.io/releases/.
	DefaultEndOfLife = "2027-10-28"
	// EarlierDefault is the version that preceded DefaultVersion as the default. Kubernetes cannot skip the minor
	// versions between them.
	EarlierDefault = "v1.34.3"
)

// DefaultHasExpired reports whether DefaultEndOfLife has passed.
func DefaultHasExpired(now time.Time) bool { return now.UTC().Format(time.DateOnly) > DefaultEndOfLife }

// oldestMinor is the first Kubernetes release in which the nftables mode of kube-proxy is stable.
const oldestMinor = 33

var versionPattern = regexp.MustCompile(`^v?(1\.(\d+)\.\d+(?:-[a-z0-9.-]+)?)(?:\+[\w.-]+)?$`)

// ParseVersion validates a Kubernetes version, and returns it with the prefix "v" and without build metadata.
func ParseVersion(text string) (string, error) {
	match := versionPattern.FindStringSubmatch(text)
	if match == nil {
		return "", errors.New("want a Kubernetes version such as " + DefaultVersion)
	}
	if minor, err := strconv.Atoi(match[2]); err != nil || minor < oldestMinor {
		return "", fmt.Errorf("muster needs Kubernetes 1.%d or later", oldestMinor)
	}
	return "v" + match[1], nil
}

func kubeletVersion(ctx context.Context, dir string) (string, error) {
	c := exec.CommandContext(ctx, dir+"/kubelet", "--version")
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", c, err)
	}
	text := strings.TrimSpace(string(out))
	version, err := ParseVersion(strings.TrimPrefix(text, "Kubernetes "))
	if err != nil {
		return "", fmt.Errorf("%s printed %q: %w", c, text, err)
	}
	return version, nil
}
