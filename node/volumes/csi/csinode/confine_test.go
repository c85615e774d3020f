package csinode

import (
	"strings"
	"testing"

	csistep "muster/isolate/volume/csi"
	"muster/isolate/volume/csi/protocol"
	"muster/node/master/agentguard"
	"muster/offers/mesos"
)

func workerWith(t *testing.T, source string) caller {
	t.Helper()
	c := &mesos.ContainerInfo{}
	text := `{"type": "MESOS", "volumes": [{"container_path": "/csi", "mode": "RO", "source": ` + source + `}]}`
	if err := mesos.UnmarshalJSON([]byte(text), c); err != nil {
		t.Fatal(err)
	}
	return caller{work: agentguard.Placement{Confined: true, Agent: "a", Containers: []*mesos.ContainerInfo{c, nil}}}
}

func TestWorkerClaimsOnlyTheVolumesOfItsTasks(t *testing.T) {
	from := workerWith(t, `{"type": "CSI_VOLUME", "csi_volume": {"plugin_name": "nfs", "static_provisioning": {
		"volume_id": "own", "volume_capability": {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}}}}`)
	_, declared := csistep.Declared(from.work.Containers[0])
	own := declared[0]
	own.Context = map[string]string{"share": "other"}
	if got, err := from.verifyClaim(own); err != nil || len(got.Context) != 0 {
		t.Errorf("got %+v, %v, want the claim as it was launched", got, err)
	}
	volume, plugin, writable := own, own, own
	volume.Volume, plugin.Plugin, writable.ReadOnly = "other", "other", false
	for _, r := range []protocol.ClaimRequest{volume, plugin, writable} {
		if _, err := claim(t.Context(), nil, from, r); err == nil || !strings.Contains(err.Error(), "no task") {
			t.Errorf("claim %+v: got %v, want it denied because no task uses the volume in this way", r, err)
		}
	}
}

func TestWorkerCannotPoseAsAController(t *testing.T) {
	from := workerWith(t, `{"type": "DOCKER_VOLUME", "docker_volume": {"driver": "csi-plugin", "name": "nfs",
		"driver_options": {"parameter": [{"key": "type", "value": "node"}]}}}`)
	own := protocol.Plugin{Name: "nfs", Type: protocol.Node}
	got, err := from.verifyPlugins([]protocol.PluginStatus{
		{Name: "nfs", Type: protocol.Both}, {Plugin: own},
		{Name: "ebs", Type: protocol.Node},
	})
	if err != nil || len(got) != 1 || got[0].Plugin != own {
		t.Errorf("got %+v, %v, want only the placed plugin", got, err)
	}
}
