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
	configMaps     = "/api/v1/namespaces/kube-system/configmaps"
	listName       = "muster-removed-members"
	listPath       = configMaps + "/" + listName
	restartPending = "pending"
	groupPrefix    = "muster:member:"
)

// list is the ConfigMap.
type list struct {
	object.Meta `json:"metadata"`
	Data        struct {
		Members string `json:"members"` // hashes of peer IDs, separated by spaces
		Restart string `json:"restart"` // restartPending or ""
	} `json:"data"`
}

func hashOf(peer string) string {
	sum := sha256.Sum256([]byte(peer))
	return hex.EncodeToString(sum[:16])
}

// GroupOf returns the group for the certificates of a member's nodes.
func GroupOf(peer string) string { return groupPrefix + hashOf(peer) }

// RestartFunc starts a restart of the API servers, if they need one. It returns false if it must be called again later.
type RestartFunc func(context.Context) (done bool, err error)

// Publish stores the peer IDs of the removed members, if they have changed. It then calls restart, because a watch is
// authorized only when it begins. The ConfigMap records a pending restart for later calls and leaders.
func Publish(ctx context.Context, api kubeapi.Client, removed []string, restart RestartFunc) error {
	var hashes []string
	for _, peer := range removed {
		hashes = append(hashes, hashOf(peer))
	}
	slices.Sort(hashes)
	members := strings.Join(hashes, " ")
	var stored list
	switch err := api.Get(ctx, listPath, &stored); {
	case kubeapi.HasCode(err, http.StatusNotFound): // a new cluster has no watches of members that were removed earlier
		return api.Create(ctx, configMaps, configMap(members, ""))
	case err != nil || members == "":
		return err
	case stored.Data.Members != members:
		if err := api.Patch(ctx, listPath, configMap(members, restartPending)); err != nil {
			return err
		}
	case stored.Data.Restart != restartPending:
		return nil
	}
	if done, err := restart(ctx); err != nil || !done {
		return err
	}
	return api.Patch(ctx, listPath, configMap(members, ""))
}

func configMap(members, restart string) kubeapi.Object {
	return kubeapi.Object{
		"metadata": kubeapi.Object{"name": listName}, "data": kubeapi.Object{"members": members, "restart": restart},
	}
}
