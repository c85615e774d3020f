package controller

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"muster/node/frameworks/kubernetes"
)

func TestPersistentVolumeGetsOnlyMissingSettingsFromItsClass(t *testing.T) {
	const class = `{"reclaimPolicy": "Delete", "metadata": {"annotations": {"muster/standby": "{}", "other": "x"}}}`
	for _, test := range []struct {
		settings     kubernetes.VolumeSettings
		want, absent string
	}{
		{kubernetes.VolumeSettings{}, `"muster/standby":"{}"`, `"other"`},
		{kubernetes.VolumeSettings{Annotations: map[string]string{"muster/backup": "b"}}, `"Delete"`, "standby"},
		{kubernetes.VolumeSettings{ReclaimPolicy: "Retain"}, `"Retain"`, "standby"},
	} {
		var created strings.Builder
		c := New(Config{APIServer: fakeAPI(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(&created, r.Body)
			io.WriteString(w, class)
		})})
		err := c.createVolume(t.Context(), kubernetes.CreateVolume{Name: "pvc-1", Node: "n", Settings: test.settings})
		if got := created.String(); err != nil || !strings.Contains(got, test.want) || strings.Contains(got, test.absent) {
			t.Errorf("with %+v: created %s, %v", test.settings, got, err)
		}
	}
}
