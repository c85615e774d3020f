package desired

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"muster/cmd/muster/resolve"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/resource"
)

// roleQuota is the definition of a resource role's quota.
type roleQuota struct {
	Role      string             `json:"role"`
	Guarantee map[string]float64 `json:"guarantee,omitempty"`
	Limit     map[string]float64 `json:"limit,omitempty"`
}

func (q roleQuota) config() *quota.QuotaConfig {
	scalars := func(amounts map[string]float64) map[string]*mesos.Value_Scalar {
		out := map[string]*mesos.Value_Scalar{}
		for name, amount := range amounts {
			out[name] = &mesos.Value_Scalar{Value: &amount}
		}
		return out
	}
	return &quota.QuotaConfig{Role: &q.Role, Guarantees: scalars(q.Guarantee), Limits: scalars(q.Limit)}
}

// quotaStore is a recordStore with Mesos's API.
type quotaStore struct{ *recordStore[roleQuota] }

func (s *session) quotaKind() kind {
	records := &recordStore[roleQuota]{session: s, idOf: func(q roleQuota) string { return q.Role }, check: s.checkQuota}
	records.schema = stringsExcept("guarantee", "limit")
	return kind{
		noun: "quota", dir: "quotas", schema: records.schema, idField: "role",
		store: quotaStore{records},
	}
}

func (s *session) checkQuota(q roleQuota) (roleQuota, error) {
	if len(q.Guarantee)+len(q.Limit) == 0 {
		return q, errors.New("set guarantee, limit or both")
	}
	for _, amounts := range []map[string]float64{q.Guarantee, q.Limit} {
		for name, amount := range amounts {
			amounts[name] = math.Round(amount*resource.Milli) / resource.Milli
		}
	}
	agents, err := s.nodes.Get(s.cmd.Context(), master.Call_GET_AGENTS)
	if names := resolve.UnknownResources(q.config(), agents.GetGetAgents().GetAgents()); err == nil && len(names) > 0 {
		err = fmt.Errorf("no agent has the resource %s: use cpus, mem, disk or gpus", strings.Join(names, ", "))
	}
	return q, err
}

func (s quotaStore) list() ([]object, error) {
	var response struct{ Roles []struct{ Quota roleQuota } }
	var list []roleQuota
	err := s.get("/roles", &response)
	for _, r := range response.Roles {
		if len(r.Quota.Guarantee)+len(r.Quota.Limit) > 0 {
			list = append(list, r.Quota)
		}
	}
	return s.setCurrent(list), err
}

// apply sets all quotas in one call, because those of a role and its subroles must stay consistent.
func (s quotaStore) apply(changes []change) error {
	var configs []*quota.QuotaConfig
	for _, c := range changes {
		configs = append(configs, c.request.(roleQuota).config())
	}
	return s.set(configs...)
}

func (s quotaStore) remove(o object) error { return s.set(roleQuota{Role: o.id}.config()) }

func (s quotaStore) set(configs ...*quota.QuotaConfig) error {
	_, err := s.nodes.Master(s.cmd.Context(), &master.Call{
		Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &master.Call_UpdateQuota{QuotaConfigs: configs},
	})
	return err
}
