package kubernetes

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/kubernetes/nodeimage"
	"muster/cmd/muster/output"
	"muster/node/frameworks/kubernetes/spec"
)

func createCommand() *cobra.Command {
	var flags settings
	var wait waiter
	var constraints []string
	var kubeconfig string
	def := spec.CreateRequest{Cluster: spec.Default()}
	c := clusterCommand("create", "Create a Kubernetes cluster", func(c *cobra.Command, t target) (err error) {
		if kubeconfig != "" {
			if err := checkNewFile(kubeconfig); err != nil {
				return fmt.Errorf("--kubeconfig: %w", err)
			}
		}
		change := flags.change(c)
		def.Cluster, def.MinNodes, def.AllMachines = change.Apply(def.Cluster), change.MinNodes, change.AllMachines
		def.Name, def.PublishOnAllNodes = t.name, flags.allNodes
		for _, text := range constraints {
			def.ControlPlane.Constraints = append(def.ControlPlane.Constraints, strings.SplitN(text, ":", 3))
		}
		if !c.Flags().Changed("image") {
			def.Image = "unbuilt" // check everything else before the slow build
			if err := postCluster(c, t, def, "?dryRun=true"); err != nil {
				return err
			}
			if def.Image, err = flags.source.push(c, t.nodes); err != nil {
				return err
			}
		}
		if err := postCluster(c, t, def, ""); err != nil {
			return err
		}
		st, err := wait.follow(c, t)
		if err != nil {
			return err
		}
		if def.MinNodes == nil && !st.Cluster.AllMachines {
			output.Notef(c, "Nodes start only when pods need them. For a node on every machine, run `%s --min-nodes all`.",
				t.commandLine("upgrade"))
		}
		var steps []string
		if !cli.Waits(c) {
			steps = assumeAccess(cli.CurrentAddress(c, t.nodes), st).instructions(t, unusedFileName())
		} else if steps, err = setUpAccess(c, t, st, kubeconfig); err != nil {
			return err
		}
		return output.Show(c, st, func(out *output.Printer) {
			out.Line("Kubernetes cluster %s is %s. %s", t.name, st.State, steps[0])
			for _, line := range steps[1:] {
				out.Line("%s", line)
			}
		})
	})
	c.Long = "Builds the node image, starts the control plane as services, and waits until the cluster is ready. " +
		"Pods run only on nodes whose setting privileged_roles lists the cluster's role."
	c.Example = "  muster kubernetes create --publish 6443 --kubeconfig kubeconfig\n" +
		"  muster kubernetes create prod --members 3"
	f := c.Flags()
	f.StringVar(&def.Role, "role", def.Role, "resource role of the Kubernetes nodes and pods")
	f.IntVar(&def.Members, "members", def.Members, "instances of each control plane service: 1 or 3")
	f.StringVar(&def.ServiceCIDR, "service-cidr", def.ServiceCIDR, "range of the ClusterIP addresses")
	cli.AddNamesFlag(c, &def.Pools, "pool", "node pools that run pods, or all (default: the pool default)")
	cli.AddNamesFlag(c, &def.ControlPlane.Pools, "control-plane-pool",
		"node pools that run the control plane (default: the pool default)")
	f.StringArrayVar(&constraints, "control-plane-constraint", nil,
		"`FIELD:OPERATOR[:VALUE]` for the control plane's services, such as disk:IS:ssd (repeatable)")
	f.BoolVar(&def.ControlPlane.OnWorkers, "control-plane-on-workers", false,
		"let nodes that may not vote run the control plane, and hold its keys and data")
	f.StringVar(&kubeconfig, "kubeconfig", "",
		"write a kubeconfig for this machine to the new `FILE`; needs --publish except on a node")
	flags.addFlags(c, def.Cluster)
	f.Lookup("version").Usage += " (default " + nodeimage.DefaultVersion + ")"
	f.Lookup("min-nodes").Usage += " (default: all for up to 10 machines, otherwise 1)"
	wait.addFlags(c)
	cli.RequireWait(c, "kubeconfig")
	return c
}

func postCluster(c *cobra.Command, t target, def spec.CreateRequest, query string) error {
	return t.nodes.SendJSON(c.Context(), http.MethodPost, spec.Path+query, def, nil)
}
