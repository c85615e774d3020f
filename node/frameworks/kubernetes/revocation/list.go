package revocation

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/object"
)

// MaxMembers is the number of removed members that fit in the ConfigMap.
const MaxMembers = 30_000

const (
	configMaps  = "/api/v1/namespaces/kube-system/configmaps"
	listName    = "muster-removed-members"
	groupPrefix = "muster:member:"
)

// list is the ConfigMap.
type list struct {
	object.Meta `json:"metadata"`
	Data        struct {
		Members string `json:"members"` // hashes of peer IDs, separated by spaces
	} `json:"data"`
}

func hashOf(peer string) string {
	sum := sha256.Sum256([]byte(peer))
	return hex.EncodeToString(sum[:16])
}

// GroupOf returns the group for the certificates of a member's nodes.
func GroupOf(peer string) string { return groupPrefix + hashOf(peer) }

// Publish stores the peer IDs of the removed members, if they have changed.
func Publish(ctx context.Context, api kubeapi.Client, removed []string) error {
	if len(removed) == 0 {
		return nil
	}
	var hashes []string
	for _, peer := range removed {
		hashes = append(hashes, hashOf(peer))
	}
	slices.Sort(hashes)
	members := strings.Join(hashes, " ")
	want := kubeapi.Object{"metadata": kubeapi.Object{"name": listName}, "data": kubeapi.Object{"members": members}}
	var stored list
	switch err := api.Get(ctx, configMaps+"/"+listName, &stored); {
	case kubeapi.HasCode(err, http.StatusNotFound):
		return api.Create(ctx, configMaps, want)
	case err != nil || stored.Data.Members == members:
		return err
	}
	return api.Patch(ctx, configMaps+"/"+listName, want)
}
