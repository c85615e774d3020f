package masterapi

import (
	"net/http"

	"muster/node/api/encode"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/view"
)

// registry writes /registrar(1)/registry, the state that a new leader starts from, in Mesos's format. Mesos:
// src/master/registry.proto.
func (m *masterAPI) registry(w *encode.Writer, r *http.Request, v *view.View) error {
	w.Object(func() {
		w.Key("master").Object(func() { w.Key("info").Message(v.GetMaster().GetMasterInfo()) })
		listed(w.Key("slaves"), func() {
			for _, a := range v.Agents() {
				w.Object(func() {
					w.Key("info").Message(a.GetAgentInfo())
					w.Field("drain_info", a.GetDrainInfo())
					w.Key("deactivated").Bool(a.GetDeactivated())
				})
			}
			for _, a := range v.RecoveredAgents() {
				w.Object(func() { w.Key("info").Message(a) })
			}
		})
		listed(w.Key("unreachable"), func() {
			for _, id := range v.UnreachableAgents() {
				w.Object(func() {
					w.Key("id").Message(&mesos.AgentID{Value: &id})
					if since := v.UnreachableSince(id); since.GetNanoseconds() != 0 {
						w.Key("timestamp").Message(since)
					}
				})
			}
		})
		if m.cfg.Authorize(r, acl.GetMaintenanceSchedules) == nil {
			w.Key("schedules").Array(func() {
				if s := v.GetMaintenanceSchedule().GetSchedule(); len(s.GetWindows()) > 0 {
					w.Message(s)
				}
			})
		}
		encode.Messages(w.Key("quota_configs"), visibleQuota(m.cfg, r, v.Quota()).GetConfigs())
		w.Key("weights").Array(func() {
			for _, weight := range visible(m.cfg, r, acl.ViewRoles, v.Weights(), (*mesos.WeightInfo).GetRole) {
				w.Object(func() { w.Key("info").Message(weight) })
			}
		})
	})
	return nil
}

// listed writes a list wrapped in an object of the form {"slaves": […]}.
func listed(w *encode.Writer, fill func()) { w.Object(func() { w.Key("slaves").Array(fill) }) }
