//go:build kubernetes

package kubernetes

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

// TestKubernetesClaims follows the manual's page on protecting claims.
func TestKubernetesClaims(t *testing.T) {
	isolatetest.NeedRoot(t)
	archive := filepath.Join(t.TempDir(), "db.tar.zst")
	startKubernetes(t, 3).runSteps([]kubernetesStep{
		{"standby copy", kubernetesTest.checkClaimStandby},
		{"backup and restore", func(k kubernetesTest) { k.checkClaimRestore(archive) }},
		{"move", kubernetesTest.checkClaimMove},
		{"recovery", kubernetesTest.checkClaimRecovery},
		{"lost node", func(k kubernetesTest) { k.checkLostClaim(archive) }},
		{"deletion", kubernetesTest.checkClaimDeletion},
	})
}

func (k kubernetesTest) claimVolume() string {
	return k.run(k.Kubectl, "get", "pvc/data-db-0", "-o", "jsonpath={.spec.volumeName}")
}

func (k kubernetesTest) machineOfDB() *fixture.Machine {
	node := k.run(k.Kubectl, "get", "pod/db-0", "-o", "jsonpath={.spec.nodeName}")
	return k.Machines[slices.IndexFunc(k.Machines, func(m *fixture.Machine) bool { return m.Name == node })]
}

func (k kubernetesTest) writeNote(text string) {
	k.run(k.Kubectl, "exec", "db-0", "--", "sh", "-c", "echo "+text+" >/data/note")
}

func (k kubernetesTest) awaitNote(text string) {
	k.t.Helper()
	k.awaitOutput(text, k.Kubectl, "exec", "db-0", "--", "cat", "/data/note")
}

// awaitOneReservation waits until the claim has a single reservation, in a list that includes the volumes of a machine.
func (k kubernetesTest) awaitOneReservation(listed *fixture.Machine) {
	k.t.Helper()
	reservation := regexp.MustCompile(`(?m)^` + k.claimVolume() + ` +kubernetes .*(in use|unused)$`)
	state := regexp.MustCompile(`node-state-.* ` + listed.Name + ` `)
	k.awaitCommand("one reservation", k.Muster, []string{"volume", "list"}, func(out string) bool {
		return state.MatchString(out) && len(reservation.FindAllString(out, -1)) == 1
	})
}

// moveClaimOffEtcd takes the claim to another machine, whose loss the control plane survives.
func (k kubernetesTest) moveClaimOffEtcd() *fixture.Machine {
	etcd := k.run(k.Muster, "volume", "show", "/kubernetes/default/etcd")
	for _, m := range k.Machines {
		if m != k.machineOfDB() && !strings.Contains(etcd, " "+m.Name+" ") {
			k.t.Log(k.run(k.Muster, "service", "move", k.claimVolume(), "--to", m.Name))
			k.awaitField(m.Name, "pod/db-0", ".spec.nodeName")
			return m
		}
	}
	k.t.Fatalf("no machine is left for the claim: %s", etcd)
	return nil
}

func (k kubernetesTest) checkClaimStandby() {
	k.awaitOutput("annotated", k.Kubectl, "annotate", "storageclass/muster", `muster/standby={"intervalSeconds":5}`)
	k.apply(startCounter)
	k.awaitOutput("1 /data/starts", k.Kubectl, "logs", "db-0")
	k.awaitOutput("(ready)", k.Muster, "volume", "show", k.claimVolume())
	k.t.Log(k.run(k.Muster, "volume", "show", k.claimVolume()), k.run(k.Muster, "volume", "list"))

	k.run(k.Kubectl, "annotate", "pv/"+k.claimVolume(), `muster/backup={"to":"/backups"}`)
	k.awaitOutput("has an annotation that is ignored: muster/backup", k.Muster, "kubernetes", "show")
	k.run(k.Kubectl, "annotate", "pv/"+k.claimVolume(), "muster/backup-")
}

func (k kubernetesTest) checkClaimRestore(archive string) {
	k.writeNote("saved")
	k.t.Log(k.run(k.Muster, "volume", "backup", k.claimVolume(), archive))
	k.writeNote("mistake")
	k.t.Log(k.run(k.Muster, "volume", "restore", k.claimVolume(), archive))
	k.awaitNote("saved")
	k.awaitOutput("2 /data/starts", k.Kubectl, "logs", "db-0")
	k.awaitOutput("retained", k.Muster, "volume", "show", k.claimVolume())
}

func (k kubernetesTest) checkClaimMove() {
	pv := "pv/" + k.claimVolume()
	k.run(k.Kubectl, "label", pv, "team=shop")
	k.writeNote("moved")
	target := k.moveClaimOffEtcd()
	k.awaitNote("moved")
	k.awaitField("Bound", "pvc/data-db-0", ".status.phase")
	k.awaitField("shop", pv, ".metadata.labels.team")
	k.awaitOneReservation(target)
}

func (k kubernetesTest) checkClaimRecovery() {
	name, failed := k.claimVolume(), k.machineOfDB()
	k.writeNote("copied")
	k.awaitOutput("(ready)", k.Muster, "volume", "show", name)
	k.run(k.Muster, "volume", "backup", name, filepath.Join(k.t.TempDir(), "pass.tar.zst")) // it begins with a pass
	k.check(k.CutPower(failed))
	k.awaitOutput("continues on", k.Muster, "volume", "recover", name)
	// If the controller manager ran there too, its replacement starts only now.
	k.awaitOutput("node "+failed.Name+" is unreachable", k.Muster, "kubernetes", "show")
	k.awaitNote("copied")

	k.check(failed.Daemon.Start())
	k.awaitOneReservation(failed)
	k.t.Log(k.run(k.Muster, "volume", "show", name))
}

func (k kubernetesTest) checkLostClaim(archive string) {
	_, err := k.AwaitLeader(k.t.Context())
	k.check(err)
	name, lost := k.claimVolume(), k.machineOfDB()
	if strings.Contains(k.run(k.Muster, "volume", "show", "/kubernetes/default/etcd"), " "+lost.Name+" ") {
		lost = k.moveClaimOffEtcd()
	}
	k.check(k.CutPower(lost))
	k.awaitOutput("", k.Muster, "node", "gone", lost.Name, "--yes")
	k.awaitOutput("of claim default/data-db-0 was lost with "+lost.Name, k.Muster, "kubernetes", "show")
	k.awaitCommand("the lost claim", func(ctx context.Context, args ...string) (string, error) {
		out, _ := k.Muster(ctx, args...) // it fails if there is a problem
		return out, nil
	}, []string{"status"}, func(out string) bool {
		return strings.Contains(out, "the claim default/data-db-0 of the Kubernetes cluster default has lost its volume")
	})

	k.t.Log(k.run(k.Muster, "volume", "restore", name, archive))
	k.awaitNote("saved")
}

func (k kubernetesTest) checkClaimDeletion() {
	name := k.claimVolume()
	k.run(k.Kubectl, "delete", "statefulset/db", "pvc/data-db-0")
	k.awaitField("[]", "pv", ".items")
	k.awaitCommand("no live or standby copy", k.Muster, []string{"volume", "list"}, func(out string) bool {
		return !slices.ContainsFunc(strings.Split(out, "\n"), func(line string) bool {
			return strings.Contains(line, name) && !strings.Contains(line, "trashed") && !strings.Contains(line, "retained")
		})
	})
	k.t.Log(k.run(k.Muster, "volume", "list"))
}
