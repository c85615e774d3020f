package kubernetes

import (
	"fmt"
	"net/http"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"muster/cmd/muster/output"
	"muster/cmd/muster/volume"
)

func deleteCommand() *cobra.Command {
	var wait waiter
	var confirmed bool
	c := clusterCommand("delete", "Delete a Kubernetes cluster with its pods and volumes",
		func(c *cobra.Command, t target) error {
			if !confirmed {
				if err := confirmDeletion(c, t); err != nil {
					return err
				}
			}
			if err := t.nodes.SendJSON(c.Context(), http.MethodDelete, t.path(), nil, nil); err != nil {
				return err
			}
			volume.PrintUndoNote(c, t.nodes)
			return wait.followAndReport(c, t)
		})
	c.Flags().BoolVar(&confirmed, "yes", false, "do not ask for confirmation")
	wait.deleting = true
	wait.addFlags(c)
	return c
}

func confirmDeletion(c *cobra.Command, t target) error {
	st, err := t.status(c)
	if err != nil {
		return err
	}
	effect := fmt.Sprintf("deletes the Kubernetes cluster %s with all its objects, %s and %s", t.name,
		output.Count(countPods(st), "pod"), output.Count(st.Workload.Volumes, "persistent volume"))
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return fmt.Errorf("this %s: add --yes to confirm", effect)
	}
	output.Fprintf(c.ErrOrStderr(), "This %s.\nType the cluster's name to confirm: ", effect)
	answers := make(chan string, 1)
	go func() { // reading cannot be interrupted
		var answer string
		_, _ = fmt.Scanln(&answer) // a failure leaves the answer empty
		answers <- answer
	}()
	select {
	case answer := <-answers:
		if answer == t.name {
			return nil
		}
	case <-c.Context().Done():
	}
	return fmt.Errorf("the Kubernetes cluster %s was not deleted", t.name)
}
