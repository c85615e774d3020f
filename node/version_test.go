package node

import (
	"runtime/debug"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

func TestVersionReportsBuildInfo(t *testing.T) {
	revision, at := debug.BuildSetting{Key: "vcs.revision", Value: "c6b2f59"}, debug.BuildSetting{Key: "vcs.time", Value: "2026-12-24T16:00:00Z"}
	for _, c := range []struct {
		settings []debug.BuildSetting
		want     *mesos.VersionInfo
	}{
		{nil, &mesos.VersionInfo{}},
		{[]debug.BuildSetting{revision, at, {Key: "vcs.modified", Value: "false"}}, &mesos.VersionInfo{
			GitSha: new("c6b2f59"), BuildDate: new("2026-12-24 16:00:00"), BuildTime: proto.Float64(1798128000)}},
		{[]debug.BuildSetting{revision, at, {Key: "vcs.modified", Value: "true"}}, &mesos.VersionInfo{GitSha: new("c6b2f59")}},
	} {
		c.want.Version, c.want.GitTag = proto.String(mesos.Version), new("v1")
		if got := versionOf("v1", c.settings); !proto.Equal(got, c.want) {
			t.Errorf("%v: %v, want %v", c.settings, got, c.want)
		}
	}
	for version, commit := range map[string]string{"066714f": "066714f", "066714f-dirty": "066714f", "v1.2-3-g066714f": "066714f", "1.2.0+066714f-dirty": "066714f", "v1.2": "", "unknown": "", "": ""} {
		if got := versionOf(version, nil).GetGitSha(); got != commit {
			t.Errorf("versionOf(%q) has commit %q, want %q", version, got, commit)
		}
	}
}
