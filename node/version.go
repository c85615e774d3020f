package node

import (
	"regexp"
	"runtime/debug"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// describePattern extracts the commit from a version such as 1.2.0+4f1c09ab, or from the output of `git describe`.
var describePattern = regexp.MustCompile(`^(?:.+(?:-g|\+))?([0-9a-f]{7,40})(?:-dirty)?$`)

// versionOf returns the Mesos VersionInfo for a build. Builds are reproducible, so the build time is the commit time
// and there is no build user.
func versionOf(version string, settings []debug.BuildSetting) *mesos.VersionInfo {
	info := &mesos.VersionInfo{Version: proto.String(mesos.Version), GitTag: &version}
	if commit := describePattern.FindStringSubmatch(version); commit != nil {
		info.GitSha = &commit[1]
	}
	var at time.Time
	changed := false
	for _, s := range settings {
		switch s.Key {
		case "vcs.revision":
			info.GitSha = &s.Value
		case "vcs.time":
			at, _ = time.Parse(time.RFC3339, s.Value) // the Go toolchain always writes this format
		case "vcs.modified":
			changed = s.Value == "true"
		}
	}
	if !at.IsZero() && !changed {
		info.BuildDate, info.BuildTime = new(at.UTC().Format(time.DateTime)), new(float64(at.Unix()))
	}
	return info
}

// ownVersion returns the VersionInfo of the running binary.
func ownVersion(version string) *mesos.VersionInfo {
	built, ok := debug.ReadBuildInfo()
	if !ok {
		return versionOf(version, nil)
	}
	return versionOf(version, built.Settings)
}
