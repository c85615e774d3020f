package volumeapi

import (
	"net/http"
	"net/url"

	"muster/node/agent/volume"
	"muster/node/apitypes"
)

const disksPath = "/muster/v1/disks"

// DisksView is the response of GET /muster/v1/disks. It lists the node's unusable disks and persistent volumes.
type DisksView struct {
	Node     string           `json:"node"`
	Problems []volume.Problem `json:"problems"`
}

func (a API) checkDisks(url.Values) (DisksView, error) {
	return DisksView{Node: a.Node, Problems: append([]volume.Problem{}, a.Agent.CheckVolumes()...)}, nil
}

// acceptVolume serves POST /muster/v1/disks/accept?volume=ID_OR_DIRECTORY.
func (a API) acceptVolume(r *http.Request) (any, error) {
	dir, err := a.Agent.AcceptVolume(r.URL.Query().Get("volume"))
	return apitypes.AcceptedVolume{Node: a.Node, Directory: dir}, err
}
