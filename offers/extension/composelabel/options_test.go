package composelabel

import (
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"
)

type taskLabel struct{ key, value string }

func (l taskLabel) GetKey() string   { return l.key }
func (l taskLabel) GetValue() string { return l.value }

func TestLabelsSelectOptions(t *testing.T) {
	oneOff := Options{
		ProjectNetworks: true, SignalMainOnly: true, KeepImages: true, KeepEmptyVolumes: true, ExcuseNeverHealthy: true,
		ContainerAddresses: true, CommandIsPID1: true, HighLimits: true, SharesDNSPort: true,
	}
	member, substituted := oneOff, oneOff
	member.KeepLayers, substituted.Substituted = true, true
	for text, want := range map[string]Options{ // the keys are spelled out because definitions store them
		"":                          {},
		"project= service=web":      {},
		"project=p":                 member,
		"project=p one-off=true":    oneOff,
		"project=p replaced-by=x":   substituted,
		"docker-restrictions=true":  {DockerRestrictions: true},
		"suspended=1":               {ResumeContainers: true},
		"suspended=1 stopped=other": {RecreateContainers: true},
		"stopped=true":              {RecreateContainers: true, DeleteLayers: true},
		"stop-timeout=0":            {GracePeriod: new(time.Duration(0))},
		"stop-timeout=60 retries=3": {GracePeriod: new(time.Minute), HealthRetries: 3},
		"stop-timeout=-1 retries=x": {},
	} {
		var labels []taskLabel
		for field := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(field, "=")
			labels = append(labels, taskLabel{"muster.compose." + key, value})
		}
		if got := OfTask(labels); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"", "0", "010", "-1", "+1", "1.5", "4294967295", "4294967296"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var want Options
		if n, ok := new(big.Int).SetString(text, 10); ok && n.BitLen() <= 32 && !strings.ContainsAny(text, "+-") {
			want = Options{GracePeriod: new(time.Duration(n.Int64()) * time.Second), HealthRetries: uint32(n.Int64())}
		}
		if got := Parse(map[string]string{StopTimeout: text, Retries: text}); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	})
}

func TestOneOffContainersHaveNoPostStartHooks(t *testing.T) {
	for label, want := range map[string]Hooks{Project: "a", OneOff: "", ReplacedBy: ""} {
		got := Parse(map[string]string{PostStart: "a", PreStop: "b", label: "x"})
		if got.PostStart != want || got.PreStop != "b" {
			t.Errorf("%s: got %+v", label, got)
		}
	}
}
