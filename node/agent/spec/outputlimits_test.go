package spec

import (
	"testing"

	"muster/node/agent/outputs"
	"muster/offers/mesos"
)

func TestDockerLogOptionsSetOutputLimits(t *testing.T) {
	option := func(v string) *mesos.Parameter { return &mesos.Parameter{Key: new("log-opt"), Value: &v} }
	c := &mesos.ContainerInfo{Docker: &mesos.ContainerInfo_DockerInfo{Parameters: []*mesos.Parameter{option("max-size=10m"), option("max-file=3"), option("tag=x")}}}
	rules, err := (outputs.Rules{}).ForCommand(OutputLimits(&mesos.CommandInfo{}, c))
	if err != nil || rules.Stdout.Size != 10<<20 || rules.Stderr.Keep != 2 {
		t.Errorf("output limits = %+v, %v; want a stdout size of 10 MB and 2 stderr files kept", rules, err)
	}
}
