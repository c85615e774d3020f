package complete

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/contexts"
	"muster/node/api/taskfilter"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/network/diagnose"
	"muster/node/secrets/catalog"
	"muster/node/users"
	"muster/node/volumes/csi"
	"muster/offers/mesos/master"
)

// listNodes returns node names, or peer IDs for nodes whose name is missing or not unique.
func listNodes(c *cobra.Command, nodes *client.Client) ([]cobra.Completion, error) {
	var view apitypes.NodesView
	if err := nodes.GetJSON(c.Context(), "/muster/v1/nodes", &view); err != nil {
		return nil, err
	}
	named := map[string]int{}
	for _, n := range view.Nodes {
		named[n.Name]++
	}
	var out []cobra.Completion
	for _, n := range view.Nodes {
		if n.Name == "" || named[n.Name] > 1 {
			out = append(out, cobra.CompletionWithDesc(string(n.Peer), n.Name+" on "+n.Hostname))
			continue
		}
		out = append(out, cobra.CompletionWithDesc(n.Name, "on "+cmp.Or(n.Hostname, "an unknown host")))
	}
	return out, nil
}

// listServiceNames returns the names that services have in the cluster network.
func listServiceNames(c *cobra.Command, nodes *client.Client) (out []cobra.Completion, err error) {
	var list diagnose.ServiceList
	err = nodes.GetJSON(c.Context(), diagnose.ServicesPath, &list)
	for _, s := range list.Services {
		out = append(out, cobra.CompletionWithDesc(s.Name, s.VIP.String()))
	}
	return out, err
}

func listTasks(c *cobra.Command, nodes *client.Client) ([]cobra.Completion, error) {
	all, _, err := nodes.GetTasks(c.Context(), taskfilter.Filter{OmitCompleted: true}.Query())
	if err != nil {
		return nil, err
	}
	var out []cobra.Completion
	for _, t := range all.GetTasks() {
		if !t.GetState().Terminal() {
			out = append(out, cobra.CompletionWithDesc(t.GetTaskId().GetValue(), t.GetName()+" "+strings.TrimPrefix(t.GetState().String(), "TASK_")))
		}
	}
	return out, nil
}

func listFrameworks(c *cobra.Command, nodes *client.Client) ([]cobra.Completion, error) {
	r, err := nodes.Get(c.Context(), master.Call_GET_FRAMEWORKS)
	if err != nil {
		return nil, err
	}
	var out []cobra.Completion
	for _, f := range r.GetGetFrameworks().GetFrameworks() {
		out = append(out, cobra.CompletionWithDesc(f.GetFrameworkInfo().GetId().GetValue(), f.GetFrameworkInfo().GetName()))
	}
	return out, nil
}

func listRoles(c *cobra.Command, nodes *client.Client) ([]cobra.Completion, error) {
	r, err := nodes.Get(c.Context(), master.Call_GET_ROLES)
	if err != nil {
		return nil, err
	}
	var out []cobra.Completion
	for _, role := range r.GetGetRoles().GetRoles() {
		out = append(out, role.GetName())
	}
	return out, nil
}

func listJobs(c *cobra.Command, nodes *client.Client) ([]cobra.Completion, error) {
	var all []struct{ ID, Description string }
	if err := nodes.GetJSON(c.Context(), "/v1/jobs", &all); err != nil {
		return nil, err
	}
	var out []cobra.Completion
	for _, j := range all {
		out = append(out, cobra.CompletionWithDesc(j.ID, j.Description))
	}
	return out, nil
}

func listServices(c *cobra.Command, nodes *client.Client) (out []cobra.Completion, err error) {
	var list struct{ Apps []struct{ ID string } }
	err = nodes.GetJSON(c.Context(), "/v2/apps?pods=true", &list)
	for _, a := range list.Apps {
		out = append(out, a.ID)
	}
	return out, err
}

func listItems(kind catalog.Kind) func(*cobra.Command, *client.Client) ([]cobra.Completion, error) {
	return func(c *cobra.Command, nodes *client.Client) (out []cobra.Completion, err error) {
		var list catalog.List
		err = nodes.GetJSON(c.Context(), kind.Path(), &list)
		for _, item := range list.Items {
			out = append(out, item.Name)
		}
		return out, err
	}
}

func listUsers(c *cobra.Command, nodes *client.Client) (out []cobra.Completion, err error) {
	var list []users.User
	err = nodes.GetJSON(c.Context(), users.Path, &list)
	for _, u := range list {
		out = append(out, u.Name)
	}
	return out, err
}

func listCSIVolumes(c *cobra.Command, nodes *client.Client) (out []cobra.Completion, err error) {
	var list csi.Listing
	err = nodes.GetJSON(c.Context(), csi.Path, &list)
	for _, v := range list.Volumes {
		if v.Name != "" {
			out = append(out, cobra.CompletionWithDesc(v.Name, v.Plugin))
		}
	}
	return out, err
}

func listKubernetesClusters(c *cobra.Command, nodes *client.Client) (out []cobra.Completion, err error) {
	var list spec.List
	err = nodes.GetJSON(c.Context(), spec.Path, &list)
	for _, status := range list.Clusters {
		out = append(out, status.Cluster.Name)
	}
	return out, err
}

func listContexts(*cobra.Command, *client.Client) ([]cobra.Completion, error) {
	file, err := contexts.Load()
	return file.Names(), err
}
