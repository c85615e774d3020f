package definition

import (
	"fmt"
	"strings"
	"testing"
)

func TestInvalidCPUClassIsRejected(t *testing.T) {
	const label = `"labels":{"muster.cpu_class":"batch"}`
	for text, want := range map[string][]string{
		appWith(`"cpuClass":"idle"`):                     {"/cpuClass", "idle"},
		podWith(`"cpuClass":"idle"`):                     {"/cpuClass", "idle"},
		appWith(`"cpuClass":"batch","revocable":true`):   {"/cpuClass", "batch", "revocable"},
		appWith(`"cpuClass":"service","revocable":true`): {"/cpuClass", "service", "revocable"},
		appWith(label):       {"/labels/muster.cpu_class", "set the field cpuClass"},
		podWith(label):       {"/labels/muster.cpu_class", "set the field cpuClass"},
		containerWith(label): {"/containers(0)/labels/muster.cpu_class", "set the field cpuClass"},
	} {
		_, err := define(text)
		for _, part := range want {
			if !strings.Contains(fmt.Sprint(err), part) {
				t.Errorf("%s: got %v, want an error with %q", text, err, part)
			}
		}
	}
}

func TestChangedCPUClassReplacesTasks(t *testing.T) {
	for _, with := range []func(string) string{appWith, podWith} {
		plain, batch := mustParse(t, with(`"user":"u"`)), mustParse(t, with(`"user":"u","cpuClass":"batch"`))
		if plain.SameRunSpec(batch) {
			t.Errorf("%s keeps the tasks of a definition without a class", encoded(batch))
		}
		if strings.Contains(string(encoded(plain)), "cpuClass") {
			t.Errorf("a definition without a class is stored as %s", encoded(plain))
		}
	}
}

func TestPodFormHasTheCPUClass(t *testing.T) {
	if got := mustParse(t, podWith(`"cpuClass":"batch"`)).PodForm().CPUClass; got != "batch" {
		t.Errorf("got %q, want batch", got)
	}
}
