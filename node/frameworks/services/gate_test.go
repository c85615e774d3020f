package services

import (
	"errors"
	"strings"
	"testing"

	"muster/node/frameworks/app"
	"muster/node/frameworks/gatetest"
	"muster/node/frameworks/placement"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

func TestNewFieldsHaveAReleaseTag(t *testing.T) {
	gatetest.CheckTags(t, app.PodForm{}, serviceRecord{}, versionRecord{}, backupRecord{},
		Instance{}, Move{}, Deployment{}, Group{}, past{})
}

func TestNewFieldIsRejectedBeforeItIsStored(t *testing.T) {
	w := newWorld(t)
	w.s.policy.QuorumFormat = func() gate.Format { return gate.V1 }
	err := applyDefinitions(t, w, `{"id":"/a","cmd":"x","mode":"global"}`)
	if !errors.Is(err, registry.ErrTooNew) || !strings.Contains(err.Error(), `"mode"`) || w.s.App("/a") != nil {
		t.Errorf("got %v, want ErrTooNew for the field mode", err)
	}
}

// mixedWorld returns a world in which the node "old" runs release 0.2.0, and the image "pushed" was pushed.
func mixedWorld(t *testing.T) *world {
	w, formats := newWorld(t), map[string]gate.Format{"agent-old": gate.V1, "agent-new": gate.Current}
	w.policy = placement.Policy{
		AgentFormat: func(agent string) gate.Format { return formats[agent] },
		IsPushed:    func(image string) bool { return image == "pushed" },
	}
	w.play("> lead")
	return w
}

func TestPushedImagesAvoidAgentsOfEarlierReleases(t *testing.T) {
	got := mixedWorld(t).play(`> run :: {"id":"/a","container":{"docker":{"image":"pushed"}}}
> run :: {"id":"/b","container":{"docker":{"image":"other"}}}
> offer old cpus:4;mem:4096;ports:[31000-32000]
> show
> offer old,new cpus:4;mem:4096;ports:[31000-32000]`)
	for _, want := range []string{"lacks pushed images: upgrade it", "launch a#2 on new", "launch b#1 on old"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}

const gatedDatabase = `"id":"/db","cmd":"x","container":{"volumes":[{"containerPath":"d","persistent":{"size":10}}]}`

func TestUpdateThatAnInstancesNodeCannotRunIsRejected(t *testing.T) {
	w := mixedWorld(t)
	w.play("> run :: {" + gatedDatabase + "}\n> offer old cpus:4;mem:4096;disk:100;ports:[31000-32000]")
	err := applyDefinitions(t, w, `{`+gatedDatabase+`,"initSteps":[{"name":"a","cmd":"x"}]}`)
	if err == nil || !strings.Contains(err.Error(), "must stay on old") {
		t.Errorf("got %v, want a rejection that names the node", err)
	}
}
